/**
 * The clock of a client's time limits. This clock stands still while the event loop is blocked: in
 * that time the client can neither send a request nor read an answer, so no server is late. Leases
 * must not use it, because they expire in real time. Invariant: it never runs backwards.
 */

import type { Clock, Timer } from '../../../core/base/clock.ts';

/** A clock that leaves out the time in which the process could not run. */
export class RunningClock implements Clock {
  readonly #clock: Clock;
  /** Real time at which this clock stops, unless `runFor` is called before. */
  #stopsAtMillis = Number.POSITIVE_INFINITY;
  #stoppedMillis = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Notes that the process is running. The clock runs for `millis` more, and then stops until the
   * next call of this method.
   */
  runFor(millis: number): void {
    const nowMillis = this.#clock.monotonicMillis();
    this.#stoppedMillis += Math.max(0, nowMillis - this.#stopsAtMillis);
    this.#stopsAtMillis = nowMillis + millis;
  }

  monotonicMillis(): number {
    return Math.min(this.#clock.monotonicMillis(), this.#stopsAtMillis) - this.#stoppedMillis;
  }

  wallMillis(): number {
    return this.#clock.wallMillis();
  }

  after(delayMillis: number, then: () => void): Timer {
    return this.#clock.after(delayMillis, then);
  }

  afterTurn(then: () => void): void {
    this.#clock.afterTurn(then);
  }

  atTurnEnd(step: () => void, isUrgent?: boolean): void {
    this.#clock.atTurnEnd(step, isUrgent);
  }
}
