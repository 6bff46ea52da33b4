/**
 * Limits how many tasks are under way at once, and so the memory that they take.
 *
 * Invariant: no task starves. At least every second permit goes to the task that has waited
 * longest.
 */

/** The permit of one task. Both functions may be called repeatedly. */
export interface Permit {
  /** Tries to take the permit. Returns true if the task holds it now. Otherwise the task is queued,
   * and its `granted` callback is called later. */
  readonly acquire: () => boolean;
  /** Gives the permit back, or ends the wait. */
  readonly release: () => void;
}

/** Which waiting task gets the next permit. `bothEnds` alternates between the oldest and the
 * newest, so that a task need not wait behind a whole burst. */
export type Order = 'oldest' | 'bothEnds';

/** A counting semaphore that uses callbacks, so that the simulator controls it. */
export class Semaphore {
  #free: number;
  #isGranting = false;
  #isNewestNext = false;
  readonly #order: Order;
  /** The callbacks of the waiting tasks, by their position in the queue, from `#first` to `#last`.
   * The positions of tasks that gave up are missing. */
  readonly #waiting = new Map<number, () => void>();
  #first = 1;
  #last = 0;

  constructor(permits: number, order: Order = 'oldest') {
    this.#order = order;
    this.#free = permits;
  }

  /** Returns a permit that is not acquired yet.
   * @param granted called when the permit is acquired after a wait, within another task's
   * `release` */
  permit(granted: () => void): Permit {
    /** A number means that the task waits at that position of the queue. */
    let state: 'idle' | 'held' | number = 'idle';
    const grant = (): void => {
      state = 'held';
      granted();
    };
    return {
      acquire: () => {
        if (state !== 'idle') return state === 'held';
        state = this.#free > 0 && this.#waiting.size === 0 ? 'held' : ++this.#last;
        if (state === 'held') this.#free -= 1;
        else this.#waiting.set(state, grant);
        return state === 'held';
      },
      release: () => {
        const before = state;
        state = 'idle';
        if (typeof before === 'number') this.#waiting.delete(before);
        if (before !== 'held') return;
        this.#free += 1;
        // A task may release its permit within its `granted` callback. Granting recursively from
        // there would overflow the stack on a long queue.
        if (!this.#isGranting) this.#grant();
      },
    };
  }

  #grant(): void {
    const errors: unknown[] = [];
    this.#isGranting = true;
    while (this.#free > 0 && this.#waiting.size > 0) {
      const position = this.#isNewestNext ? this.#last-- : this.#first++;
      const grant = this.#waiting.get(position);
      if (grant === undefined) continue;
      this.#waiting.delete(position);
      this.#isNewestNext = this.#order === 'bothEnds' && !this.#isNewestNext;
      this.#free -= 1;
      try {
        grant();
      } catch (error) {
        // The error is thrown after the loop. Otherwise the remaining tasks would wait for ever.
        errors.push(error);
      }
    }
    this.#isGranting = false;
    if (errors.length > 0) throw errors[0];
  }
}
