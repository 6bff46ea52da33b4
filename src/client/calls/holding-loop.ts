/**
 * Runs a program's function whenever the program holds a lock or leads, for `whileLocked` and
 * `whileLeading`.
 *
 * Invariants: the function never runs twice at once, and its signal is aborted as soon as the lock
 * may be lost. The lock is given up only after the function has ended, unless the client is closed.
 */

import type { ClientCore } from '../core.js';
import { FirstAbort, until } from '../support/abort.js';
import type { HolderHandler } from '../types/calls.js';
import { isTemporary } from './consumer.js';

/** The pause after an error, milliseconds. Some errors come at once, every time. */
const restartMillis = 100;

/** A lock or a leadership. */
interface Held extends AsyncDisposable {
  readonly signal: AbortSignal;
}

/** What the loop works with. */
export interface HoldingLoop<Holder> {
  /** Waits for the lock, until the signal is aborted. */
  readonly acquire: (signal: AbortSignal) => Promise<Holder>;
  readonly handler: HolderHandler<Holder>;
  readonly onError: ((error: unknown) => void) | undefined;
  /** Each of them ends the loop. */
  readonly stops: readonly (AbortSignal | undefined)[];
}

/** Resolves after a stop, when the handler has ended. Rejects with an error that would repeat. */
export async function runWhileHolding<Holder extends Held>(
  core: ClientCore,
  loop: HoldingLoop<Holder>,
): Promise<void> {
  const stopped = new FirstAbort(loop.stops);
  const { signal } = stopped;
  core.holdProcess(true);
  try {
    while (!signal.aborted) {
      await holdOnce(loop, signal).catch((error: unknown) => {
        if (signal.aborted && (error === signal.reason || isTemporary(error))) return;
        if (!isTemporary(error)) throw error;
        loop.onError?.(error);
        return until(signal, (done) => core.clock.after(restartMillis, done));
      });
    }
  } finally {
    stopped.stop();
    core.holdProcess(false);
  }
}

async function holdOnce<Holder extends Held>(
  { acquire, handler }: HoldingLoop<Holder>,
  stopped: AbortSignal,
): Promise<void> {
  const holder = await acquire(stopped);
  const ended = new FirstAbort([stopped, holder.signal]);
  const { signal } = ended;
  try {
    if (!signal.aborted) await handler(holder, signal);
  } catch (error) {
    // Node's functions reject with an error of their own, and the reason as its cause.
    const isAbort = signal.aborted && (error as Error | null)?.name === 'AbortError';
    throw isAbort ? signal.reason : error;
  } finally {
    ended.stop();
    ended.abort();
    // If this fails, the lease expires. That error must not hide the handler's.
    await Promise.allSettled([holder[Symbol.asyncDispose]()]);
  }
}
