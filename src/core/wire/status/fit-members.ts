/**
 * What is wrong with a member, and what the member can still do. The verdict on health, the console
 * and the library share this rule, so that a client does not choose a server that would send it
 * away, and no view calls a member well that another view does not.
 */

import type { Member } from '../../../proto/generated/core/types/quorate/v1/quorate.ts';
import type { Decoded } from '../../base/decoded.ts';
import type { ClusterStatus, MemberStatus } from './status.ts';

/** The troubles, the worst first. Each takes away at least what the later ones do. */
const troubles = [
  ...(['stopped', 'dead', 'full'] as const),
  ...(['unknown', 'crashing', 'behind', 'suspect', 'drained'] as const),
  ...(['damaged', 'slow'] as const),
];

/** What is wrong with a member, in one word. */
export type Trouble = (typeof troubles)[number];

/** The mildest trouble with which a member cannot `store` new entries, cannot `vote` reliably
 * enough to count for the fault tolerance, or should not `serve` clients. */
const prevents = { store: 'full', vote: 'drained', serve: 'damaged' } as const;

type Condition = Pick<Decoded<Member>, 'health' | 'disk' | 'problem' | 'drained'>;

/** A member's worst trouble; null: it has none. */
export function troubleOf({ health, disk, problem, drained }: Condition): Trouble | null {
  if (health === 'left') return 'stopped';
  // What such a member has last said about its disk may be long out of date.
  if (health === 'dead' || health === 'unknown') return health;
  if (disk === 'full') return disk;
  if (problem !== null) return problem === 'crashing' ? problem : 'behind';
  if (health === 'suspect') return health;
  if (drained) return 'drained';
  return disk === 'failed' ? 'damaged' : disk === 'slow' ? disk : null;
}

/** Whether a member has no trouble that prevents a task. Its role is not considered. */
export function isAble(member: Condition, task: keyof typeof prevents): boolean {
  const trouble = troubleOf(member);
  return trouble === null || troubles.indexOf(trouble) > troubles.indexOf(prevents[task]);
}

/** Whether clients may be sent to this member. A learner may be far behind the leader. */
export function isFit(member: MemberStatus): boolean {
  return member.role !== 'learner' && isAble(member, 'serve');
}

/** The member whose server has made this status; undefined: that server is no member yet. */
export function ownMember({ self, members }: ClusterStatus): MemberStatus | undefined {
  return members.find(({ memberId }) => memberId === self.memberId);
}

/** Whether the clients of the server that has made this status should move to another server,
 * because their server is drained or lags. */
export function shouldBeLeft(status: ClusterStatus): boolean {
  const own = ownMember(status);
  return own?.drained === true || own?.problem === 'behind';
}
