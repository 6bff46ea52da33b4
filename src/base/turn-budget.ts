/**
 * Limits the work for messages in one turn of the event loop. Without it, a flood would delay
 * heartbeats and probes. Work within the budget is done at once, so a single message never waits.
 */

import type { Clock } from './clock.js';

/** The longest work in one turn, milliseconds: a tenth of the interval of heartbeats. */
const turnMillis = 5;

/** The most cost of messages in one turn. Encryption and the rest of asynchronous handlers run
 * after the measured time, so the amount needs a limit too: a thousand small messages. */
const turnBytes = 1024 * 1024;

export class TurnBudget {
  readonly #clock: Clock;
  readonly #resume: () => void;
  /** When the work of this turn began, monotonic milliseconds; null: there was none. */
  #beganAt: number | null = null;
  #bytes = 0;
  #hasRefused = false;

  /** @param resume called in the next turn, if `take` has refused work */
  constructor(clock: Clock, resume: () => void) {
    this.#clock = clock;
    this.#resume = resume;
  }

  /** Whether a message of this cost may be handled now. The first of a turn always may. */
  take(bytes: number): boolean {
    const now = this.#clock.monotonicMillis();
    if (this.#beganAt === null) {
      this.#beganAt = now;
      this.#clock.afterTurn(() => this.#renew());
    }
    this.#hasRefused ||= this.#bytes >= turnBytes || now - this.#beganAt >= turnMillis;
    this.#bytes += bytes;
    return !this.#hasRefused;
  }

  #renew(): void {
    const hasRefused = this.#hasRefused;
    [this.#beganAt, this.#bytes, this.#hasRefused] = [null, 0, false];
    if (hasRefused) this.#resume();
  }
}
