/**
 * A simulated process with its clocks and turns. It is the `Clock` of the server or client that
 * runs in it. It can be paused, its clock can run fast or slow, and its wall clock can jump. After
 * its end nothing of it runs again.
 */

import type { Clock, Timer } from '../../../src/core/base/clock.ts';
import { StoreClosedError, StoreDamageError } from '../../../src/core/base/store.ts';
import { turnEndOf } from '../../../src/core/base/turn-end.ts';
import type { EventOwner, Scheduler } from './scheduler.ts';

/** The wall clock at the start of every world, milliseconds since 1970. */
const epochMillis = 1_700_000_000_000;

/** A day, milliseconds. */
export const dayMillis = 86_400_000;

/** About what a real server spends to send or receive a packet, and to begin a write. */
const workMillis = { packet: 0.03, write: 0.08 };

/** One run of a server or a client. */
export class SimProcess implements Clock, EventOwner {
  readonly name: string;
  /** A small number for the hash of the trace. */
  readonly number: number;
  /** The host that the process runs on; null for clients. */
  tenant: object | null = null;
  /** When the process started, milliseconds of virtual time. */
  readonly bornMillis: number;
  isUp = true;
  pausedUntilMillis = 0;
  /** Its server has found its own state wrong or damaged. */
  isDistrusted = false;
  /** How many times slower than a real one its CPU is; 0: work takes no time. */
  slowness = 0;
  /** Its clock with the work of this turn. The front ends divide their work by it. A replica must
   * not, because the effects of that work appear when the turn begins. */
  readonly workClock: Clock = {
    monotonicMillis: () => {
      const aheadMillis = Math.max(0, this.#busyUntilMillis - this.#scheduler.nowMillis);
      return this.monotonicMillis() + aheadMillis * this.rate;
    },
    wallMillis: () => this.wallMillis(),
    after: (delayMillis, then) => this.after(delayMillis, then),
    afterTurn: (then) => this.afterTurn(then),
    atTurnEnd: (step, isUrgent) => this.atTurnEnd(step, isUrgent),
  };
  #busyUntilMillis = 0;
  readonly #scheduler: Scheduler;
  /** Speed of its clock. 1 is true time. */
  rate = 1;
  #fromMillis: number;
  #localMillis: number;
  readonly #bootMillis: number;
  #wallStepMillis = 0;
  #turn: (() => void)[] = [];
  readonly #atTurnEnd = turnEndOf((then) => this.afterTurn(then));

  constructor(name: string, number: number, scheduler: Scheduler) {
    this.name = name;
    this.number = number;
    this.#scheduler = scheduler;
    this.bornMillis = scheduler.nowMillis;
    this.#fromMillis = scheduler.nowMillis;
    // Monotonic clocks of different machines or runs are unrelated.
    this.#bootMillis = number * 1000;
    this.#localMillis = scheduler.nowMillis + this.#bootMillis;
  }

  monotonicMillis(): number {
    return this.#localMillis + (this.#scheduler.nowMillis - this.#fromMillis) * this.rate;
  }

  wallMillis(): number {
    const sinceMillis = Math.floor(this.monotonicMillis() - this.#bootMillis);
    // No machine accepts a clock setting before 1970.
    return Math.max(0, epochMillis + sinceMillis + this.#wallStepMillis);
  }

  after(delayMillis: number, then: () => void): Timer {
    const delay = Math.max(0, delayMillis) / this.rate;
    return this.#scheduler.at(this.#scheduler.nowMillis + delay, this, then);
  }

  afterTurn(then: () => void): void {
    this.#turn.push(then);
    if (this.#turn.length === 1) this.#scheduler.turn(this);
  }

  atTurnEnd(step: () => void, isUrgent?: boolean): void {
    this.#atTurnEnd(() => this.isUp && this.run(step), isUrgent);
  }

  takeTurn(): void {
    const turn = this.#turn;
    this.#turn = [];
    for (const then of turn) if (this.isUp) this.run(then);
    this.pausedUntilMillis = Math.max(this.pausedUntilMillis, this.#busyUntilMillis);
  }

  /** Counts work. The process is paused for that time at the end of its turn. */
  spend(work: keyof typeof workMillis): void {
    if (this.slowness === 0) return;
    const fromMillis = Math.max(this.#busyUntilMillis, this.#scheduler.nowMillis);
    this.#busyUntilMillis = fromMillis + this.slowness * workMillis[work];
    if (this.#turn.length === 0) this.afterTurn(() => {});
  }

  /** As in src/service/server/process/logger.ts, an unreadable store does not end the process. */
  run(work: () => void): void {
    try {
      work();
    } catch (error) {
      const isOfStore = error instanceof StoreDamageError || error instanceof StoreClosedError;
      if (!isOfStore || !this.isDistrusted) throw error;
    }
  }

  /** Makes the clock run at `rate` times true time from now on. */
  drift(rate: number): void {
    this.#localMillis = this.monotonicMillis();
    this.#fromMillis = this.#scheduler.nowMillis;
    this.rate = rate;
  }

  /** Moves the wall clock by `millis`. */
  stepWall(millis: number): void {
    this.#wallStepMillis += millis;
  }

  /** Stops everything in this process for `millis`. A pause is never extended: new events would
   * overtake those that already wait for its end, and connections would lose their order. */
  pause(millis: number): void {
    const { nowMillis } = this.#scheduler;
    if (this.pausedUntilMillis <= nowMillis) this.pausedUntilMillis = nowMillis + millis;
  }

  /** Ends the process immediately. */
  end(): void {
    this.isUp = false;
    this.#turn = [];
  }
}
