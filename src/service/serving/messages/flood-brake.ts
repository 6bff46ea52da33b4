/**
 * Pauses a flood of messages on a server that gets too little CPU. The lanes of the scheduler
 * cannot do that: they divide a turn, but a flood keeps the machine so busy that each turn is slow.
 * A write needs about ten turns, so leases would then expire.
 *
 * No fixed pause is long enough, because the receivers and other senders may share the machine. So
 * pauses double while the turns stay slow, and shrink gradually when they are quick again.
 *
 * Invariant: while its turns are slow, a server sends a flood for at most a quarter of the time.
 */

import type { Clock } from '../../../core/base/clock.ts';
import { turnMillis } from '../../../core/base/scheduler.ts';

/** Two turns that take longer than this are slow, milliseconds. */
const slowMillis = 3 * turnMillis;

/** A pause is at least this many times as long as the slow turns before it. */
const pauseFactor = 3;

/** What is left of a pause after quick turns. The turns after a pause are often quick only because
 * of that pause, so it must not end at once. */
const easingFactor = 0.75;

/** The longest pause, milliseconds. One very long turn is a stopped process, not a busy one. */
const pauseMillisMax = 2000;

export class FloodBrake {
  readonly #clock: Clock;
  readonly #resume: () => void;
  #state: 'free' | 'timing' | 'pausing' = 'free';
  /** The length of the last pause, milliseconds; 0: the last turns were followed by none. */
  #pauseMillis = 0;
  /** When the last pause ended, monotonic milliseconds. */
  #resumedAt = 0;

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
    // A new flood must not inherit the long pauses of one that is over.
    if (beganAt - this.#resumedAt > pauseMillisMax) this.#pauseMillis = 0;
    this.#state = 'timing';
    clock.afterTurn(() => clock.afterTurn(() => this.#timed(clock.monotonicMillis() - beganAt)));
  }

  #timed(millis: number): void {
    this.#pauseMillis = nextPause(this.#pauseMillis, millis);
    this.#state = this.#pauseMillis > 0 ? 'pausing' : 'free';
    if (this.#state === 'free') return;
    this.#clock.after(this.#pauseMillis, () => {
      this.#state = 'free';
      this.#resumedAt = this.#clock.monotonicMillis();
      this.#resume();
    });
  }
}

/** The length of the pause after two turns that have taken `turnsMillis`, milliseconds. */
function nextPause(lastMillis: number, turnsMillis: number): number {
  if (turnsMillis <= slowMillis) return lastMillis < turnMillis ? 0 : easingFactor * lastMillis;
  return Math.min(Math.max(pauseFactor * turnsMillis, 2 * lastMillis), pauseMillisMax);
}
