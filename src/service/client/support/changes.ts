/**
 * Lets callers wait for a condition on something that changes, until its life ends. Invariant: a
 * wait that has ended leaves no timer and no listener.
 */

import type { Clock } from '../../../core/base/clock.ts';
import { QuorateError } from '../../../core/base/errors.ts';
import type { CallOptions } from '../types/calls.ts';
import { FirstAbort } from './abort.ts';

/** The changes of one object, and its end. */
export class Changes {
  readonly #clock: Clock;
  readonly #ended = new AbortController();
  /** Aborted when the object has ended. All waits then reject with the reason. */
  readonly ended = this.#ended.signal;
  readonly #waiting = new Set<() => void>();
  #count = 0;
  #isFailed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Makes all waits check their conditions again, after the caller's synchronous code. */
  notify(): void {
    this.#count += 1;
    for (const wake of this.#waiting) wake();
    this.#waiting.clear();
  }

  /** Ends the object, unless it has ended. @param isFailed loops over `each` throw the reason */
  end(reason: unknown, isFailed: boolean): void {
    if (this.ended.aborted) return;
    this.#isFailed = isFailed;
    this.#ended.abort(reason);
  }

  /**
   * Waits until a condition holds. Without `timeoutMillis`, there is no time limit.
   * @param late the message of the error TIMEOUT
   */
  async until(holds: () => boolean, limits: CallOptions = {}, late = ''): Promise<void> {
    this.ended.throwIfAborted();
    limits.signal?.throwIfAborted();
    if (holds()) return;
    const stop = new FirstAbort([this.ended, limits.signal]);
    const timeIsUp = () => stop.abort(new QuorateError('TIMEOUT', late));
    const timer = limits.timeoutMillis ? this.#clock.after(limits.timeoutMillis, timeIsUp) : null;
    let wake = (): void => {};
    stop.signal.addEventListener('abort', () => wake());
    try {
      do {
        await new Promise<void>((resolve) => {
          wake = resolve;
          this.#waiting.add(wake);
        });
        stop.signal.throwIfAborted();
      } while (!holds());
    } finally {
      this.#waiting.delete(wake);
      timer?.cancel();
      stop.stop();
    }
  }

  /** Yields `item` now, and after each change. A slow loop gets several changes at once. */
  async *each<Item>(item: Item): AsyncGenerator<Item, void, undefined> {
    try {
      for (let seen = -1; ;) {
        await this.until(() => this.#count > seen);
        seen = this.#count;
        yield item;
      }
    } catch (error) {
      if (this.#isFailed) throw error;
    }
  }
}
