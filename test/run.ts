/**
 * The test runner: decides which files run at the same time, and adds up their results. The last
 * line is always `N passed, N failed, N skipped`. The CI reads it, and the line of each file.
 *
 * Usage: node test/run.ts [OPTION …] [FILTER …]
 *   --long           only the long files. Without it: the short ones, or all that match a FILTER
 *   --except FILTER  without the files that match it
 *   --failed         only the files whose last run has failed, short or long
 *   --strict         a skipped test fails, unless it lacks root
 *   --jobs N         files of each kind at once (2 with real time, and one without for each core)
 *   --limit SECONDS  for each file that states none by a line `// time limit: 300 s` (120)
 *   --root FOLDER    where the files are (test)
 *   --coverage       prints what the tests reached (c8, by .c8rc.json) before the last line
 * A FILTER is the name of a layer (`raft`) or a part of a path (`raft/quorum`).
 * A file is long if its name is NAME.long.test.ts or NAME.soak.test.ts. The latter runs only with
 * SOAK=1, or if a FILTER names it.
 */

import { spawnSync } from 'node:child_process';
import { existsSync, rmSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { failedFiles, noteOutcome } from './runner/failed-files.ts';
import {
  coverageDirectory,
  endSharedProcesses,
  type FileResult,
  killRunningFiles,
  runFile,
  type Skip,
} from './runner/run-file.ts';
import { type Choice, findFiles, type TestFile } from './runner/test-files.ts';
import { takeShard } from './soak/shard.ts';
import { isSoak } from './soak.ts';

/** Files with real time mostly wait, but their servers need a free core at once when they work. */
const realTimeJobs = 2;

interface RunOptions extends Choice {
  readonly jobs: number | null;
  readonly failed: boolean;
  readonly coverage: boolean;
  readonly strict: boolean;
}

/** The last result of each file, by its name. */
const results = new Map<string, FileResult>();
/** The first result of each file that has failed, and then passed alone. */
const flaky = new Map<string, FileResult>();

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
      failed: { type: 'boolean', default: false },
      long: { type: 'boolean', default: false },
      strict: { type: 'boolean', default: false },
    },
  });
  const jobs = values.jobs === undefined ? null : Number(values.jobs);
  const limitSeconds = Number(values.limit);
  if (!((jobs ?? 1) >= 1 && limitSeconds > 0)) {
    throw new Error('--jobs and --limit want numbers above 0');
  }
  const root = resolve(values.root);
  const except = values.except ?? null;
  const chosen = { ...values, root, jobs, limitSeconds, filters: positionals, except };
  if (!values.failed) return chosen;
  const isWanted = (name: string) =>
    existsSync(resolve(root, name)) &&
    (positionals.length === 0 || positionals.some((part) => name.includes(part)));
  return { ...chosen, long: false, filters: failedFiles().filter(isWanted) };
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

async function runAndReport(file: TestFile, options: RunOptions): Promise<FileResult> {
  const outcome = await runFile(file, options.coverage);
  const result = options.strict ? rejectSkips(outcome) : outcome;
  results.set(file.name, result);
  noteOutcome(file.name, result.failed > 0);
  reportFile(file.name, result);
  return result;
}

async function runTogether(files: readonly TestFile[], jobs: number, options: RunOptions) {
  const pending = files.values();
  const work = async (): Promise<void> => {
    for (const file of pending) await runAndReport(file, options);
  };
  await Promise.all(Array.from({ length: jobs }, work));
}

/** A noisy machine must not stop a change, so a file that has failed runs once more, alone. */
async function repeatFailed(files: readonly TestFile[], options: RunOptions): Promise<void> {
  for (const file of files) {
    const first = results.get(file.name) as FileResult;
    if (first.failed === 0) continue;
    console.log(`once more, alone: ${file.name}`);
    const second = await runAndReport({ ...file, sharesProcess: false }, options);
    if (second.failed === 0) flaky.set(file.name, first);
  }
}

async function runAll(options: RunOptions): Promise<number> {
  if (options.failed && options.filters.length === 0) {
    console.log('none of these files has failed in its last run\n\n0 passed, 0 failed, 0 skipped');
    return 0;
  }
  const found = findFiles(options);
  const unmatched = options.filters.filter(
    (part) => !found.some(({ name }) => name.includes(part)),
  );
  // A soak's files run too long to gain from sharing, and V8 writes its counts at the exit.
  const mayShare = !isSoak && !options.coverage;
  const files = takeShard(found).map((one) => (mayShare ? one : { ...one, sharesProcess: false }));
  if (unmatched.length > 0 || files.length === 0) {
    console.log(`no test file in ${options.root} matches: ${unmatched.join(' ') || '(all)'}`);
    console.log('\n0 passed, 1 failed, 0 skipped');
    return 1;
  }
  if (options.coverage) rmSync(coverageDirectory, { recursive: true, force: true });
  const together = files.filter((file) => !file.isAlone);
  const computing = together.filter((file) => !file.hasRealTime);
  const waiting = together.filter((file) => file.hasRealTime);
  await Promise.all([
    runTogether(computing, options.jobs ?? availableParallelism(), options).then(
      endSharedProcesses,
    ),
    runTogether(waiting, options.jobs ?? realTimeJobs, options),
  ]);
  await runTogether(
    files.filter((file) => file.isAlone),
    1,
    options,
  );
  // The soak looks for rare faults, which a second run would hide.
  if (!isSoak) await repeatFailed(files, options);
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
  for (const [name, result] of [...flaky, ...results]) {
    if (result.failed === 0) continue;
    console.log(`\n──── ${name}${result.fault === null ? '' : `: ${result.fault}`}`);
    console.log(result.output.trimEnd());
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
  if (failed > 0) console.log('\n`make test FAILED=1` repeats the files that have failed.');
  for (const name of flaky.keys()) console.log(`\nflaky: ${name} failed, and then passed alone`);
  console.log(`\n${passed} passed, ${failed} failed, ${skips.length} skipped`);
  return failed === 0 ? 0 : 1;
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.once(signal, () => {
    killRunningFiles();
    printFailures();
    console.log('\nstopped\n0 passed, 1 failed, 0 skipped');
    process.exit(130);
  });
}

process.exitCode = await runAll(readOptions(process.argv.slice(2)));
