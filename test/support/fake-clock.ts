/**
 * The clock of tests outside the simulator. Nothing happens until a test moves it, so minutes of
 * timeouts take milliseconds, and each run is the same. Code that waits for promises needs `until`
 * or `elapse`. All other methods are synchronous.
 */

import type { Clock, Timer } from '../../src/core/base/clock.ts';
import { turnEndOf } from '../../src/core/base/turn-end.ts';

interface Alarm {
  readonly atMillis: number;
  readonly then: () => void;
}

export class FakeClock implements Clock {
  #nowMillis = 0;
  readonly #turn: (() => void)[] = [];
  readonly #alarms = new Set<Alarm>();
  /** How far the wall clock is ahead of the true time. */
  aheadMillis = 0;
  readonly #isDue = ({ atMillis }: Alarm): boolean => atMillis <= this.#nowMillis;

  monotonicMillis(): number {
    return this.#nowMillis;
  }

  wallMillis(): number {
    return 1_700_000_000_000 + this.#nowMillis + this.aheadMillis;
  }

  after(delayMillis: number, then: () => void): Timer {
    const alarm = { atMillis: this.#nowMillis + delayMillis, then };
    this.#alarms.add(alarm);
    return { cancel: () => void this.#alarms.delete(alarm) };
  }

  afterTurn(then: () => void): void {
    this.#turn.push(then);
  }

  readonly atTurnEnd = turnEndOf((then) => this.afterTurn(then));

  /** The number of timers that are set. */
  get waiting(): number {
    return this.#alarms.size;
  }

  /** The milliseconds that each timer has left, in the order in which they were set. */
  get delays(): readonly number[] {
    return [...this.#alarms].map(({ atMillis }) => atMillis - this.#nowMillis);
  }

  /** Ends one turn of the event loop. @returns how many callbacks waited for that */
  endTurn(): number {
    const due = this.#turn.splice(0);
    for (const then of due) then();
    return due.length;
  }

  /** Ends turns until nothing waits for the end of one. */
  settle(): void {
    while (this.endTurn() > 0);
  }

  /** Lets time pass while nothing runs, as in a blocked event loop. */
  block(millis: number): void {
    this.#nowMillis += millis;
  }

  /** Runs the timers that are due, but nothing that waits for the end of the turn. */
  runTimers(): void {
    for (const { then } of this.#take(this.#isDue)) then();
  }

  /** Runs all timers, due or not, and lets no time pass. @returns how many ran */
  fire(): number {
    let count = 0;
    for (const { then } of this.#take(() => true)) {
      count += 1;
      then();
    }
    return count;
  }

  /** Jumps ahead, and then runs each timer that is due, with the turns that follow it. */
  pass(millis: number): void {
    this.block(millis);
    for (const { then } of this.#take(this.#isDue)) {
      then();
      this.settle();
    }
  }

  /**
   * Goes from timer to timer until `promise` settles, and lets other promises settle between them.
   * Rejects if that takes more than `limitMillis`, or if nothing is left that could settle it.
   */
  async until<T>(promise: Promise<T>, limitMillis = 60_000): Promise<T> {
    let isSettled = false;
    const settled = () => {
      isSettled = true;
    };
    promise.then(settled, settled);
    const endMillis = this.#nowMillis + limitMillis;
    for (;;) {
      await new Promise((resolve) => setImmediate(resolve));
      if (isSettled) return promise;
      if (this.endTurn() === 0) this.#runNextTimer(endMillis);
    }
  }

  /** Goes from timer to timer for this long, as `until` does. */
  async elapse(millis: number): Promise<void> {
    await this.until(new Promise<void>((resolve) => this.after(millis, resolve)), millis + 1);
  }

  /** Removes timers one by one, so that a callback can cancel a later one. */
  *#take(isWanted: (alarm: Alarm) => boolean): Generator<Alarm> {
    for (const alarm of [...this.#alarms]) {
      if (isWanted(alarm) && this.#alarms.delete(alarm)) yield alarm;
    }
  }

  #runNextTimer(endMillis: number): void {
    let next: Alarm | null = null;
    for (const alarm of this.#alarms) {
      if (next === null || alarm.atMillis < next.atMillis) next = alarm;
    }
    if (next === null) throw new Error('nothing is left to happen');
    if (next.atMillis > endMillis) throw new Error('too much virtual time has passed');
    this.#alarms.delete(next);
    this.#nowMillis = Math.max(this.#nowMillis, next.atMillis);
    next.then();
  }
}
