/**
 * Keeps an operator's requests apart from the alarm and the sends of one entity. A send is read
 * before it gets the entity's lock, and its failure is written afterwards. Without this lock, a
 * send could run twice, run after its deletion, or come back.
 *
 * Invariant: while a request has the lock, no alarm or send is between its read and its last write.
 * This lock is taken before the entity's own, and no call needs it, so it makes no deadlock.
 */

/** Alarms and sends share this lock. A request has it alone. */
export class TimerLock {
  #sharers = 0;
  #onUnshared = (): void => {};
  /** Resolves when the latest request has released the lock; null: none has it, or waits. */
  #requests: Promise<void> | null = null;
  readonly #share: Disposable = {
    [Symbol.dispose]: () => {
      this.#sharers -= 1;
      if (this.#sharers === 0) this.#onUnshared();
    },
  };

  async share(): Promise<Disposable> {
    while (this.#requests !== null) await this.#requests;
    this.#sharers += 1;
    return this.#share;
  }

  async take(): Promise<Disposable> {
    const earlier = this.#requests;
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    this.#requests = released;
    await earlier;
    if (this.#sharers > 0) {
      await new Promise<void>((resolve) => {
        this.#onUnshared = resolve;
      });
    }
    return {
      [Symbol.dispose]: () => {
        if (this.#requests === released) this.#requests = null;
        release();
      },
    };
  }
}
