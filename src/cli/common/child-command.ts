/**
 * Runs the command that `lock`, `elect` and `work` get after `--`. Unless it reads from the
 * terminal, it has a process group of its own, so that a signal also reaches what it has started.
 * On a terminal, these processes are looked up.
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

/** The same signal within this time is a duplicate, milliseconds. One that is sent to a process
 * group arrives twice if the parent passes it on, as `npx` and `timeout` do. */
const duplicateMillisMax = 250;

/** A command has this share of the TTL to end after SIGTERM. */
export const graceShare = 1 / 3;

/** What a signalled command has started may outlive it by this time, milliseconds. */
const outliveMillisMax = 10_000;

/** Longest delay that Node's timers support. */
const timerMillisMax = 2 ** 31 - 1;

/** Time between two checks whether the processes of a command have ended, milliseconds. */
const pollMillis = 20;

/** Exit codes as in shells: the command was not found; a signal ended it (plus its number). */
const notFoundCode = 127;
const signalledCode = 128;

/** The functions that kill the running commands. After this process, nobody renews their leases. */
const running = new Set<() => void>();
process.once('exit', () => {
  for (const kill of running) kill();
});

/** How to run a command. */
export interface ChildOptions {
  /** Added to the environment of this process. */
  readonly environment: Readonly<Record<string, string>>;
  /** All of its standard input. @default it shares that of this process */
  readonly input?: Uint8Array;
  /** Where its standard output goes. @default to that of this process */
  readonly output?: NodeJS.WriteStream;
}

/** A running command. */
export class ChildCommand {
  /** Its exit code. Rejects with a CommandError if the file exists but cannot be run. */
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
    // A command does not have to read its input.
    this.#child.stdin?.on('error', () => {}).end(input);
    this.exited = this.#exit(file);
  }

  get hasStarted(): boolean {
    return this.#child.pid !== undefined;
  }

  get wasStopped(): boolean {
    return this.#killing !== undefined;
  }

  /** Passes on a signal that this process got, unless the terminal has sent it to both. */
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
      // A shell ends at SIGTERM even if what it has started goes on. That still needs the SIGKILL.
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
    // To keep the terminal, it shares the process group of this process.
    if (signal !== 0) this.#descendants = descendantsOf([pid, ...this.#descendants]);
    return [pid, ...this.#descendants].filter((each) => sendTo(each, signal)).length > 0;
  }
}

/** @returns false if the process has ended, or belongs to another user */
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

/** All but the first of these processes, and all that descend from any of them. Needs `ps`. */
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
 * Handles the signals that ask this process to end. The usual listeners, those of the shell or the
 * command line, would end it at once and release nothing. @returns what restores them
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

/** The system reports EACCES also for a missing command, if the PATH has a directory that this user
 * may not search. Shells treat that command as not found. */
function isNotFound(file: string, { code }: NodeJS.ErrnoException): boolean {
  if (code !== 'EACCES' || basename(file) !== file) return code === 'ENOENT';
  const directories = (process.env['PATH'] ?? '').split(delimiter);
  return !directories.some((directory) => existsSync(join(directory, file)));
}
