/**
 * The members as etcd's clients see them: Quorate's members with their listings, and the members
 * that were announced by MemberAdd. A server that joins from the address of an announcement takes
 * over its listing, and with it its id (docs/adr/0025).
 */

import { formatAddress, parseAddress } from '../../base/encoding/addresses.js';
import type { MemberStatus } from '../../proto/client/client-messages.js';
import type { ReplicaApi } from '../../replica/api.js';
import type { Listing } from '../../state/commands/cluster-commands.js';

/** A member and its listing. */
export interface ListedMember {
  readonly listing: Listing;
  /** Null: it was announced, and has not joined yet. */
  readonly member: MemberStatus | null;
}

/** Has a hash of a text, such as SHA-256. */
interface Hashing {
  readonly hash: (text: string) => Uint8Array;
}

/** etcd's number for a cluster id or a peer id: 64 bits of its hash. */
export function idOf(text: string, { hash }: Hashing): bigint {
  const { buffer, byteOffset } = hash(text);
  return new DataView(buffer, byteOffset).getBigUint64(0);
}

/** All members, then all open announcements. Listings of former members are left out. */
export function listedMembers(
  replica: Pick<ReplicaApi, 'status' | 'state'>,
  hashing: Hashing,
): readonly ListedMember[] {
  const stored = replica.state?.listings.listings ?? [];
  const announced = new Set(stored.filter(({ peerId }) => peerId === ''));
  const members = replica.status().members.map((member): ListedMember => {
    const { peerId, addresses } = member;
    const isFromThere = ({ peerUrls }: Listing): boolean =>
      peerUrls.some((url) => addresses.includes(addressOf(url) ?? ''));
    const own = stored.find((one) => one.peerId === peerId) ?? [...announced].find(isFromThere);
    if (own !== undefined) announced.delete(own);
    const plain = { id: idOf(peerId, hashing), peerUrls: [], clientUrls: [], isLearner: false };
    return { member, listing: { ...(own ?? plain), peerId } };
  });
  return [...members, ...[...announced].map((listing) => ({ listing, member: null }))];
}

/** The `host:port` of a URL such as `https://10.0.0.4:2380`; null: it is no such URL. */
export function addressOf(url: string): string | null {
  const parsed = parseAddress(/^https?:\/\/([^/\s]+:\d+)$/.exec(url)?.[1] ?? '');
  return parsed.ok ? formatAddress(parsed.address) : null;
}
