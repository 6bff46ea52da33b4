/**
 * Measures how long the disk takes for the writes of the log. A process that is busy or paused
 * learns late that a write has ended, and that time is not the disk's. So a timer ticks during a
 * write, and a tick that comes late adds only a limited time. Source: docs/adr/0009.
 *
 * Invariant: one write is in flight at a time, so the sum never grows faster than the clock.
 */

import type { Clock, Timer } from '../../base/clock.js';
import type { Histogram } from '../../base/metrics/meters.js';
import type { WriteTimes } from './log-store.js';

/** The interval between ticks, milliseconds. A good disk has finished before the first. */
const tickMillis = 20;

/** The most that counts from one tick to the next, milliseconds. The process can be held up before
 * a tick and again after it. Both together stay below the 100 ms of a slow disk. */
const countedMillisMax = 2 * tickMillis;

/** Sums up the disk's time, including that for the write in flight so far. */
export class WriteTimer {
  readonly #clock: Clock;
  readonly #durations: Histogram | undefined;
  #count = 0;
  /** The sum up to the last tick. */
  #millis = 0;
  #begunAt = 0;
  #tickedAt = 0;
  /** Null: no write is in flight. */
  #nextTick: Timer | null = null;

  /** @param durations gets the whole time of each write, as requests have to wait for it. */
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
