/**
 * A lane of the scheduler for the messages of programs. Without it, a flood would delay heartbeats
 * and probes. Work within the budget is done at once, so a single message never waits.
 */

import type { Clock } from '../../../core/base/clock.ts';
import { Lane } from '../../../core/base/scheduler.ts';

/** The most cost of messages in one turn. Encryption and the rest of asynchronous handlers run
 * after the measured time, so the amount needs a limit too: a thousand small messages. */
const turnBytes = 1024 * 1024;

export class MessageLane {
  readonly #clock: Clock;
  readonly #lane: Lane;
  readonly #resume: () => void;
  /** The cost of the messages of this turn; null: there was none. */
  #bytes: number | null = null;
  #hasRefused = false;

  /** @param resume called in a later turn, if `take` has refused work */
  constructor(clock: Clock, resume: () => void) {
    this.#clock = clock;
    this.#lane = new Lane(clock, 'clients');
    this.#resume = resume;
  }

  /** Whether a message of this cost may be handled now. The first of a turn always may. */
  take(bytes: number): boolean {
    if (this.#hasRefused) return false;
    if (this.#bytes === null) {
      this.#lane.begin();
      this.#clock.afterTurn(() => {
        this.#bytes = null;
      });
    } else if (this.#bytes >= turnBytes || this.#lane.mustPause()) {
      this.#hasRefused = true;
      this.#clock.afterTurn(() => {
        this.#hasRefused = false;
        this.#resume();
      });
      return false;
    }
    this.#bytes = (this.#bytes ?? 0) + bytes;
    return true;
  }
}
