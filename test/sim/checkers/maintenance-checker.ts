/**
 * The promises to an operator. The planner never gives a vote to a read replica or to a drained
 * member. When a leader answers that members may stop, the other voters are a majority, without
 * those that are drained.
 */

import type { Configuration, MemberId, MemberInfo } from '../../../src/core/raft/types.ts';
import type { Marks } from '../marks.ts';
import type { Place } from '../zones.ts';
import { moreThanHalf } from './majorities.ts';
import type { TrackedMember } from './tracked-member.ts';
import { demand } from './violation.ts';

/** The reason of changes that the simulator makes past the planner. They may do anything. */
export const unplannedReason = 'the director wants it';

/** Checks promotions, drains and the answers of `can-stop`. */
export class MaintenanceChecker {
  readonly #marks: Marks;
  readonly #placeOf: (name: string) => Place | undefined;

  constructor(marks: Marks, placeOf: (name: string) => Place | undefined) {
    this.#marks = marks;
    this.#placeOf = placeOf;
  }

  /** A configuration is committed. */
  committed({ members, voters, votersOutgoing, reason }: Configuration): void {
    if (votersOutgoing.length === 0 || reason === unplannedReason) return;
    for (const { id, name, drained } of members) {
      if (!voters.includes(id) || votersOutgoing.includes(id)) continue;
      demand(drained !== true, () => `${name} is drained, but gets a vote: ${reason}`);
      const isReplica = this.#placeOf(name)?.role === 'replica';
      demand(!isReplica, () => `${name} is a read replica, but gets a vote: ${reason}`);
    }
  }

  /** A leader answers that a drain is done. */
  drained({ id: leader, configuration }: TrackedMember, member: MemberId): void {
    const isMarked = configuration.members.some(({ id, drained }) => id === member && drained);
    demand(isMarked, () => `the drain of member ${member} is done, but not in the log`);
    demand(member !== leader, () => `the drain of member ${member} is done, but it leads`);
    demandMajority(configuration, ({ id }) => id === member);
    const votes = configuration.voters.includes(member);
    this.#marks.hit(votes ? 'drained without a standby' : 'drained without a vote');
  }

  /** A leader answers that some members, and those of a zone, can stop. */
  mayStop({ configuration }: TrackedMember, named: readonly MemberId[], zone: string): void {
    const stops = ({ id, name }: MemberInfo): boolean =>
      named.includes(id) || this.#placeOf(name)?.zone === zone;
    demandMajority(configuration, stops);
  }
}

function demandMajority(configuration: Configuration, stops: (one: MemberInfo) => boolean): void {
  for (const ids of [configuration.voters, configuration.votersOutgoing]) {
    const voters = configuration.members.filter(({ id }) => ids.includes(id));
    const stopping = voters.filter(stops).map(({ name }) => name);
    const left = voters.filter((voter) => !stops(voter) && voter.drained !== true).length;
    demand(
      stopping.length === 0 || left >= moreThanHalf(voters.length),
      () => `${stopping.join(' ')} may stop, but only ${left} of ${voters.length} voters are left`,
    );
  }
}
