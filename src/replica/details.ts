/**
 * Collects what the metrics and the console show besides the status.
 */

import type { Transport } from '../transport/api/transport.js';
import type { ReplicaDetails } from './api.js';
import type { Gossip } from './gossip/gossip.js';
import type { Member } from './member.js';

/** @param member null: this server is in no cluster */
export function detailsOf(
  member: Member | null,
  gossip: Pick<Gossip, 'suspectedBy'>,
  transport: Pick<Transport, 'self' | 'isLinked' | 'roundTripMillis'>,
  watches: number,
): ReplicaDetails {
  if (member === null) return { keys: 0, streams: 0, watches, peers: [] };
  const { members } = member.core.status().configuration;
  const peers = members
    .filter(({ peerId }) => peerId !== transport.self)
    .map(({ id, name, peerId }) => ({
      memberId: id,
      name,
      roundTripMillis: transport.isLinked(peerId) ? transport.roundTripMillis(peerId) : null,
      suspectedBy: gossip.suspectedBy(peerId),
    }));
  return { keys: member.machine.keyCount, streams: member.machine.streamCount, watches, peers };
}
