/**
 * Runs the child command that `lock`, `elect` and `work` get after `--`. Unless the command reads
 * from the terminal, it has a process group of its own, so that a signal also reaches the processes
 * that it has started. On a terminal, those processes are found with `ps`.
 */

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { constants } from 'node:os';
import { basename, delimiter, join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { CommandError } from '../../base/errors.js';
import { warn } from './context.js';

/** Signals that ask a process to end. */
const endSignals = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const;

/**
 * The same signal within this time is a duplicate, milliseconds. A signal that is sent to a process
 * group arrives twice if the parent passes it on, as `npx` and `timeout` do.
 */
const duplicateMillisMax = 250;

/**
 * After SIGTERM, a child command has this share of its lease's time to live to end, before SIGKILL.
 */
export const graceShare = 1 / 3;

/**
 * After a signal has ended a child command, the processes that it started get this long to end
 * before SIGKILL, milliseconds.
 */
const outliveMillisMax = 10_000;

/** Longest delay that Node's timers support. */
const timerMillisMax = 2 ** 31 - 1;

/** Time between two checks whether the processes of a command have ended, milliseconds. */
const pollMillis = 20;

/**
 * Exit codes as in shells: 127 if the command was not found, 128 plus the number of a fatal signal.
 */
const notFoundCode = 127;
const signalledCode = 128;

/**
 * A function that kills each running child command. They are called when this process exits,
 * because nobody would renew the commands' leases afterwards.
 */
const running = new Set<() => void>();
process.once('exit', () => {
  for (const kill of running) kill();
});

/** How to run a command. */
export interface ChildOptions {
  /** Added to the environment of this process. */
  readonly environment: Readonly<Record<string, string>>;
  /** The whole standard input of the child command. @default it shares the input of this process */
  readonly input?: Uint8Array;
  /** Where the child command's standard output goes. @default to the output of this process */
  readonly output?: NodeJS.WriteStream;
}

/** A running command. */
export class ChildCommand {
  /**
   * Resolves with the child command's exit code. Rejects with a CommandError if its file exists but
   * cannot be run.
   */
  readonly exited: Promise<number>;
  readonly #child: ChildProcess;
  readonly #isForeground: boolean;
  #killing: NodeJS.Timeout | undefined;
  #wasSignalled = false;
  #wasKilled = false;
  /** On a terminal: the processes that the command had started when it got a signal. */
  #descendants: readonly number[] = [];

  constructor([file = '', ...args]: readonly string[], options: ChildOptions) {
    const { environment, input, output = 'inherit' } = options;
    this.#isForeground = input === undefined && process.stdin.isTTY === true;
    this.#child = spawn(file, args, {
      stdio: [input === undefined ? 'inherit' : 'pipe', output, 'inherit'],
      detached: !this.#isForeground,
      env: { ...process.env, ...environment },
    });
    // A command does not have to read its input, so a broken pipe is no error.
    this.#child.stdin?.on('error', () => {}).end(input);
    this.exited = this.#exit(file);
  }

  get hasStarted(): boolean {
    return this.#child.pid !== undefined;
  }

  get wasStopped(): boolean {
    return this.#killing !== undefined;
  }

  /**
   * Passes a signal that this process got on to the child command, unless the terminal has already
   * sent it to both.
   */
  pass(signal: NodeJS.Signals): void {
    this.#wasSignalled = true;
    if (!this.#isForeground || signal === 'SIGTERM') this.#send(signal);
  }

  /** Sends SIGTERM now, and SIGKILL after `graceMillis`. Repeating it has no effect. */
  stop(graceMillis: number): void {
    if (this.wasStopped) return;
    this.#send('SIGTERM');
    this.#killing = setTimeout(this.#kill, Math.min(graceMillis, timerMillisMax));
  }

  readonly #kill = (): void => {
    this.#wasKilled = true;
    this.#send('SIGKILL');
  };

  async #exit(file: string): Promise<number> {
    running.add(this.#kill);
    let outliving: NodeJS.Timeout | undefined;
    try {
      const code = await exitOf(this.#child, file);
      if (!this.wasStopped && !this.#wasSignalled) return code;
      if (!this.wasStopped) outliving = setTimeout(this.#kill, outliveMillisMax);
      // A shell script ends at SIGTERM even if the processes that it started go on. Wait for those
      // too, or they would never get the SIGKILL.
      while (!this.#wasKilled && this.#send(0)) await pause(pollMillis);
      return code;
    } finally {
      clearTimeout(this.#killing);
      clearTimeout(outliving);
      running.delete(this.#kill);
    }
  }

  /** Signals the command and what it has started. @returns whether any of these still exists */
  #send(signal: NodeJS.Signals | 0): boolean {
    const { pid } = this.#child;
    if (pid === undefined) return false;
    if (!this.#isForeground) return sendTo(-pid, signal);
    // A command in the foreground shares the process group of this process, to keep the terminal.
    // So its descendants must be found and signalled one by one.
    if (signal !== 0) this.#descendants = descendantsOf([pid, ...this.#descendants]);
    return [pid, ...this.#descendants].filter((each) => sendTo(each, signal)).length > 0;
  }
}

/**
 * Sends a signal to a process, or with a negative `pid` to a process group.
 * @returns false if the process has ended, or belongs to another user
 */
function sendTo(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, signal);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== 'ESRCH' && code !== 'EPERM') throw error;
    if (code === 'EPERM' && signal !== 0) {
      warn(`process ${Math.abs(pid)} of the command belongs to another user: stop it yourself`);
    }
    return false;
  }
}

/** The ids in `pids` except the first, and those of all descendants of any of them. Needs `ps`. */
function descendantsOf(pids: readonly number[]): readonly number[] {
  const { stdout } = spawnSync('ps', ['-A', '-o', 'pid=', '-o', 'ppid='], { encoding: 'utf8' });
  const rows = [...`${stdout}`.matchAll(/(\d+) +(\d+)/g)];
  const found = new Set(pids);
  for (const known of found) {
    for (const [, pid, parent] of rows) if (Number(parent) === known) found.add(Number(pid));
  }
  return [...found].slice(1);
}

/**
 * Calls `listener` for the signals that ask this process to end, instead of the usual listeners.
 * Those would end the process at once, without releasing its lock or lease.
 * @returns a function that restores the usual listeners
 */
export function onEndSignals(listener: (signal: NodeJS.Signals) => void): () => void {
  const before = process.listeners('SIGINT');
  process.removeAllListeners('SIGINT');
  const ignoredUntil = new Map<NodeJS.Signals, number>();
  const received = (signal: NodeJS.Signals): void => {
    if (performance.now() < (ignoredUntil.get(signal) ?? 0)) return;
    listener(signal);
    ignoredUntil.set(signal, performance.now() + duplicateMillisMax);
  };
  for (const signal of endSignals) process.on(signal, received);
  return () => {
    for (const signal of endSignals) process.off(signal, received);
    for (const each of before) process.on('SIGINT', each);
  };
}

/** The exit code of a process that a signal has ended. */
export function exitCodeFor(signal: NodeJS.Signals): number {
  return signalledCode + constants.signals[signal];
}

function exitOf(child: ChildProcess, file: string): Promise<number> {
  return new Promise((resolve, reject) => {
    child.once('error', (error: NodeJS.ErrnoException) => {
      if (!isNotFound(file, error)) return reject(new CommandError(`${file}: ${error.message}`));
      warn(`command not found: "${file}"`);
      resolve(notFoundCode);
    });
    child.once('exit', (code, signal) => {
      resolve(code ?? (signal === null ? signalledCode : exitCodeFor(signal)));
    });
  });
}

/**
 * Whether an error of `spawn` means that the command does not exist. The system reports EACCES for
 * a missing command if the PATH has a directory that this user may not search. Shells treat that as
 * not found too.
 */
function isNotFound(file: string, { code }: NodeJS.ErrnoException): boolean {
  if (code !== 'EACCES' || basename(file) !== file) return code === 'ENOENT';
  const directories = (process.env['PATH'] ?? '').split(delimiter);
  return !directories.some((directory) => existsSync(join(directory, file)));
}
