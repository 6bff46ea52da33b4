/**
 * Lets the event loop run between costly tasks. Each of them is limited, but thousands may arrive
 * in one turn, or pass one barrier together.
 *
 * Invariants: tasks run in the order of their arrival. None begins after `busyMillisMax` of such
 * work without a pause.
 */

import type { Clock } from './clock.js';
import { Queue } from './collections/queue.js';

/** Well below the interval of heartbeats. */
export const busyMillisMax = 10;

interface Entry {
  /** Null: cancelled. */
  task: (() => void) | null;
  /** When it began to wait, monotonic milliseconds; null: it did not have to. */
  readonly sinceMillis: number | null;
}

/** Paces one kind of work of a server. */
export class Pacer {
  readonly #clock: Clock;
  readonly #isBacklogged: () => boolean;
  readonly #waiting = new Queue<Entry>();
  /** The work since the last pause. */
  #busyMillis = 0;
  #isRunning = false;

  /** @param isBacklogged whether the work that earlier tasks have caused still waits. Then only
   *   one task begins in each turn. */
  constructor(clock: Clock, isBacklogged = () => false) {
    this.#clock = clock;
    this.#isBacklogged = isBacklogged;
  }

  /** How long the oldest task has waited, milliseconds. */
  get waitMillis(): number {
    const sinceMillis = this.#waiting.at(0)?.sinceMillis ?? null;
    return sinceMillis === null ? 0 : this.#clock.monotonicMillis() - sinceMillis;
  }

  /** Runs a task: usually now, otherwise in a later turn.
   * @returns a function that cancels the task, and frees its memory */
  run(task: () => void): () => void {
    // A task may begin the next one.
    const mayRun = !this.#isRunning && this.#busyMillis < busyMillisMax;
    const entry: Entry = { task, sinceMillis: mayRun ? null : this.#clock.monotonicMillis() };
    this.#waiting.push(entry);
    if (mayRun) this.#work();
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
        const spentMillis = clock.monotonicMillis() - begunAt;
        this.#busyMillis = this.#isBacklogged() ? busyMillisMax : spentMillis;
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
