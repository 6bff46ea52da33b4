/**
 * The test runner: finds test files, runs each in a Node process of its own, and adds up what uvu
 * says. It holds what uvu leaves open: a hard time limit for each file, a file that has no test or
 * forgets `.run()`, a filter that matches nothing, processes left behind. The last line is always
 * `N passed, N failed, N skipped`. The CI reads it, and the line of each file.
 *
 * Usage: node --import tsx test/run.ts [OPTION …] [FILTER …]
 *   --long           only the long files. Without it: the short ones, or all that match a FILTER
 *   --except FILTER  without the files that match it
 *   --strict         a skipped test fails, unless it lacks root
 *   --jobs N         files at once (4: on two cores, two compute while two wait. With --long 3,
 *                    because most of those files start several servers)
 *   --limit SECONDS  for each file that states none by a line `// time limit: 300 s` (120)
 *   --root FOLDER    where the files are (test)
 *   --coverage       prints what the tests reached (c8, by .c8rc.json) before the last line
 * A FILTER is the name of a layer (`raft`) or a part of a path (`raft/quorum`).
 * A file is long if its name is NAME.long.test.ts or NAME.soak.test.ts. The latter runs only with
 * SOAK=1, or if a FILTER names it.
 */

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative, resolve, sep } from 'node:path';
import { parseArgs } from 'node:util';
import { compile, withSourceLines } from './compile.ts';
import { takeShard } from './soak/shard.ts';
import { isSoak } from './soak.ts';

/** Layers that run the program as users have it. Counting for the coverage would slow it down. */
const layersUncounted = ['process', 'lab'];

/** Output kept of one file, characters; beyond it the middle is cut out. */
const outputCharsMax = 400_000;

/** How long a file's own children may take to go once it has ended, before they count as left. */
const leftoverGraceMillis = 1000;

/** Where V8's counts lie until c8 reads them: as in .c8rc.json. */
const coverageDirectory = resolve('coverage/tmp');

const setupErrors = new URL('setup-errors.mjs', import.meta.url).href;

interface TestFile {
  readonly path: string;
  /** The path below the root, with slashes. */
  readonly name: string;
  /** Its first folder, not counting `unit` and `integration`. */
  readonly layer: string;
  readonly limitSeconds: number;
  /** It measures how fast servers are, or fills the machine: at the end, one file at a time. */
  readonly isAlone: boolean;
  readonly isLong: boolean;
  readonly isSoakOnly: boolean;
  /** Why the file fails without being run, or null. */
  readonly fault: string | null;
}

/** A skipped test, as `testWith` of requirements.ts reports it. */
interface Skip {
  readonly missing: string;
  readonly advice: string;
}

interface FileResult {
  readonly passed: number;
  readonly failed: number;
  readonly skips: readonly Skip[];
  readonly seconds: number;
  /** What went wrong beyond failed tests, or null. */
  readonly fault: string | null;
  readonly output: string;
}

interface RunOptions {
  readonly root: string;
  readonly jobs: number;
  readonly limitSeconds: number;
  readonly coverage: boolean;
  readonly long: boolean;
  readonly strict: boolean;
  readonly filters: readonly string[];
  readonly except: string | null;
}

const running = new Set<ChildProcess>();
/** By the name of the file. */
const results = new Map<string, FileResult>();

function readOptions(args: readonly string[]): RunOptions {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      jobs: { type: 'string' },
      except: { type: 'string' },
      limit: { type: 'string', default: '120' },
      root: { type: 'string', default: 'test' },
      coverage: { type: 'boolean', default: false },
      long: { type: 'boolean', default: false },
      strict: { type: 'boolean', default: false },
    },
  });
  const jobs = Number(values.jobs ?? (values.long ? 3 : 4));
  const limitSeconds = Number(values.limit);
  if (!(jobs >= 1 && limitSeconds > 0)) throw new Error('--jobs and --limit want numbers above 0');
  const root = resolve(values.root);
  const except = values.except ?? null;
  return { ...values, root, jobs, limitSeconds, filters: positionals, except };
}

function describe(path: string, options: RunOptions): TestFile {
  const name = relative(options.root, path).split(sep).join('/');
  const text = readFileSync(path, 'utf8');
  const stated = /^\s*(?:\/\/|\*)\s*time limit: (\d+) s\s*$/m.exec(text);
  const layer = /^(?:unit\/|integration\/)?([^/]+)\//.exec(name)?.[1] ?? '';
  const isSoakOnly = name.endsWith('.soak.test.ts');
  return {
    path,
    name,
    layer,
    limitSeconds: stated === null ? options.limitSeconds : Number(stated[1]),
    isAlone: /^\s*(?:\/\/|\*)\s*runs alone\b/m.test(text),
    isLong: isSoakOnly || name.endsWith('.long.test.ts'),
    isSoakOnly,
    fault: /^\s*[\w.]+\.run\(\);?\s*$/m.test(text) ? null : 'has no `.run()`: uvu runs none of it',
  };
}

/** The files to run. Those with long limits come first, so that none of them runs last, alone. */
function findFiles(options: RunOptions): readonly TestFile[] {
  const names = readdirSync(options.root, { recursive: true, encoding: 'utf8' });
  const { filters } = options;
  const isWanted = ({ name, isLong, isSoakOnly }: TestFile): boolean => {
    if (options.long && !isLong) return false;
    if (options.except !== null && name.includes(options.except)) return false;
    const found = filters.filter((filter) => name.includes(filter));
    if (isSoakOnly && !isSoak) return found.some((filter) => !`${dirname(name)}/`.includes(filter));
    return filters.length === 0 ? isLong === options.long : found.length > 0;
  };
  return names
    .filter((name) => name.endsWith('.test.ts') && !name.split(sep).includes('node_modules'))
    .map((name) => describe(resolve(options.root, name), options))
    .filter(isWanted)
    .sort((a, b) => b.limitSeconds - a.limitSeconds || (a.name < b.name ? -1 : 1));
}

/** Sends a signal to all that is left of a child's process group; false when nothing is. */
function signalGroup(child: ChildProcess, signal: NodeJS.Signals | 0): boolean {
  if (child.pid === undefined) return false;
  try {
    return process.kill(-child.pid, signal);
  } catch {
    return false;
  }
}

/**
 * Whether anything of a group still runs. Where nobody collects orphans (a container without an
 * init), dead ones stay in the group as zombies: they do not count.
 */
function groupRuns(child: ChildProcess): boolean {
  if (!signalGroup(child, 0)) return false;
  if (process.platform !== 'linux') return true;
  return readdirSync('/proc').some((pid) => {
    if (!/^\d+$/.test(pid)) return false;
    try {
      const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
      // The command's name, in brackets, may hold anything; state, parent and group follow it.
      const [state, , group] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
      return Number(group) === child.pid && state !== 'Z' && state !== 'X';
    } catch {
      return false; // It ended while we looked.
    }
  });
}

/** Waits for the group to empty; kills what is left. True when something had to be killed. */
async function clearGroup(child: ChildProcess): Promise<boolean> {
  const end = performance.now() + leftoverGraceMillis;
  while (groupRuns(child)) {
    if (performance.now() > end) {
      signalGroup(child, 'SIGKILL');
      return true;
    }
    await new Promise((wake) => setTimeout(wake, 20));
  }
  return false;
}

function keepOutput(child: ChildProcess): () => string {
  const parts: string[] = [];
  let chars = 0;
  let cut = 0;
  const take = (text: string): void => {
    parts.push(text);
    chars += text.length;
    // The head says which test began, the tail how it ended: drop from the second part on.
    while (chars > outputCharsMax && parts.length > 2) {
      const dropped = parts.splice(1, 1)[0]?.length ?? 0;
      chars -= dropped;
      cut += dropped;
    }
  };
  child.stdout?.setEncoding('utf8').on('data', take);
  child.stderr?.setEncoding('utf8').on('data', take);
  return () => {
    if (cut > 0) parts.splice(1, 0, `\n… ${cut} characters left out …\n`);
    return parts.join('');
  };
}

/** Adds up the totals in uvu's summaries; a file has several when it calls `.run()` over time. */
function readTotals(output: string): { total: number; passed: number; skipped: number } {
  const sums = { total: 0, passed: 0, skipped: 0 };
  const summary = /^ {2}Total: +(\d+)\n {2}Passed: +(\d+)\n {2}Skipped: +(\d+)$/gm;
  for (const [, total, passed, skipped] of output.matchAll(summary)) {
    sums.total += Number(total);
    sums.passed += Number(passed);
    sums.skipped += Number(skipped);
  }
  return sums;
}

/** One for each test that uvu has skipped, also if it gives no reason. */
function readSkips(output: string, count: number): readonly Skip[] {
  const reasons = [...output.matchAll(/skipped for lack of (.+?) \((.+?)\): /g)];
  return Array.from({ length: count }, (_, at) => {
    const [, missing = 'unknown', advice = 'state it with `testWith`'] = reasons[at] ?? [];
    return { missing, advice };
  });
}

interface Ending {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly timedOut: boolean;
  readonly leftBehind: boolean;
}

function errorOf(file: TestFile, ending: Ending, failed: number, total: number): string | null {
  if (ending.timedOut) return `took longer than its limit of ${file.limitSeconds} s`;
  if (ending.signal !== null) return `ended by ${ending.signal}`;
  if (ending.code !== 0 && failed === 0) return `exit code ${ending.code} though no test failed`;
  if (total === 0) return 'has no test';
  if (ending.leftBehind) return 'left processes running (they were killed)';
  return null;
}

function waitForExit(
  child: ChildProcess,
  limitSeconds: number,
): Promise<Omit<Ending, 'leftBehind'>> {
  return new Promise((done) => {
    let timedOut = false;
    const timer = setTimeout(() => {
      timedOut = true;
      signalGroup(child, 'SIGKILL');
    }, limitSeconds * 1000);
    child.once('exit', (code, signal) => {
      clearTimeout(timer);
      done({ code, signal, timedOut });
    });
    child.once('error', () => {
      clearTimeout(timer);
      done({ code: 127, signal: null, timedOut });
    });
  });
}

/** The environment of a file and of the processes that it starts.
 * @param home takes the secrets and notes of their account, which no other file may see */
function environmentFor(file: TestFile, options: RunOptions, home: string): NodeJS.ProcessEnv {
  const { FORCE_COLOR: _, NODE_EXTRA_CA_CERTS, ...env } = process.env;
  const isCounted = options.coverage && !file.isAlone && !layersUncounted.includes(file.layer);
  return {
    ...env,
    NO_COLOR: '1',
    // Without credentials, AWS's SDK would ask the metadata service of a cloud for them.
    AWS_EC2_METADATA_DISABLED: 'true',
    XDG_CONFIG_HOME: join(home, 'config'),
    XDG_STATE_HOME: join(home, 'state'),
    // Node reads these certificates at each start, which can take longer than the start itself.
    // Only a test that downloads packages needs them.
    REGISTRY_CA_CERTS: NODE_EXTRA_CA_CERTS,
    // Segments stay short also in tests that write much, so that logs are compacted early.
    ...(!isSoak && !file.isSoakOnly && { QUORATE_SEGMENT_BYTES_MAX: '4MiB' }),
    ...(isCounted && { NODE_V8_COVERAGE: coverageDirectory }),
  };
}

async function runFile(
  file: TestFile,
  words: string[],
  env: NodeJS.ProcessEnv,
): Promise<FileResult> {
  const none = { passed: 0, failed: 1, skips: [], seconds: 0, output: '' };
  if (file.fault !== null) return { ...none, fault: file.fault };
  const begin = performance.now();
  // A group of its own, so that whatever the file starts can be found and ended with it.
  const child = spawn(process.execPath, ['--import', setupErrors, ...words], {
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
    env,
  });
  running.add(child);
  const output = keepOutput(child);
  const closed = new Promise<void>((done) => child.once('close', () => done()));
  const ended = await waitForExit(child, file.limitSeconds);
  const leftBehind = await clearGroup(child);
  // A process that left the group may hold the pipe open for ever: do not wait for it.
  await Promise.race([
    closed,
    new Promise((wake) => setTimeout(wake, leftoverGraceMillis).unref()),
  ]);
  child.stdout?.destroy();
  child.stderr?.destroy();
  running.delete(child);
  const text = output();
  const { total, passed, skipped } = readTotals(text);
  const failedTests = total - passed;
  const fault = errorOf(file, { ...ended, leftBehind }, failedTests, total + skipped);
  const seconds = (performance.now() - begin) / 1000;
  const failed = failedTests + (fault === null ? 0 : 1);
  return { passed, failed, skips: readSkips(text, skipped), seconds, fault, output: text };
}

/** Counts skipped tests as failed. No installation gives a user root, so those stay skipped. */
function rejectSkips(result: FileResult): FileResult {
  const skips = result.skips.filter(({ missing }) => missing === 'root');
  const failed = result.skips.length - skips.length;
  if (failed === 0) return result;
  const fault = result.fault ?? 'skipped tests, which --strict does not allow';
  return { ...result, skips, failed: result.failed + failed, fault };
}

function reportFile(name: string, result: FileResult): void {
  const mark = result.failed > 0 ? 'FAIL' : result.passed > 0 ? 'ok  ' : 'skip';
  const skips = result.skips.length > 0 ? `, ${result.skips.length} skipped` : '';
  const tests = `${result.passed} passed${result.failed > 0 ? `, ${result.failed} failed` : ''}`;
  console.log(`${mark} ${name}  ${tests}${skips}  ${result.seconds.toFixed(1)} s`);
}

async function runAll(options: RunOptions): Promise<number> {
  const found = findFiles(options);
  const unmatched = options.filters.filter(
    (part) => !found.some(({ name }) => name.includes(part)),
  );
  const files = takeShard(found);
  if (unmatched.length > 0 || files.length === 0) {
    console.log(`no test file in ${options.root} matches: ${unmatched.join(' ') || '(all)'}`);
    console.log('\n0 passed, 1 failed, 0 skipped');
    return 1;
  }
  if (options.coverage) rmSync(coverageDirectory, { recursive: true, force: true });
  // c8 reads its source maps from what tsx compiled.
  const compiled = options.coverage ? null : await compile(options.root);
  if (compiled !== null) process.once('exit', () => rmSync(compiled, { recursive: true }));
  const wordsFor = ({ path }: TestFile): string[] => {
    if (compiled === null) return ['--import', 'tsx', path];
    return [join(compiled, relative(dirname(options.root), path)).replace(/ts$/, 'js')];
  };
  const work = async (pending: TestFile[]): Promise<void> => {
    for (let file = pending.shift(); file !== undefined; file = pending.shift()) {
      const home = mkdtempSync(join(tmpdir(), 'quorate-account-'));
      const outcome = await runFile(file, wordsFor(file), environmentFor(file, options, home));
      rmSync(home, { recursive: true, force: true });
      const result = options.strict ? rejectSkips(outcome) : outcome;
      results.set(file.name, result);
      reportFile(file.name, result);
    }
  };
  const together = files.filter((file) => !file.isAlone);
  await Promise.all(Array.from({ length: options.jobs }, () => work(together)));
  await work(files.filter((file) => file.isAlone));
  return summarise(options);
}

function printCoverage(): void {
  console.log('');
  const c8 = resolve('node_modules/c8/bin/c8.js');
  const { status } = spawnSync(process.execPath, [c8, 'report'], { stdio: 'inherit' });
  if (status !== 0) throw new Error('c8 could not report the coverage');
}

/** Prints how many tests lack each requirement, and how to get it. */
function printSkips(skips: readonly Skip[]): void {
  const lines = skips.map(({ missing, advice }) => `${missing.padEnd(22)} ${advice}`);
  console.log('\nskipped  for lack of            to get it');
  for (const line of new Set(lines.sort())) {
    const count = lines.filter((other) => other === line).length;
    console.log(`${String(count).padStart(7)}  ${line}`);
  }
}

function printFailures(): void {
  for (const [name, result] of results) {
    if (result.failed === 0) continue;
    console.log(`\n──── ${name}${result.fault === null ? '' : `: ${result.fault}`}`);
    console.log(withSourceLines(result.output.trimEnd()));
  }
}

function summarise(options: RunOptions): number {
  let passed = 0;
  let failed = 0;
  for (const result of results.values()) {
    passed += result.passed;
    failed += result.failed;
  }
  printFailures();
  if (options.coverage) printCoverage();
  const skips = [...results.values()].flatMap((result) => result.skips);
  if (skips.length > 0) printSkips(skips);
  if (!options.long && options.filters.length === 0) {
    console.log('\n`make test-long` runs the other tests: more servers, the simulator, the lab.');
  }
  console.log(`\n${passed} passed, ${failed} failed, ${skips.length} skipped`);
  return failed === 0 ? 0 : 1;
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.once(signal, () => {
    // The files run in groups of their own, which the terminal's Ctrl-C does not reach.
    for (const child of running) signalGroup(child, 'SIGKILL');
    printFailures();
    console.log('\nstopped\n0 passed, 1 failed, 0 skipped');
    process.exit(130);
  });
}

process.exitCode = await runAll(readOptions(process.argv.slice(2)));
