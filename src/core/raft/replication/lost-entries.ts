/**
 * Finds out whether a leader lacks an entry that this server knows to be committed. Raft rules that
 * out (Leader Completeness, thesis 3.6) only while disks keep what they have acknowledged. A server
 * that was set back to an old copy forgets entries and votes, and can help to elect such a leader,
 * even in a term that had a leader before.
 *
 * Invariant: a cluster in which no disk was set back never gets the answer `true`.
 */

import type { Append } from '../messages.ts';
import type { Index, Term } from '../types.ts';

/** The first entry of a term, in the committed log. */
export interface TermStart {
  readonly term: Term;
  readonly index: Index;
  /** The term of the entry before. */
  readonly previousTerm: Term;
  /** The time of the term's second entry, which tells two leaders of one term apart; 0: there is
   * none yet. The first entry only repeats the time of the entry before. */
  readonly timeMillis: number;
}

/** What a server knows to be committed. */
export interface CommittedHistory {
  /** The newest such entry. */
  readonly committed: { readonly index: Index; readonly term: Term };
  /** The starts of some of the terms up to that entry. */
  readonly termStarts: readonly TermStart[];
}

/**
 * Whether an append shows that its leader has another entry in the place of a committed one. The
 * append must not be of an outdated term.
 * @param termAt the term of an entry in this server's log; null if it is compacted
 */
export function contradictsCommitted(
  { prevIndex, prevTerm, entries }: Append,
  committed: CommittedHistory['committed'],
  termAt: (index: Index) => Term | null,
): boolean {
  if (prevIndex > committed.index) return false;
  return [{ index: prevIndex, term: prevTerm }, ...entries].some(({ index, term }) => {
    if (index > committed.index) return false;
    const own = termAt(index);
    return own === null ? term > committed.term : term !== own;
  });
}

/** Whether another server's committed terms leave no place for this server's committed entries.
 * Unlike an append, this also shows a loss in a part of the log that is compacted there. */
export function hasForked(own: CommittedHistory, others: readonly TermStart[]): boolean {
  const { index, term } = own.committed;
  return others.some((start) => {
    if (start.term > term) return start.index <= index || start.previousTerm < term;
    const same = own.termStarts.find((each) => each.term === start.term);
    if (same === undefined) return start.index > index;
    const areTimed = same.timeMillis > 0 && start.timeMillis > 0;
    return same.index !== start.index || (areTimed && same.timeMillis !== start.timeMillis);
  });
}
