/**
 * Lets one record run with no other handler of its client. A job that crashes or blocks its process
 * loses the records of all handlers there, whatever their queue. Only a record that was lost while
 * it ran alone is known to be the cause. Source: docs/adr/0022.
 *
 * Invariant: while a consumer has asked for a turn, no handler begins but that of a turn.
 */

/** A handler that has begun. */
interface Run {
  /** When the handler's delivery times out, monotonic milliseconds. */
  readonly deadlineMillis: number;
}

/** A consumer, which is woken when it may be able to continue. */
interface Runner {
  wake(): void;
}

/** The running handlers of one client, and its consumers that want to run a record alone. */
export class LoneRuns {
  /** The number of running calls of `consume`. */
  calls = 0;
  readonly #runs = new Set<Run>();
  /** The consumers that have asked for a turn, in order. */
  readonly #turns = new Set<Runner>();
  /** The consumers that have paused for the turns of others. */
  readonly #paused = new Set<Runner>();

  began(run: Run): void {
    this.#runs.add(run);
  }

  ended(run: Run): void {
    this.#runs.delete(run);
    this.#first?.wake();
  }

  /** Whether a consumer must pause, because somebody has asked for a turn. If so, the consumer is
   * woken after the last turn. */
  pauses(runner: Runner): boolean {
    if (this.#turns.size > 0) this.#paused.add(runner);
    return this.#turns.size > 0;
  }

  ask(runner: Runner): void {
    this.#turns.add(runner);
  }

  /** Whether a consumer may run a record alone now. A handler that has timed out is not awaited,
   * because it may never return, and would stop all queues of the client. */
  hasTurn(runner: Runner, nowMillis: number): boolean {
    if (this.#first !== runner) return false;
    for (const { deadlineMillis } of this.#runs) if (deadlineMillis > nowMillis) return false;
    return true;
  }

  /** Ends the turn of a consumer, or its wait for one. */
  release(runner: Runner): void {
    if (!this.#turns.delete(runner)) return;
    const next = this.#first;
    if (next !== undefined) return next.wake();
    const paused = [...this.#paused];
    this.#paused.clear();
    for (const one of paused) one.wake();
  }

  get #first(): Runner | undefined {
    return this.#turns.values().next().value;
  }
}
