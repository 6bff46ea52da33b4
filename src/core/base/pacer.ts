/**
 * A queue of short tasks for clients, in a lane of the scheduler. Thousands of tasks may arrive in
 * one turn of the event loop, or be released by one event together.
 *
 * Invariants: tasks run in the order of their arrival, and at least one in each turn.
 */

import type { Clock } from './clock.ts';
import { Queue } from './collections/queue.ts';
import { Lane } from './scheduler.ts';

interface Entry {
  /** The work to run; null: the task was cancelled. */
  task: (() => void) | null;
  /** When the task began to wait, monotonic milliseconds; null: the task could run at once. */
  readonly sinceMillis: number | null;
  /** How many tasks waited when this task came. */
  readonly ahead: number;
}

/** Runs one kind of a server's tasks in order, as far as the budget of each turn allows. */
export class Pacer {
  readonly #clock: Clock;
  readonly #lane: Lane;
  readonly #isBacklogged: () => boolean;
  readonly #waiting = new Queue<Entry>();
  /** `paused`: no task runs before the next turn of the event loop. */
  #state: 'idle' | 'running' | 'paused' = 'idle';

  /** @param isBacklogged returns true while work that earlier tasks have caused is still queued
   * elsewhere. During that time, only one task begins in each turn of the event loop. */
  constructor(clock: Clock, isBacklogged = () => false) {
    this.#clock = clock;
    this.#lane = new Lane(clock, 'clients');
    this.#isBacklogged = isBacklogged;
  }

  get length(): number {
    return this.#waiting.length;
  }

  /** How long the oldest task has waited, milliseconds. */
  get waitMillis(): number {
    const sinceMillis = this.#waiting.at(0)?.sinceMillis ?? null;
    return sinceMillis === null ? 0 : this.#clock.monotonicMillis() - sinceMillis;
  }

  /** How long a new task would wait, at the rate of tasks since the oldest came, milliseconds. The
   * estimate is at most twice `waitMillis`, because one pause of the process distorts that rate. */
  get expectedMillis(): number {
    const ahead = Math.max(1, this.#waiting.at(0)?.ahead ?? 0);
    return this.waitMillis * Math.min(2, this.#waiting.length / ahead);
  }

  /** Whether the running task, if it has many steps, must leave the rest to another task. */
  mustPause(): boolean {
    return this.#state === 'running' && this.#lane.mustPause();
  }

  /** Runs a task: usually now, otherwise in a later turn of the event loop.
   * @returns a function that cancels the task, and frees its memory */
  run(task: () => void): () => void {
    // A running task may call `run` itself. The new task must then queue, not run inside it.
    const mayRun = this.#state === 'idle';
    const sinceMillis = mayRun ? null : this.#clock.monotonicMillis();
    const entry: Entry = { task, sinceMillis, ahead: this.#waiting.length };
    this.#waiting.push(entry);
    if (mayRun) this.#work();
    return () => {
      entry.task = null;
    };
  }

  readonly #work = (): void => {
    let mustPause = false;
    this.#state = 'running';
    this.#lane.begin();
    try {
      while (this.#waiting.length > 0 && !mustPause) {
        this.#waiting.shift()?.task?.();
        mustPause = this.#lane.mustPause() || this.#isBacklogged();
      }
    } finally {
      // Tasks also remain when one of them has thrown. Without a later turn they would be stuck.
      this.#state = mustPause || this.#waiting.length > 0 ? 'paused' : 'idle';
      if (this.#state === 'paused') this.#clock.afterTurn(this.#work);
    }
  };
}
