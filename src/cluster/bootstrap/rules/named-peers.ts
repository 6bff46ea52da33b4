/**
 * Decides whether servers without EXPECT may create a cluster together. They may if each of them,
 * with the servers at its PEERS, makes the same set (docs/adr/0007).
 *
 * Invariant: no server of such a set names a server outside it. So none of them was told of a
 * cluster that the others do not see.
 */

import type { PeerAddresses } from '../../../base/encoding/address-list.ts';

/** A server, and the others that answer at its PEERS, each with the addresses that lead to it. */
export interface Naming {
  readonly peerId: string;
  readonly named: readonly PeerAddresses[];
}

/** Whether these peer ids are exactly the server and those that it names. */
export function isSetOf({ peerId, named }: Naming, peerIds: readonly string[]): boolean {
  const set = new Set([peerId, ...named.map((each) => each.peerId)]);
  return set.size === peerIds.length && peerIds.every((each) => set.has(each));
}

/**
 * Whether two servers make the same set. An address that leads them to different servers is a load
 * balancer, or a name with several DNS records. It hides further servers, which could make a second
 * set, so the two do not agree.
 */
export function makeSameSet(one: Naming, other: Naming): boolean {
  const isShared = one.named.some(({ peerId, addresses }) =>
    other.named.some(
      (theirs) => theirs.peerId !== peerId && theirs.addresses.some((at) => addresses.includes(at)),
    ),
  );
  return !isShared && isSetOf(one, [other.peerId, ...other.named.map(({ peerId }) => peerId)]);
}
