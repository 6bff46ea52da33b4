/**
 * Describes the members of the cluster in ZooKeeper's terms. Voters are participants, and all other
 * members are observers. Source: ZooKeeper Dynamic Reconfiguration, "Specifying the client port".
 */

import type { ClusterStatus } from '../../../service/proto/client/client-messages.ts';

/** The role of a server, as ZooKeeper names it. */
export type Mode = 'standalone' | 'leader' | 'follower' | 'observer';

/** The role of this server, as ZooKeeper names it. */
export function modeOf({ members, self }: ClusterStatus): Mode {
  if (members.length === 1) return 'standalone';
  if (self.role === 'leader') return 'leader';
  const own = members.find(({ memberId }) => memberId === self.memberId);
  return own?.role === 'voter' ? 'follower' : 'observer';
}

/**
 * The content of `/zookeeper/config`; null while the members change. The text is empty for a single
 * server, as in ZooKeeper. It has no client addresses: Curator would move to them, and the
 * addresses that members use may be out of Curator's reach.
 */
export function configText(status: ClusterStatus): string | null {
  const { members, joint, configurationIndex, appliedIndex } = status;
  if (joint || configurationIndex > appliedIndex) return null;
  if (members.length === 1) return '';
  const lines = members.map(({ memberId, name, role, addresses }) => {
    // Quorate has no election port, but clients reject a line with the same port twice. So the
    // second port is 0.
    const ports = `${addresses[0] ?? `${name}:5555`}:0`;
    return `server.${memberId}=${ports}:${role === 'voter' ? 'participant' : 'observer'}\n`;
  });
  return `${lines.join('')}version=${configurationIndex.toString(16)}`;
}
