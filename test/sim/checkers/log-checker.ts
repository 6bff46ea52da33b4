/**
 * Checks Raft's guarantees for logs and leaders: one leader per term, log matching, append-only
 * leaders, no truncation of committed entries, leader completeness.
 */

import type { Index, MemberId, Term } from '../../../src/core/raft/types.ts';
import type { Marks } from '../marks.ts';
import type { Persist, TrackedMember } from './tracked-member.ts';
import { demand } from './violation.ts';

/** Hashes of all committed prefixes. */
export interface CommittedPrefixes {
  readonly commitMax: Index;
  committedBefore(term: Term): Index;
  hash(index: Index): number;
}

/** Checks elections, appends and truncations. */
export class LogChecker {
  readonly #committed: CommittedPrefixes;
  readonly #marks: Marks;
  readonly #leaders = new Map<Term, MemberId>();
  /** Hashes of the prefixes on any disk, by index and term. */
  readonly #prefixes = new Map<number, number>();
  elections = 0;

  constructor(committed: CommittedPrefixes, marks: Marks) {
    this.#committed = committed;
    this.#marks = marks;
  }

  /**
   * Called when a member truncates or appends in `term`. `tracked` still has the state before it. A
   * late append from the leader of this term may truncate what a later leader has committed. This
   * member was not in that majority, or it would be in the later term. What was committed up to
   * this term must stay.
   */
  persists(
    tracked: TrackedMember,
    { truncateFrom, entries }: Persist,
    { leads, term }: { readonly leads: boolean; readonly term: Term },
  ): void {
    const { memory, name } = tracked;
    if (truncateFrom !== null && truncateFrom <= memory.lastIndex) {
      demand(!leads, () => `leader append-only: ${name} leads and cuts its log at ${truncateFrom}`);
      const held = Math.min(this.#committed.committedBefore(term + 1), memory.lastIndex);
      const isCommitted =
        truncateFrom <= held && memory.hash(truncateFrom) === this.#committed.hash(truncateFrom);
      demand(!isCommitted, () => `${name} cuts at ${truncateFrom} what is committed`);
      demand(
        truncateFrom > tracked.commit,
        () => `${name} cuts at ${truncateFrom} below its commit`,
      );
      this.#marks.hit('log truncated');
      if (truncateFrom <= tracked.configurationIndex) {
        this.#marks.hit('uncommitted configuration truncated');
      }
    }
    const last = truncateFrom === null ? memory.lastIndex : truncateFrom - 1;
    const first = entries[0]?.index ?? last + 1;
    demand(first === last + 1, () => `${name} appends ${first} behind ${last}`);
  }

  /** Called when a prefix is on a disk. Entries with the same index and term end equal prefixes. */
  onDisk(tracked: TrackedMember, index: Index, term: Term, hash: number): void {
    const key = index * 0x1_0000 + term;
    const known = this.#prefixes.get(key);
    if (known === undefined) this.#prefixes.set(key, hash);
    else {
      demand(
        known === hash,
        () => `logs do not match at ${index} of term ${term}: ${tracked.name}`,
      );
    }
  }

  elected(tracked: TrackedMember, term: Term): void {
    const { id, name, memory } = tracked;
    const before = this.#leaders.get(term);
    demand(
      before === undefined || before === id,
      () => `two leaders in term ${term}: members ${before} and ${id} (${name})`,
    );
    if (before === undefined) this.elections += 1;
    this.#leaders.set(term, id);
    // A late vote may elect a leader for a past term. It need not have the entries of later terms.
    const least = this.#committed.committedBefore(term);
    demand(
      memory.lastIndex >= least && memory.hash(least) === this.#committed.hash(least),
      () => `leader completeness: ${name} leads in term ${term} without all up to ${least}`,
    );
    if (memory.lastIndex > this.#committed.commitMax)
      this.#marks.hit('leader with entries not yet committed');
  }
}
