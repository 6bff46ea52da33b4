/**
 * Decides whether servers without EXPECT may create a cluster together. They may if the PEERS of
 * each lead, directly or not, to all of them and to no other server (docs/adr/0007).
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

/**
 * The server itself, first, and all that it names, directly or not.
 * @param namedBy whom another server names; undefined: it has not said so
 */
export function namedSet(
  self: Naming,
  namedBy: (peerId: string) => Naming['named'] | undefined,
): readonly string[] {
  const set = new Set([self.peerId]);
  for (const peerId of set) {
    const named = peerId === self.peerId ? self.named : namedBy(peerId);
    for (const each of named ?? []) set.add(each.peerId);
  }
  return [...set];
}

/**
 * Whether an address leads two servers to different servers. Such an address is a load balancer, or
 * a name that DNS answers in turns. It hides further servers, which could make a second set.
 */
export function shareAnAddress(one: Naming['named'], other: Naming['named']): boolean {
  return one.some(({ peerId, addresses }) =>
    other.some(
      (theirs) => theirs.peerId !== peerId && theirs.addresses.some((at) => addresses.includes(at)),
    ),
  );
}
