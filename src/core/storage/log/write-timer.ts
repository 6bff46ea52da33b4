/**
 * Measures how long the disk takes for the writes of the log. A process that is busy or paused
 * learns late that a write has ended, and that time is not the disk's. So a timer ticks during a
 * write, and a tick that comes late adds only a limited time. Source: docs/adr/0009.
 *
 * Invariant: one write is in flight at a time, so the sum never grows faster than the clock.
 */

import type { Clock, Timer } from '../../base/clock.ts';
import type { Histogram } from '../../base/metrics/meters.ts';
import type { WriteTimes } from './log-store.ts';

/** The interval between ticks, milliseconds. A good disk has finished a write before the first
 * tick. */
const tickMillis = 20;

/** The most time that is charged to the disk between two ticks, milliseconds. The process can stall
 * before a tick and again after it. Twice this limit is still below the 100 ms from which a disk
 * counts as slow. */
const countedMillisMax = 2 * tickMillis;

/** Sums up the disk's time, including that for the write in flight so far. */
export class WriteTimer {
  readonly #clock: Clock;
  readonly #durations: Histogram | undefined;
  #count = 0;
  /** The disk's total time for all writes, up to the last tick, milliseconds. */
  #millis = 0;
  #begunAt = 0;
  #tickedAt = 0;
  /** The timer of the next tick; null: no write is in flight. */
  #nextTick: Timer | null = null;

  /** @param durations gets the full duration of each write, including stalls of the process,
   * because requests wait that long. */
  constructor(clock: Clock, durations?: Histogram) {
    this.#clock = clock;
    this.#durations = durations;
  }

  /** A write starts. */
  begun(): void {
    this.#count += 1;
    this.#begunAt = this.#clock.monotonicMillis();
    this.#tick();
  }

  /** The write has ended. */
  ended(): void {
    this.#millis += this.#millisSinceTick();
    this.#durations?.add(this.#clock.monotonicMillis() - this.#begunAt);
    this.#nextTick?.cancel();
    this.#nextTick = null;
  }

  /** The number of writes, and the disk's time for them. */
  get times(): WriteTimes {
    return { count: this.#count, millis: this.#millis + this.#millisSinceTick() };
  }

  #tick(): void {
    this.#millis += this.#millisSinceTick();
    this.#tickedAt = this.#clock.monotonicMillis();
    this.#nextTick = this.#clock.after(tickMillis, () => this.#tick());
  }

  #millisSinceTick(): number {
    if (this.#nextTick === null) return 0;
    return Math.min(this.#clock.monotonicMillis() - this.#tickedAt, countedMillisMax);
  }
}
