/**
 * The promises to a server that stops in order. When a leader lets the server exit, no change of
 * voters is open. The server has no vote then, unless no standby could take it or the others are no
 * majority. A lasting disk needs a standby with such a disk. That leader gives the server no vote
 * until one of the two has started again.
 */

import type { MemberChange, MemberId } from '../../../src/core/raft/types.ts';
import type { Marks } from '../marks.ts';
import type { Place } from '../zones.ts';
import type { TrackedMember } from './tracked-member.ts';
import { demand } from './violation.ts';

/** Checks the ends of handovers, and the promotions after them. */
export class StopChecker {
  readonly #marks: Marks;
  readonly #placeOf: (name: string) => Place | undefined;
  /** The leader that has let each member exit. */
  readonly #releasedBy = new Map<MemberId, MemberId>();

  constructor(marks: Marks, placeOf: (name: string) => Place | undefined) {
    this.#placeOf = placeOf;
    this.#marks = marks;
  }

  /** A member starts. */
  started(id: MemberId): void {
    for (const [member, leader] of this.#releasedBy) {
      if (id === member || id === leader) this.#releasedBy.delete(member);
    }
  }

  /** A leader lets a member exit.
   * @param standbys none if there is no majority without the member */
  released(leader: TrackedMember, member: MemberId, standbys: readonly MemberId[]): void {
    const { voters, votersOutgoing, members } = leader.configuration;
    const isLasting = (of: MemberId): boolean =>
      members.some(({ id, name }) => id === of && !this.#placeOf(name)?.leavesOnStop);
    const isReplaceable = standbys.some((id) => isLasting(id) || !isLasting(member));
    const isSettled = votersOutgoing.length === 0 && leader.commit >= leader.configurationIndex;
    demand(isSettled, () => `member ${member} may exit during a change of the membership`);
    const votes = voters.includes(member);
    demand(!votes || !isReplaceable, () => `member ${member} keeps its vote beside a standby`);
    this.#releasedBy.set(member, leader.id);
    this.#marks.hit(votes ? 'stopped with its vote' : 'stopped without a vote');
  }

  /** A leader has planned a change of the membership. */
  planned(leader: TrackedMember, changes: readonly MemberChange[]): void {
    for (const change of changes) {
      if (change.op !== 'promote') continue;
      const hasStopped = this.#releasedBy.get(change.id) === leader.id;
      demand(!hasStopped, () => `member ${change.id} is stopping, but gets a vote`);
    }
  }
}
