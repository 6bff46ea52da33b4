/**
 * Records the times in which the cluster certainly could not commit: from the last sign of life of
 * a leader to the first commit of a later one, and while a leader's entries waited without any
 * commit. It sees only the Raft cores, not what the servers make of it. Times are by the fastest
 * clock, in milliseconds.
 */

import type { Index, Term } from '../../../src/core/raft/types.ts';

/** How much of the beginning of each kind of outage servers may overlook, milliseconds. */
export interface OutageTolerance {
  readonly leaderlessMillis: number;
  readonly stallMillis: number;
}

/** The outages of one world. */
export class Outages {
  tolerance: OutageTolerance;
  readonly #spans: { readonly from: number; readonly to: number }[] = [];
  /** The term of the leader that committed last, and when it was last seen leading. */
  #term: Term = 0;
  #ledAt = 0;
  /** Since when that leader has waited for a commit; null: it has no uncommitted entries. */
  #waitsSince: number | null = null;
  #commit: Index = 0;

  constructor(tolerance: OutageTolerance) {
    this.tolerance = tolerance;
  }

  /** Called after each step of a leader. */
  led(leader: { term: Term; commit: Index; lastIndex: Index }, now: number): void {
    const { term, commit, lastIndex } = leader;
    const hasCommitted = commit > this.#commit;
    if (hasCommitted) {
      const { leaderlessMillis, stallMillis } = this.tolerance;
      const from =
        term > this.#term
          ? this.#ledAt + leaderlessMillis
          : (this.#waitsSince ?? now) + stallMillis;
      if (from < now) this.#spans.push({ from, to: now });
      this.#term = Math.max(this.#term, term);
      this.#commit = commit;
      this.#waitsSince = null;
    }
    if (term !== this.#term) return;
    this.#ledAt = now;
    if (lastIndex > commit) this.#waitsSince ??= now;
  }

  /** How much of a time was in outages. */
  millisBetween(from: number, to: number): number {
    let millis = 0;
    for (const span of this.#spans) {
      millis += Math.max(0, Math.min(to, span.to) - Math.max(from, span.from));
    }
    return millis;
  }
}
