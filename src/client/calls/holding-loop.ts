/**
 * Runs a program's function whenever the program holds a lock or leads, for `whileLocked` and
 * `whileLeading`. `consume` runs its consumers in the same way, with a lease in place of the lock.
 *
 * Invariants: the function never runs twice at once, and its signal is aborted as soon as the lock
 * may be lost. The lock is given up only after the function has ended, unless the client is closed.
 */

import type { ClientCore } from '../core.js';
import { FirstAbort, until } from '../support/abort.js';
import type { HolderHandler } from '../types/calls.js';
import { isTemporary } from './consumer.js';

/**
 * The pause after an error, milliseconds. Without it, an error that comes at once would make the
 * loop spin.
 */
const restartMillis = 100;

/** A lock, a leadership or a lease. */
interface Held extends AsyncDisposable {
  readonly signal: AbortSignal;
}

/** How `runWhileHolding` gets a lock or a leadership, what it runs meanwhile, and when it stops. */
export interface HoldingLoop<Holder> {
  /** Waits for the lock, until the signal is aborted. */
  readonly acquire: (signal: AbortSignal) => Promise<Holder>;
  readonly handler: HolderHandler<Holder>;
  readonly onError: ((error: unknown) => void) | undefined;
  /** The loop ends when any of these signals is aborted. */
  readonly stops: readonly (AbortSignal | undefined)[];
}

/**
 * Acquires a lock, runs the handler, releases the lock, and repeats. Resolves after a stop signal,
 * when the handler has ended. Rejects with an error that is not temporary.
 */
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
    // Node's functions reject with an AbortError of their own, which has the signal's reason only
    // as its cause. The loop would take that error for a failure of the handler.
    const isAbort = signal.aborted && (error as Error | null)?.name === 'AbortError';
    throw isAbort ? signal.reason : error;
  } finally {
    ended.stop();
    ended.abort();
    // If the release fails, the lease expires. Its error must not hide the handler's error.
    await Promise.allSettled([holder[Symbol.asyncDispose]()]);
  }
}
