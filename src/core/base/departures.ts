/**
 * Spreads out the work that clients leave behind when they go, such as closing their sockets and
 * sessions. When a fleet stops, that work would otherwise fill whole turns of the event loop, and
 * delay the clients that stay. A smaller share of each turn is not enough: the cores stay busy.
 *
 * Invariant: tasks run in order, and none waits for more than `stepsMax` steps.
 */

import type { Clock } from './clock.ts';
import { Queue } from './collections/queue.ts';

/** So many tasks run at once after a quiet step, so that a few clients never wait. */
const burst = 16;

/** The pause between two steps, milliseconds: several times the work of one departure. */
const stepMillis = 2;

/** Together the steps take about a second, for which a closing client waits. */
const stepsMax = 400;

/** A queue for one kind of such work. */
export class Departures {
  readonly #clock: Clock;
  readonly #waiting = new Queue<() => void>();
  /** The tasks since the last step that found none waiting. */
  #count = 0;
  #tasksPerStep = 1;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs a task now, or in a later step if many have come. */
  run(task: () => void): void {
    if (++this.#count === 1) this.#clock.after(stepMillis, this.#step);
    if (this.#count <= burst) return task();
    this.#waiting.push(task);
    this.#tasksPerStep = Math.max(this.#tasksPerStep, Math.ceil(this.#waiting.length / stepsMax));
  }

  readonly #step = (): void => {
    if (this.#waiting.length === 0) [this.#count, this.#tasksPerStep] = [0, 1];
    else this.#clock.after(stepMillis, this.#step);
    for (let left = this.#tasksPerStep; left > 0; left--) this.#waiting.shift()?.();
  };
}
