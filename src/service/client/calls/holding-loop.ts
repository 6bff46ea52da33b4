/**
 * Runs a program's function whenever the program holds a lock or leads, for `whileLocked` and
 * `whileLeading`. `consume` runs its consumers in the same way, with a lease in place of the lock.
 *
 * Invariants: the function never runs twice at once, and its signal is aborted as soon as the lock
 * may be lost. The lock is given up only after the function has ended, unless the client is closed.
 */

import { QuorateError } from '../../../core/base/errors.ts';
import { isFinalForReader } from '../connection/routing.ts';
import type { ClientCore } from '../core.ts';
import { FirstAbort } from '../support/abort.ts';
import type { HolderHandler } from '../types/calls.ts';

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
  /** Names the loop if it is refused for long, and has no `onError`. @default a general name */
  readonly name?: string;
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
  const { name = 'a call that holds a lock or a lease' } = loop;
  core.holdProcess(true);
  try {
    while (!signal.aborted) {
      try {
        await holdOnce(loop, signal);
        core.refusals.served(loop);
      } catch (error) {
        if (signal.aborted && (error === signal.reason || isTemporary(error))) return;
        if (!isTemporary(error)) throw error;
        loop.onError?.(error);
        await core.refusals.pause(loop, loop.onError ? null : name, error, signal);
      }
    }
  } finally {
    stopped.stop();
    core.holdProcess(false);
  }
}

/**
 * Whether a loop can continue after this error, under a new lease. A limit of follows or watches is
 * not temporary: only the program can make room.
 */
export function isTemporary(error: unknown): error is QuorateError {
  if (!(error instanceof QuorateError)) return false;
  const passing = ['LEASE_NOT_FOUND', 'FENCED', 'SESSION_EXPIRED', 'STATE_FULL'];
  return !isFinalForReader(error.info) || passing.includes(error.code);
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
