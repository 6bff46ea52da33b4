/**
 * The members as etcd's clients see them. Each has a listing: its id and URLs in etcd's member
 * list. There are Quorate's real members, and members that MemberAdd has announced but that have
 * not joined yet. A server that joins from an announced address takes over that listing, with its
 * id (docs/adr/0025).
 */

import { isAt } from '../../../service/api/common/announced-members.ts';
import type { MemberStatus } from '../../../service/proto/client/client-messages.ts';
import type { ReplicaApi } from '../../../service/serving/api.ts';
import type { Listing } from '../../../service/state/commands/cluster-commands.ts';

/** A member and its listing: the id and the URLs under which etcd's clients see the member. */
export interface ListedMember {
  readonly listing: Listing;
  /** The member's status; null if MemberAdd has announced the member, and it has not joined yet. */
  readonly member: MemberStatus | null;
}

/** Provides a hash function such as SHA-256, from which etcd's numeric ids are derived. */
interface Hashing {
  readonly hash: (text: string) => Uint8Array;
}

/** Derives etcd's numeric id from a cluster id or a peer id: the first 64 bits of the hash. */
export function idOf(text: string, { hash }: Hashing): bigint {
  const { buffer, byteOffset } = hash(text);
  return new DataView(buffer, byteOffset).getBigUint64(0);
}

/** Returns etcd's member list: the real members, then the members that MemberAdd has announced but
 * that have not joined. Former members are left out. */
export function listedMembers(
  replica: Pick<ReplicaApi, 'status' | 'state'>,
  hashing: Hashing,
): readonly ListedMember[] {
  const stored = replica.state?.listings.listings ?? [];
  const announced = new Set(stored.filter(({ peerId }) => peerId === ''));
  const members = replica.status().members.map((member): ListedMember => {
    const { peerId, addresses } = member;
    const own = stored.find((one) => one.peerId === peerId) ?? [...announced].find(isAt(addresses));
    if (own !== undefined) announced.delete(own);
    const plain = { id: idOf(peerId, hashing), peerUrls: [], clientUrls: [], isLearner: false };
    return { member, listing: { ...(own ?? plain), peerId } };
  });
  return [...members, ...[...announced].map((listing) => ({ listing, member: null }))];
}
