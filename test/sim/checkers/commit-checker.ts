/**
 * Checks that a committed entry is on a majority of disks, in a joint phase of both voter sets. The
 * disks of dead members count. All members must commit the same entry at each index.
 */

import type { Index, MemberId, Term } from '../../../src/core/raft/types.ts';
import type { CommittedPrefixes } from './log-checker.ts';
import { moreThanHalf } from './majorities.ts';
import type { TrackedMember } from './tracked-member.ts';
import { demand } from './violation.ts';

/** The one committed log. */
export class CommitChecker implements CommittedPrefixes {
  commitMax: Index = 0;
  readonly #hashes: number[] = [];
  /** The highest committed index of each term, in order. */
  readonly #byTerm: { readonly term: Term; upTo: Index }[] = [];
  readonly #trackedMembers: ReadonlyMap<MemberId, TrackedMember>;

  constructor(trackedMembers: ReadonlyMap<MemberId, TrackedMember>) {
    this.#trackedMembers = trackedMembers;
  }

  hash(index: Index): number {
    return this.#hashes[index] ?? 0;
  }

  /** What leaders of terms before `term` committed. A leader of `term` must have all of it. */
  committedBefore(term: Term): Index {
    for (let i = this.#byTerm.length - 1; i >= 0; i--) {
      const part = this.#byTerm[i] as { readonly term: Term; readonly upTo: Index };
      if (part.term < term) return part.upTo;
    }
    return 0;
  }

  /** Called when a member considers everything up to `upTo` committed. */
  committed(tracked: TrackedMember, upTo: Index): void {
    const { memory, name } = tracked;
    demand(upTo <= memory.lastIndex, () => `${name} commits ${upTo} beyond its log`);
    const isNew = upTo > this.commitMax;
    for (let index = tracked.commit + 1; index <= upTo; index++) {
      const hash = memory.hash(index);
      if (index > this.commitMax) this.#hashes[index] = hash;
      else {
        demand(
          hash === this.hash(index),
          () => `${name} commits another entry at ${index} than was committed before`,
        );
      }
    }
    tracked.commit = upTo;
    if (!isNew) return;
    this.commitMax = upTo;
    const newest = this.#byTerm[this.#byTerm.length - 1];
    if (newest !== undefined && newest.term >= tracked.term) newest.upTo = upTo;
    else this.#byTerm.push({ term: tracked.term, upTo });
    // A prefix hash covers all entries before it, so checking the last one is enough.
    this.#demandDurable(tracked, upTo);
  }

  #demandDurable(tracked: TrackedMember, index: Index): void {
    const { configuration, name } = tracked;
    const hash = this.hash(index);
    for (const voters of [configuration.voters, configuration.votersOutgoing]) {
      if (voters.length === 0) continue;
      let holding = 0;
      for (const id of voters) {
        const disk = this.#trackedMembers.get(id)?.disk;
        if (disk !== undefined && disk.lastIndex >= index && disk.hash(index) === hash) holding++;
      }
      demand(
        holding >= moreThanHalf(voters.length),
        () => `${name} commits ${index} with ${holding} of ${voters.length} disks`,
      );
    }
  }
}
