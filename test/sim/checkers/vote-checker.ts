/**
 * Checks that no member votes twice in a term, over all its runs, and that no vote or
 * acknowledgement is sent before it is on disk. It checks messages where they are passed to the
 * network, so the driver that delays them is checked too.
 */

import type { Message } from '../../../src/core/raft/messages.ts';
import type { HardState, MemberId } from '../../../src/core/raft/types.ts';
import { noMember } from '../../../src/core/raft/types.ts';
import type { TrackedMember } from './tracked-member.ts';
import { demand } from './violation.ts';

/** Checks votes and acknowledgements when they are sent. */
export class VoteChecker {
  readonly #votes = new Map<number, MemberId>();

  /** Called when a hard state is on disk. */
  hardState(tracked: TrackedMember, { term, vote }: HardState): void {
    demand(
      term >= tracked.hardState.term,
      () => `${tracked.name}: the term falls on disk to ${term}`,
    );
    if (vote !== noMember) this.#vote(tracked, term, vote);
  }

  /** Called when a message is sent. */
  sent(tracked: TrackedMember, message: Message): void {
    const { name, disk, hardState } = tracked;
    if (message.type === 'voteReply') {
      if (message.preVote || !message.granted) return;
      this.#vote(tracked, message.term, message.to);
      const isOnDisk = hardState.term === message.term && hardState.vote === message.to;
      demand(
        isOnDisk || hardState.term > message.term,
        () => `${name} gives its vote of term ${message.term} before that is on disk`,
      );
    } else if (message.type === 'appendReply' && message.ok) {
      demand(
        disk.lastIndex >= message.index,
        () => `${name} acknowledges ${message.index}, its disk ends at ${disk.lastIndex}`,
      );
      demand(
        hardState.term >= message.term,
        () => `${name} acknowledges in term ${message.term} before that is on disk`,
      );
    }
  }

  #vote(tracked: TrackedMember, term: number, vote: MemberId): void {
    const key = tracked.id * 0x1_0000 + term;
    const before = this.#votes.get(key);
    demand(
      before === undefined || before === vote,
      () => `${tracked.name} votes twice in term ${term}: for ${before} and ${vote}`,
    );
    this.#votes.set(key, vote);
  }
}
