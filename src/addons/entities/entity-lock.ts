/**
 * Lets the tasks of one entity begin one after another, in the order of their arrival.
 *
 * Invariant: while a transaction holds the entity, only the tasks of that transaction begin. So no
 * other task sees a write that may still be undone.
 */

interface Waiter {
  readonly transaction: string | undefined;
  readonly begin: (turn: Disposable) => void;
}

/** The lock of one entity. */
export class EntityLock {
  readonly #waiters = new Set<Waiter>();
  #isTaken = false;
  #holder: string | null = null;
  readonly #turn: Disposable = {
    [Symbol.dispose]: () => {
      this.#isTaken = false;
      this.#passOn();
    },
  };

  /** Whether a task would have to wait. */
  get isBusy(): boolean {
    return this.#isTaken || this.#holder !== null;
  }

  /** Whether a task waits that does not belong to the holder. */
  get isWantedByOthers(): boolean {
    return this.#waiters.values().some(({ transaction }) => transaction !== this.#holder);
  }

  /** Waits for the lock. Dispose of the result to release it. */
  take(transaction?: string): Promise<Disposable> {
    return new Promise((begin) => {
      this.#waiters.add({ transaction, begin });
      this.#passOn();
    });
  }

  /** Only the task that has the lock may call this. @param transaction null: the hold ends */
  holdFor(transaction: string | null): void {
    this.#holder = transaction;
  }

  #passOn(): void {
    if (this.#isTaken) return;
    for (const waiter of this.#waiters) {
      if (this.#holder !== null && waiter.transaction !== this.#holder) continue;
      this.#isTaken = true;
      this.#waiters.delete(waiter);
      waiter.begin(this.#turn);
      return;
    }
  }
}
