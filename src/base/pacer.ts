/**
 * Lets the event loop run between costly tasks. Each task is short, but thousands may arrive in one
 * turn of the event loop, or be released by one event together.
 *
 * Invariants: tasks run in the order of their arrival. Once tasks have run for `busyMillisMax` in
 * total, the next task waits for a later turn of the event loop.
 */

import type { Clock } from './clock.js';
import { Queue } from './collections/queue.js';

/** How long paced tasks may run before the event loop gets a turn, milliseconds. It is well below
 * the interval of Raft's heartbeats, which must not be delayed. */
export const busyMillisMax = 10;

interface Entry {
  /** The work to run; null: the task was cancelled. */
  task: (() => void) | null;
  /** When the task began to wait, monotonic milliseconds; null: the task could run at once. */
  readonly sinceMillis: number | null;
}

/** Runs one kind of a server's tasks in order, and yields to the event loop between them when they
 * take long. */
export class Pacer {
  readonly #clock: Clock;
  readonly #isBacklogged: () => boolean;
  readonly #waiting = new Queue<Entry>();
  /** The time that tasks have run since the pacer last yielded to the event loop, milliseconds. */
  #busyMillis = 0;
  #isRunning = false;

  /** @param isBacklogged returns true while work that earlier tasks have caused is still queued
   * elsewhere. During that time, only one task begins in each turn of the event loop. */
  constructor(clock: Clock, isBacklogged = () => false) {
    this.#clock = clock;
    this.#isBacklogged = isBacklogged;
  }

  /** How long the oldest task has waited, milliseconds. */
  get waitMillis(): number {
    const sinceMillis = this.#waiting.at(0)?.sinceMillis ?? null;
    return sinceMillis === null ? 0 : this.#clock.monotonicMillis() - sinceMillis;
  }

  /** Runs a task: usually now, otherwise in a later turn of the event loop.
   * @returns a function that cancels the task, and frees its memory */
  run(task: () => void): () => void {
    // A running task may call `run` itself. The new task must then queue, not run inside it.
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
      // Tasks also remain when one of them has thrown. Without a later turn they would be stuck.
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
