/**
 * One timer for the periodic checks of all clients that have the same clock, and the clock of their
 * time limits. With a timer for each, a process with 1,000 busy clients spent more time on timers
 * than on encoding its requests.
 *
 * Invariant: the timer runs only while some client has something pending.
 */

import { afterEvents, type Clock, type Timer } from '../../../core/base/clock.ts';
import { RunningClock } from './running-clock.ts';

/** The time between two checks of a busy client, milliseconds. */
const tickMillis = 50;

/** If a tick takes longer than this, the event loop is blocked. */
const blockedMillis = 2 * tickMillis;

/** A client, as its ticker sees it. */
export interface Ticked {
  /**
   * Checks the client's time limits.
   * @param nowMillis the time of the real clock
   * @param runningMillis the time of `Ticker.runningClock`
   * @returns whether the client needs further ticks
   */
  tick(nowMillis: number, runningMillis: number): boolean;
}

const tickers = new WeakMap<Clock, Ticker>();

/** The ticker of all clients that have this clock. */
export function tickerOf(clock: Clock): Ticker {
  return tickers.getOrInsertComputed(clock, () => new Ticker(clock));
}

/** Checks the busy clients every `tickMillis`, after the I/O events that are ready by then. */
export class Ticker {
  /** The clock for the deadlines of calls. It stands still while the event loop is blocked. */
  readonly runningClock: RunningClock;
  readonly #clock: Clock;
  readonly #busy = new Set<Ticked>();
  #timer: Timer | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.runningClock = new RunningClock(clock);
  }

  /** Ticks a client until it needs no more ticks, or is removed. */
  add(client: Ticked): void {
    this.#busy.add(client);
    if (this.#timer === null) this.#startTimer();
  }

  remove(client: Ticked): void {
    this.#busy.delete(client);
    if (this.#busy.size === 0) this.#stopTimer();
  }

  #startTimer(): void {
    this.runningClock.runFor(blockedMillis);
    this.#timer = afterEvents(this.#clock, tickMillis, () => this.#tick());
  }

  #stopTimer(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.runningClock.runFor(Number.POSITIVE_INFINITY);
  }

  #tick(): void {
    // The next tick is planned first, so that an exception of one client cannot stop all others.
    this.#startTimer();
    const nowMillis = this.#clock.monotonicMillis();
    const runningMillis = this.runningClock.monotonicMillis();
    for (const client of this.#busy) {
      if (!client.tick(nowMillis, runningMillis)) this.remove(client);
    }
  }
}
