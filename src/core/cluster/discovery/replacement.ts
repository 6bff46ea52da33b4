/**
 * Recognises the cluster that has replaced this server's cluster, after `force-new-cluster` or a
 * restore with `--replace`. If the old members come back, both clusters would accept writes.
 *
 * Invariant: only a server that answers at the address of a lost member counts. A key is no proof,
 * because a rebuild from a copy of a directory, elsewhere, has the member's key too.
 */

import type { Peers } from '../../replica/links/peers.ts';
import type { ReplicaView } from '../../replica/replica-ports.ts';
import type { Handshake, PeerId } from '../../transport/transport.ts';
import { describeCluster } from '../../wire/status/cluster-advice.ts';
import type { ProbedServer } from './address-prober.ts';

/** Halts a member if the dialled server has taken the place of its cluster. */
export function haltIfReplaced(
  replica: ReplicaView | null,
  { address, handshake }: ProbedServer,
  peers: Pick<Peers, 'addressesOf' | 'silentForMillis'>,
): void {
  const { clusterId, name: server, replaces } = handshake;
  if (replica === null || clusterId === null) return;
  if (!replaces?.clusterIds.includes(replica.identity.clusterId)) return;
  const isInPlace = replica.core.configuration.members.some(({ peerId }) => {
    return peers.silentForMillis(peerId) > 0 && peers.addressesOf(peerId).includes(address);
  });
  if (!isInPlace) return;
  const reason =
    `this cluster was replaced by cluster ${describeCluster({ clusterId, server, address })}, so ` +
    'it accepts no writes. Stop this server, move its data directory away, and start it with ' +
    `--peers ${address}`;
  replica.halt({ kind: 'replaced', reason });
}

/** Halts a member if another member has found the replacement, which not all may reach. */
export function haltIfTold(replica: ReplicaView | null, peer: PeerId, handshake: Handshake): void {
  const { whyReplaced: reason, clusterId } = handshake;
  if (reason === undefined || clusterId !== replica?.identity.clusterId) return;
  const isMember = replica.core.configuration.members.some(({ peerId }) => peerId === peer);
  if (isMember) replica.halt({ kind: 'replaced', reason });
}
