/**
 * Lets long reads pause, so that together they delay other requests by a millisecond at most.
 */

import type { Clock } from '../../base/clock.js';

const sliceMillis = 1;

/** How much work is done between two reads of the clock, in bytes. Each item adds `itemBytes` to
 * its own size. */
const bytesBetweenClockReads = 32 * 1024;
const itemBytes = 256;

/** The last requested pause of each server, by its clock. Pauses are chained, so that only one long
 * read resumes in each turn of the event loop. */
const lastPauses = new WeakMap<Clock, Promise<void>>();

export class Slices {
  readonly #clock: Clock;
  readonly #begunAt: number;
  #endsAt: number;
  #bytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#begunAt = clock.monotonicMillis();
    this.#endsAt = this.#begunAt + sliceMillis;
  }

  /** The time since the long read began, including its pauses. */
  get elapsedMillis(): number {
    return this.#clock.monotonicMillis() - this.#begunAt;
  }

  /** Counts one processed item of this many bytes. @returns whether it is time for a pause */
  did(bytes = 0): boolean {
    this.#bytes += itemBytes + bytes;
    if (this.#bytes < bytesBetweenClockReads) return false;
    this.#bytes = 0;
    return this.#clock.monotonicMillis() >= this.#endsAt;
  }

  /** Waits for a later turn of the event loop, so that the server can handle other requests. */
  async pause(): Promise<void> {
    const clock = this.#clock;
    const turn = () => new Promise<void>((go) => clock.afterTurn(go));
    lastPauses.set(clock, lastPauses.get(clock)?.then(turn) ?? turn());
    await lastPauses.get(clock);
    this.#endsAt = clock.monotonicMillis() + sliceMillis;
  }
}
