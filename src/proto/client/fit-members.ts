/**
 * Which members clients should use, judged by a status. Servers and the library share this rule, so
 * that a client does not choose a server that would send it away.
 */

import type { ClusterStatus, MemberStatus } from './client-messages.ts';

/** Whether clients may be sent to this member. */
export function isFit({ health, role, disk, drained, problem }: MemberStatus): boolean {
  const isWell = health === 'alive' && disk !== 'full' && disk !== 'failed';
  // A learner may be far behind the leader, so clients are not sent there.
  return isWell && !drained && problem === null && role !== 'learner';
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
