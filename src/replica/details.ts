/**
 * Collects what the metrics and the console show besides the status.
 */

import type { Transport } from '../network/transport.js';
import type { ReplicaDetails } from './api.js';
import type { Gossip } from './gossip/gossip.js';
import type { Member } from './member.js';

/** @param member null: this server is in no cluster */
export function detailsOf(
  member: Member | null,
  gossip: Pick<Gossip, 'suspectedBy' | 'record'>,
  transport: Pick<Transport, 'self' | 'isLinked' | 'roundTripMillis'>,
  watches: number,
): ReplicaDetails {
  const diskOf = (peerId: string): number | null => gossip.record(peerId)?.diskPercent ?? null;
  const diskPercent = diskOf(transport.self);
  if (member === null) return { keys: 0, streams: 0, watches, diskPercent, peers: [] };
  const { members } = member.core.status().configuration;
  const peers = members
    .filter(({ peerId }) => peerId !== transport.self)
    .map(({ id, name, peerId }) => ({
      memberId: id,
      name,
      roundTripMillis: transport.isLinked(peerId) ? transport.roundTripMillis(peerId) : null,
      suspectedBy: gossip.suspectedBy(peerId),
      diskPercent: diskOf(peerId),
    }));
  const { keyCount: keys, streamCount: streams } = member.machine;
  return { keys, streams, watches, diskPercent, peers };
}
