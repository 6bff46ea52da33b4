/**
 * Pauses a flood of messages on a server that gets too little CPU. The lanes of the scheduler
 * cannot do that: they divide a turn, but a flood keeps the machine so busy that each turn is slow.
 * A write needs about ten turns, so leases would then expire.
 *
 * Invariant: while its turns are slow, a server sends a flood for at most a quarter of the time.
 */

import type { Clock } from '../../../core/base/clock.ts';
import { turnMillis } from '../../../core/base/scheduler.ts';

/** Two turns that take longer than this are slow, milliseconds. */
const slowMillis = 3 * turnMillis;

/** A pause is this many times as long as the slow turns before it. */
const pauseFactor = 3;

/** The longest pause, milliseconds. One very long turn is a stopped process, not a busy one. */
const pauseMillisMax = 2000;

export class FloodBrake {
  readonly #clock: Clock;
  readonly #resume: () => void;
  #state: 'free' | 'timing' | 'pausing' = 'free';

  /** @param resume called at the end of each pause */
  constructor(clock: Clock, resume: () => void) {
    this.#clock = clock;
    this.#resume = resume;
  }

  get isPausing(): boolean {
    return this.#state === 'pausing';
  }

  /** Call this for each message of a flood. It times the rest of this turn and the whole next one,
   * which has the encryption and the other servers' messages. */
  sent(): void {
    if (this.#state !== 'free') return;
    const clock = this.#clock;
    const beganAt = clock.monotonicMillis();
    this.#state = 'timing';
    clock.afterTurn(() => clock.afterTurn(() => this.#timed(clock.monotonicMillis() - beganAt)));
  }

  #timed(millis: number): void {
    this.#state = millis > slowMillis ? 'pausing' : 'free';
    if (this.#state === 'free') return;
    this.#clock.after(Math.min(pauseFactor * millis, pauseMillisMax), () => {
      this.#state = 'free';
      this.#resume();
    });
  }
}
