/**
 * Lets long reads pause, so that together they delay other requests by a millisecond at most.
 */

import type { Clock } from '../../base/clock.js';

const sliceMillis = 1;

/** The work between two looks at the clock, in bytes. Each item counts as `itemBytes` too. */
const bytesBetweenClockReads = 32 * 1024;
const itemBytes = 256;

/** The last pause of each server. Only one ends in each turn of its event loop. */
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

  /** Since the work began, with its pauses. */
  get elapsedMillis(): number {
    return this.#clock.monotonicMillis() - this.#begunAt;
  }

  /** Counts an item. @returns whether it is time for a pause */
  did(bytes = 0): boolean {
    this.#bytes += itemBytes + bytes;
    if (this.#bytes < bytesBetweenClockReads) return false;
    this.#bytes = 0;
    return this.#clock.monotonicMillis() >= this.#endsAt;
  }

  /** Waits until the server has handled what has arrived. */
  async pause(): Promise<void> {
    const clock = this.#clock;
    const turn = () => new Promise<void>((go) => clock.afterTurn(go));
    lastPauses.set(clock, lastPauses.get(clock)?.then(turn) ?? turn());
    await lastPauses.get(clock);
    this.#endsAt = clock.monotonicMillis() + sliceMillis;
  }
}
