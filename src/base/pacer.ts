/**
 * Lets the event loop run between costly tasks. Each of them is limited, but thousands may arrive
 * in one turn, or pass one barrier together.
 *
 * Invariants: tasks run in the order of their arrival. None begins after `busyMillisMax` of such
 * work without a pause.
 */

import type { Clock } from './clock.js';
import { Queue } from './queue.js';

/** Well below the interval of heartbeats. */
export const busyMillisMax = 10;

interface Entry {
  /** Null: cancelled. */
  task: (() => void) | null;
}

/** Paces one kind of work of a server. */
export class Pacer {
  readonly #clock: Clock;
  readonly #waiting = new Queue<Entry>();
  /** The work since the last pause. */
  #busyMillis = 0;
  #isRunning = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs a task: usually now, otherwise in a later turn.
   * @returns a function that cancels the task, and frees its memory */
  run(task: () => void): () => void {
    const entry: Entry = { task };
    this.#waiting.push(entry);
    // A task may begin the next one.
    if (!this.#isRunning && this.#busyMillis < busyMillisMax) this.#work();
    return () => {
      entry.task = null;
    };
  }

  #work(): void {
    const clock = this.#clock;
    const begunAt = clock.monotonicMillis() - this.#busyMillis;
    this.#isRunning = true;
    try {
      while (this.#waiting.length > 0 && this.#busyMillis < busyMillisMax) {
        this.#waiting.shift()?.task?.();
        this.#busyMillis = clock.monotonicMillis() - begunAt;
      }
    } finally {
      this.#isRunning = false;
      // Tasks are also left after an exception.
      if (this.#busyMillis >= busyMillisMax || this.#waiting.length > 0) this.#pause();
    }
  }

  #pause(): void {
    this.#busyMillis = busyMillisMax;
    this.#clock.afterTurn(() => {
      this.#busyMillis = 0;
      this.#work();
    });
  }
}
