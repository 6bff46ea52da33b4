/**
 * Runs one test file in a Node process, and reads what uvu says. It checks what uvu leaves open: a
 * hard time limit, a file without a test, and processes that are left behind.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isSoak } from '../soak.ts';
import { compileCache } from './compile-cache.ts';
import { inOwnNetwork } from './own-network.ts';
import {
  clearGroup,
  groupRuns,
  leftoverGraceMillis,
  runInBackground,
  signalGroup,
} from './process-group.ts';
import type { TestFile } from './test-files.ts';

/** These tests run the program as users have it. Counting for the coverage would slow it down. */
const foldersUncounted = /^(?:integration\/process|lab)\//;

/** Output kept of one file, characters; beyond it the middle is cut out. */
const outputCharsMax = 400_000;

/** Where V8's counts lie until c8 reads them: as in .c8rc.json. */
export const coverageDirectory = resolve('coverage/tmp');

const setupErrors = new URL('setup-errors.mjs', import.meta.url).href;
const sharedMain = fileURLToPath(new URL('shared-main.mjs', import.meta.url));

/** What a shared process prints when a file has passed, instead of exiting. */
const endMark = '\0the file has ended\0';

/** A skipped test, as `testWith` of requirements.ts reports it. */
export interface Skip {
  readonly missing: string;
  readonly advice: string;
}

/** What one run of a file has shown. */
export interface FileResult {
  readonly passed: number;
  readonly failed: number;
  readonly skips: readonly Skip[];
  readonly seconds: number;
  /** What went wrong beyond failed tests, or null. */
  readonly fault: string | null;
  readonly output: string;
}

const running = new Set<ChildProcess>();
/** Shared processes that wait for a file, and whether each has a low priority. */
const idle = new Map<ChildProcess, boolean>();

/** @returns a function that stops listening, and gives the output */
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
    for (const stream of [child.stdout, child.stderr]) stream?.off('data', take);
    if (cut > 0) parts.splice(1, 0, `\n… ${cut} characters left out …\n`);
    return parts.join('').replace(endMark, '');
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
  /** The process is a shared one, and can take another file. */
  readonly isIdle: boolean;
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

/** Waits until the process has exited, or a shared one has printed the mark. */
function waitForEnd(
  child: ChildProcess,
  limitSeconds: number,
): Promise<Omit<Ending, 'leftBehind'>> {
  return new Promise((done) => {
    let timedOut = false;
    let tail = '';
    const timer = setTimeout(() => {
      timedOut = true;
      signalGroup(child, 'SIGKILL');
    }, limitSeconds * 1000);
    const end = (code: number | null, signal: NodeJS.Signals | null, isIdle = false): void => {
      clearTimeout(timer);
      child.off('exit', end).off('error', fail).stdout?.off('data', look);
      done({ code, signal, timedOut, isIdle });
    };
    const fail = (): void => end(127, null);
    const look = (text: string): void => {
      tail = (tail + text).slice(-endMark.length);
      if (tail === endMark && !timedOut) end(0, null, true);
    };
    child.on('exit', end).on('error', fail).stdout?.on('data', look);
  });
}

/** The environment of a file and of the processes that it starts.
 * @param home takes the secrets and notes of their account, which no other file may see */
function environmentFor(file: TestFile, coverage: boolean, home: string): NodeJS.ProcessEnv {
  const { FORCE_COLOR: _, NODE_EXTRA_CA_CERTS, ...env } = process.env;
  const isCounted = coverage && !file.isAlone && !foldersUncounted.test(file.name);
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
    // Without a cache, each process strips the types anew. V8 cannot count in cached code.
    ...(isCounted ? { NODE_V8_COVERAGE: coverageDirectory } : { NODE_COMPILE_CACHE: compileCache }),
  };
}

function startProcess(file: TestFile, env: NodeJS.ProcessEnv): ChildProcess {
  const main = file.sharesProcess ? sharedMain : file.path;
  const node = [process.execPath, '--import', setupErrors, main];
  const [program, ...words] = file.hasRealTime && !file.needsRegistry ? inOwnNetwork(node) : node;
  // A group of its own, so that whatever the file starts can be found and ended with it.
  const child = spawn(program as string, words, {
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe', ...(file.sharesProcess ? ['ipc' as const] : [])],
    env,
  });
  if (file.isInBackground) runInBackground(child);
  return child;
}

/** Gives a file to a shared process that is idle, or to a new one. */
function sendToShared(file: TestFile, env: NodeJS.ProcessEnv): ChildProcess {
  const fits = (one: ChildProcess) => one.connected && idle.get(one) === file.isInBackground;
  const child = idle.keys().find(fits) ?? startProcess(file, env);
  idle.delete(child);
  child.send({ path: file.path, env, endMark });
  return child;
}

/** Waits for the last output of a process that has ended. */
async function closePipes({ stdout, stderr }: ChildProcess): Promise<void> {
  // A process that left the group may hold a pipe open for ever: do not wait for it.
  const signal = AbortSignal.timeout(leftoverGraceMillis);
  for (const pipe of [stdout, stderr]) {
    if (pipe?.closed === false) await once(pipe, 'close', { signal }).catch(() => pipe.destroy());
  }
}

async function runProcess(file: TestFile, env: NodeJS.ProcessEnv): Promise<FileResult> {
  const none = { passed: 0, failed: 1, skips: [], seconds: 0, output: '' };
  if (file.fault !== null) return { ...none, fault: file.fault };
  const begin = performance.now();
  const child = file.sharesProcess ? sendToShared(file, env) : startProcess(file, env);
  running.add(child);
  const output = keepOutput(child);
  let ended = await waitForEnd(child, file.limitSeconds);
  // A helper that ends with its parent, such as a command's guard, is not left behind.
  if (ended.isIdle && groupRuns(child)) {
    child.disconnect();
    ended = await waitForEnd(child, file.limitSeconds);
  }
  const leftBehind = await clearGroup(child);
  if (ended.isIdle && !leftBehind) idle.set(child, file.isInBackground);
  else await closePipes(child);
  running.delete(child);
  const text = output();
  const { total, passed, skipped } = readTotals(text);
  const failedTests = total - passed;
  const fault = errorOf(file, { ...ended, leftBehind }, failedTests, total + skipped);
  const seconds = (performance.now() - begin) / 1000;
  const failed = failedTests + (fault === null ? 0 : 1);
  return { passed, failed, skips: readSkips(text, skipped), seconds, fault, output: text };
}

/** Runs a file. @param coverage whether V8 counts the lines that it reaches */
export async function runFile(file: TestFile, coverage: boolean): Promise<FileResult> {
  const home = mkdtempSync(join(tmpdir(), 'quorate-account-'));
  const result = await runProcess(file, environmentFor(file, coverage, home));
  rmSync(home, { recursive: true, force: true });
  return result;
}

/** Ends the files that run. They have groups of their own, which Ctrl-C does not reach. */
export function killRunningFiles(): void {
  for (const child of running) signalGroup(child, 'SIGKILL');
}

/** Lets the shared processes exit. They also do so when the runner dies. */
export function endSharedProcesses(): void {
  for (const child of idle.keys()) if (child.connected) child.disconnect();
  idle.clear();
}
