/**
 * Lets long reads pause, as background work of the scheduler.
 */

import type { Clock } from '../../../../core/base/clock.ts';
import { Lane } from '../../../../core/base/scheduler.ts';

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
  readonly #lane: Lane;
  #bytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#begunAt = clock.monotonicMillis();
    this.#lane = new Lane(clock, 'background');
    this.#lane.begin();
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
    return this.#lane.mustPause();
  }

  /** Waits for a later turn of the event loop, so that the server can handle other requests. */
  async pause(): Promise<void> {
    const clock = this.#clock;
    const turn = () => new Promise<void>((go) => clock.afterTurn(go));
    lastPauses.set(clock, lastPauses.get(clock)?.then(turn) ?? turn());
    await lastPauses.get(clock);
    this.#lane.begin();
  }
}
