/**
 * `quorate lock` and `quorate elect`: hold a lock or a leadership while a command runs, or until
 * Ctrl-C, or print the leader. Whatever ends them, they first release what they hold.
 */

import { formatLeaseId } from '../../base/lease-id.js';
import type { Leadership, Lock } from '../../client/calls/lock-calls.js';
import type { Leader, LockOptions } from '../../client/types/calls.js';
import { fenceEnvironment } from '../base/arguments.js';
import { ChildCommand, endSignals, graceShare } from '../base/child-command.js';
import { type CommandContext, print, printJson, taken } from '../base/context.js';
import { CommandError, exitCodes } from '../base/error-text.js';
import { withOutageNotice } from '../base/outage-notice.js';
import { shownData } from '../text/notation.js';
import { jsonBytes, printable } from '../text/printable.js';

/** Options for holding a lock or a leadership. */
export interface HoldFlags {
  /** Milliseconds. */
  readonly ttl: number;
  /** Maximum time to wait, milliseconds; false: do not wait. */
  readonly wait?: number | false;
  /** How many may hold a lock at once. */
  readonly holders?: number;
}

/** What to hold. */
export interface Held {
  readonly name: string;
  /** The value that others see. */
  readonly value: Uint8Array;
  /** The command to run; empty: hold until Ctrl-C. */
  readonly command: readonly string[];
}

/** Holds a lock. @returns the exit code. */
export function holdLock(context: CommandContext, held: Held, flags: HoldFlags): Promise<number> {
  const { name, value } = held;
  const own = { value, holders: flags.holders };
  return hold(context, held, flags, (options) => context.client.lock(name, { ...options, ...own }));
}

/** Campaigns, then holds the leadership. @returns the exit code. */
export function lead(context: CommandContext, held: Held, flags: HoldFlags): Promise<number> {
  const { name, value } = held;
  return hold(context, held, flags, (options) => context.client.elect(name, value, options));
}

/** Prints the leader, now and whenever it changes. */
export async function observeLeader(context: CommandContext, name: string): Promise<void> {
  const { client, json, interrupt } = context;
  await withOutageNotice(context, async () => {
    for await (const leader of client.observe(name, interrupt)) {
      if (json) printJson(leaderJson(name, leader));
      else
        print(leader === null ? 'there is no leader' : `${shownData(leader.value)} is the leader`);
      await taken();
    }
  });
}

async function hold(
  { json, timeoutMillis }: CommandContext,
  { name, command }: Held,
  { ttl, wait }: HoldFlags,
  take: (options: LockOptions) => Promise<Lock | Leadership>,
): Promise<number> {
  const ending = new Interrupts();
  const waiting = wait === undefined ? {} : { waitMillis: wait === false ? 0 : wait };
  let held: Lock | Leadership;
  try {
    held = await take({ ttlMillis: ttl, timeoutMillis, signal: ending.signal, ...waiting });
  } catch (error) {
    ending.end();
    if (ending.code !== null) return ending.code;
    throw error;
  }
  try {
    if (ending.code !== null) return ending.code;
    if (command.length > 0) {
      ending.stop();
      return await runHeld(held, command, ttl);
    }
    const { key, token } = held;
    if (json) printJson({ name, key, token });
    else print(`holding "${printable(name)}" until Ctrl-C, token ${token}`);
    return await ending.orLoss(held);
  } finally {
    ending.end();
    // If this fails, the lock is released when its lease expires.
    await held[Symbol.asyncDispose]().catch(() => {});
  }
}

function leaderJson(name: string, leader: Leader | null): Record<string, unknown> {
  if (leader === null) return { name, token: null };
  const { key, token, value, lease } = leader;
  return { name, token, ...jsonBytes('value', value), key, lease: formatLeaseId(lease) };
}

/** Handles the signals that ask this process to end, instead of the usual listeners. */
class Interrupts {
  readonly #ending = new AbortController();
  /** The previous listeners: that of the shell, or that of the command line, which ends the process
   * at once and would not release the lock. */
  readonly #before = process.listeners('SIGINT');
  /** The exit code for the first signal; null: none has arrived. */
  code: number | null = null;

  constructor() {
    process.removeAllListeners('SIGINT');
    process.on('SIGINT', this.#interrupted).on('SIGTERM', this.#terminated);
  }

  get signal(): AbortSignal {
    return this.#ending.signal;
  }

  /** Stops handling signals. */
  stop(): void {
    process.off('SIGINT', this.#interrupted).off('SIGTERM', this.#terminated);
  }

  /** Stops handling signals, and restores the previous listeners. */
  end(): void {
    this.stop();
    for (const listener of this.#before) process.on('SIGINT', listener);
  }

  /** Waits for a signal. @throws CommandError when the lock is lost first. */
  orLoss(held: Lock | Leadership): Promise<number> {
    return new Promise((resolve, reject) => {
      const lost = () => reject(new CommandError('the lock was lost'));
      this.signal.addEventListener('abort', () => resolve(this.code ?? exitCodes.done));
      held.signal.addEventListener('abort', lost);
      if (held.signal.aborted) lost();
    });
  }

  readonly #interrupted = (): void => this.#end(exitCodes.interrupted);
  readonly #terminated = (): void => this.#end(exitCodes.terminated);

  #end(code: number): void {
    this.code ??= code;
    this.#ending.abort();
  }
}

const lookMillis = 50;

/**
 * Runs `words` to the end. @param ttlMillis the TTL of the lock or leadership
 * @returns the exit code of the command.
 * @throws CommandError when the lock was lost; by then the command has ended.
 */
async function runHeld(
  held: Lock | Leadership,
  words: readonly string[],
  ttlMillis: number,
): Promise<number> {
  const child = new ChildCommand(words, { environment: fenceEnvironment(held) });
  for (const signal of endSignals) process.on(signal, child.pass);
  const looking = setInterval(() => {
    if (held.remainingMillis <= ttlMillis * graceShare) child.stop(held.remainingMillis);
  }, lookMillis);
  try {
    const code = await child.exited;
    if (!child.wasStopped) return code;
    throw new CommandError('the lock was lost, so the command was stopped');
  } finally {
    clearInterval(looking);
    for (const signal of endSignals) process.off(signal, child.pass);
  }
}
