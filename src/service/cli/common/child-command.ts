/**
 * Runs the child command that `lock`, `elect` and `work` get after `--`, and keeps its guard told
 * how long the command may run. The guard sends the signals that stop it (tools/guard). Unless
 * the command reads from the terminal, it has a process group of its own.
 *
 * Invariants: the guard has an order for a command before the command starts. A command that is
 * being stopped has not ended while a process of it runs that no signal could reach.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { basename, delimiter, join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { CommandError, unlessThrown } from '../../../core/base/errors.ts';
import type { Guard } from '../../tools/guard/guard.ts';
import { machineMillis, type Order, type Report } from '../../tools/guard/guard-messages.ts';
import { idsVariable, ownStartTicks, ProcessTree } from '../../tools/guard/process-tree.ts';
import { warn } from './context.ts';
import { exitCodeFor, signalledCode } from './signals.ts';

/** A command gets SIGTERM when this share of its lease's time to live is left. */
const graceShare = 1 / 3;

/** It gets SIGKILL when this share is left, so that a busy machine still kills it in time. */
const marginShare = 1 / 10;

/**
 * After a signal has ended a child command, the processes that it started get this long to end
 * before SIGKILL, milliseconds.
 */
const outliveMillisMax = 10_000;

/** Time between two checks of how long a lease certainly lasts, milliseconds. */
const checkMillis = 50;

/** Time between searches for processes of other users, milliseconds. Each reads all of /proc. */
const foreignMillis = 250;

/** The exit code of shells for a command that was not found. */
const notFoundCode = 127;

/** How to run a command. */
export interface ChildOptions {
  readonly guard: Guard;
  /** The lock or the record for which the command runs. */
  readonly held: { readonly remainingMillis: number; readonly signal: AbortSignal };
  /** The time to live of the lease that keeps `held`. */
  readonly ttlMillis: number;
  /** The command gets SIGTERM after this time, and SIGKILL a `graceShare` later. @default never */
  readonly timeoutMillis?: number;
  /** Added to the environment of this process. */
  readonly environment: Readonly<Record<string, string>>;
  /** The whole standard input of the child command. @default it shares the input of this process */
  readonly input?: Uint8Array;
  /** Where the child command's standard output goes. @default to the output of this process */
  readonly output?: NodeJS.WriteStream;
}

/** How a command has ended. */
export interface ChildEnd {
  readonly exitCode: number;
  /** Whether it was stopped, because its lease or its time limit was about to end. */
  readonly wasStopped: boolean;
}

/** A running command. */
export class ChildCommand {
  /**
   * Resolves when the lock or the record may pass on. Rejects with a CommandError if the command's
   * file exists but cannot be run.
   */
  readonly ended: Promise<ChildEnd>;
  /** True if the system could not run the command's file. */
  cannotRun = false;
  readonly #options: ChildOptions;
  readonly #timeoutAtMillis: number;
  /** When the processes that outlive an interrupted command are killed. */
  #outlivedAtMillis = Number.POSITIVE_INFINITY;
  #order: Order;
  #wasSignalled = false;
  /** The processes of the command that are known to belong to another user. */
  readonly #foreign = new Set<number>();

  constructor([file = '', ...args]: readonly string[], options: ChildOptions) {
    const { guard, environment, input, output = 'inherit' } = options;
    this.#options = options;
    this.#timeoutAtMillis = machineMillis() + (options.timeoutMillis ?? Number.POSITIVE_INFINITY);
    const [id, isDetached] = [randomUUID(), input !== undefined || !process.stdin.isTTY];
    const identity = { id, pid: null, isDetached, startTicksMin: ownStartTicks() };
    this.#order = { ...identity, ...this.#deadlines(), state: 'running' };
    const reported = guard.watch(this.#order);
    const ids = `${process.env[idsVariable] ?? ''} ${id}`.trim();
    const start = (): ChildProcess => {
      const child = spawn(file, args, {
        stdio: [input === undefined ? 'inherit' : 'pipe', output, 'inherit'],
        detached: isDetached,
        env: { ...process.env, ...environment, [idsVariable]: ids },
      });
      this.#tell({ pid: child.pid ?? null });
      this.cannotRun = child.pid === undefined;
      // A command does not have to read its input, so a broken pipe is no error.
      child.stdin?.on('error', () => {}).end(input);
      return child;
    };
    this.ended = this.#run(start, file, reported);
  }

  /** Whether `timeoutMillis` has passed. */
  get isOverdue(): boolean {
    return machineMillis() >= this.#timeoutAtMillis;
  }

  /**
   * Passes a signal that this process got on to the child command, unless the terminal has already
   * sent it to both.
   */
  pass(signal: NodeJS.Signals): void {
    this.#wasSignalled = true;
    const tree = new ProcessTree(this.#order);
    // Processes of other users are found first. Once their parent has ended, nothing may show that
    // they belong to the command.
    tree.send(0);
    if (this.#order.isDetached) tree.sendToGroup(signal);
    else if (signal === 'SIGTERM') tree.send(signal);
    this.#noteForeign(tree.foreign);
  }

  #noteForeign(pids: Iterable<number>): void {
    for (const pid of new Set(pids).difference(this.#foreign)) {
      this.#foreign.add(pid);
      warn(`process ${pid} of the command belongs to another user: stop it, or let it end`);
    }
  }

  /** Waits for the processes of other users, and for all that they start, unless the lock or the
   * record is lost anyway. */
  async #outlastForeign(): Promise<void> {
    const tree = new ProcessTree(this.#order, [...this.#foreign]);
    const { signal } = this.#options.held;
    while (this.#foreign.size > 0 && !signal.aborted && tree.search().length > 0) {
      await pause(foreignMillis);
    }
  }

  async #run(start: () => ChildProcess, file: string, reported: Promise<Report>) {
    const { signal } = this.#options.held;
    const checking = setInterval(this.#check, checkMillis);
    signal.addEventListener('abort', this.#check);
    let child: ChildProcess | undefined;
    let exitCode: number;
    try {
      child = start();
      exitCode = await exitOf(child, file);
    } finally {
      // A shell script ends at a signal even if the processes that it started go on.
      const isInterrupted = this.#wasSignalled || Boolean(child?.signalCode);
      this.#outlivedAtMillis = machineMillis() + outliveMillisMax;
      this.#tell({ ...this.#deadlines(), state: isInterrupted ? 'interrupted' : 'done' });
      this.#noteForeign((await reported).foreign);
      await this.#outlastForeign();
      clearInterval(checking);
      signal.removeEventListener('abort', this.#check);
    }
    return { exitCode, wasStopped: (await reported).wasStopped };
  }

  /** Tells the guard if the lease was renewed or lost. */
  readonly #check = (): void => {
    const deadlines = this.#deadlines();
    const isNew = (name: keyof typeof deadlines): boolean =>
      Math.abs(deadlines[name] - this.#order[name]) >= checkMillis;
    if (isNew('stopAtMillis') || isNew('killAtMillis')) this.#tell(deadlines);
  };

  #deadlines(): Pick<Order, 'stopAtMillis' | 'killAtMillis'> {
    const { held, ttlMillis } = this.#options;
    // The clock is read first. If this process is suspended in between, the end is too early.
    const endMillis = machineMillis() + held.remainingMillis;
    const graceMillis = ttlMillis * graceShare;
    return {
      stopAtMillis: Math.min(endMillis - graceMillis, this.#timeoutAtMillis),
      killAtMillis: Math.min(
        endMillis - ttlMillis * marginShare,
        this.#timeoutAtMillis + graceMillis,
        this.#outlivedAtMillis,
      ),
    };
  }

  #tell(change: Partial<Order>): void {
    this.#order = { ...this.#order, ...change };
    this.#options.guard.update(this.#order);
  }
}

function exitOf(child: ChildProcess, file: string): Promise<number> {
  return new Promise((resolve, reject) => {
    child.once('error', (error: NodeJS.ErrnoException) => {
      const hasNoInterpreter = error.code === 'ENOENT' && lookUp(file) === 'runnable';
      const why = hasNoInterpreter ? 'the program in its first line is missing' : error.message;
      if (lookUp(file) === 'missing') resolve(notFound(file));
      else reject(new CommandError(`${file}: ${why}`));
    });
    child.once('exit', (code, signal) => {
      resolve(code ?? (signal === null ? signalledCode : exitCodeFor(signal)));
    });
  });
}

/** Says that a command does not exist. @returns the exit code of shells for that */
export function notFound(file: string): number {
  warn(`command not found: "${file}"`);
  return notFoundCode;
}

/**
 * Looks for a command's file as the system does. The error of `spawn` cannot tell: it is EACCES for
 * a missing command if the PATH has a directory that this user may not search.
 */
export function lookUp(file: string): 'runnable' | 'forbidden' | 'missing' {
  const directories = basename(file) === file ? (process.env['PATH'] ?? '').split(delimiter) : [''];
  const endings = process.platform === 'win32' ? ['', '.com', '.exe'] : [''];
  const paths = directories.flatMap((one) => endings.map((end) => join(one, file + end)));
  const found = paths.filter((path) => existsSync(path));
  const isRunnable = (path: string): boolean => {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  };
  if (found.some((path) => unlessThrown(() => isRunnable(path)))) return 'runnable';
  return found.length > 0 ? 'forbidden' : 'missing';
}
