/**
 * The links that stall again and again, as the members report them by gossip. The status and the
 * leader both read them here.
 */

import type { MemberInfo } from '../../raft/types.ts';
import type { MemberRecord } from '../../transport/messages/member-record.ts';
import type { GossipStatus } from '../membership/planner/plan.ts';

interface Reports {
  health(peerId: string): GossipStatus;
  record(peerId: string): Pick<MemberRecord, 'stalled'> | null;
}

/** The two ends of each stalling link between running members, each link once. */
export function stallingLinks(
  members: readonly MemberInfo[],
  gossip: Reports,
): readonly (readonly [MemberInfo, MemberInfo])[] {
  const reportOf = ({ peerId }: MemberInfo) => gossip.record(peerId)?.stalled ?? [];
  const runs = ({ peerId }: MemberInfo) => !['dead', 'left'].includes(gossip.health(peerId).update);
  return members.flatMap((receiver) => {
    const stalled = reportOf(receiver);
    if (stalled.length === 0 || !runs(receiver)) return [];
    const isTwin = (sender: MemberInfo) =>
      sender.id < receiver.id && reportOf(sender).includes(receiver.id);
    return members
      .filter((sender) => stalled.includes(sender.id) && runs(sender) && !isTwin(sender))
      .map((sender) => [receiver, sender] as const);
  });
}
