/**
 * The members as etcd's clients see them. Each has a listing: its id and URLs in etcd's member
 * list. There are Quorate's real members, and members that MemberAdd has announced but that have
 * not joined yet. A server that joins from an announced address takes over that listing, with its
 * id (docs/adr/0025).
 */

import { formatAddress, parseAddress } from '../../../base/encoding/addresses.ts';
import type { ErrorInfo } from '../../../base/errors.ts';
import type { MemberStatus } from '../../../proto/client/client-messages.ts';
import type { ReplicaApi } from '../../../serving/api.ts';
import type { Listing } from '../../../state/commands/cluster-commands.ts';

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

/** Why a server with these addresses may not join a cluster that admits others without a secret;
 * null: it may. While authentication is on, joining would get around all logins. */
export function validateNewcomer(
  { auth, state }: Pick<ReplicaApi, 'auth' | 'state'>,
  addresses: readonly string[],
): ErrorInfo | null {
  const announced = state?.listings.listings.filter(({ peerId }) => peerId === '') ?? [];
  if (auth?.state.tokenKey === null || announced.some(isAt(addresses))) return null;
  const command = `etcdctl --user root member add NAME --peer-urls http://${addresses[0]}`;
  const message = `authentication is on, so a new server must be announced: ${command}`;
  return { code: 'PERMISSION_DENIED', message };
}

function isAt(addresses: readonly string[]): (listing: Listing) => boolean {
  return ({ peerUrls }) => peerUrls.some((url) => addresses.includes(addressOf(url) ?? ''));
}

/** The `host:port` of a URL such as `https://10.0.0.4:2380`; null if the text is not such a URL. */
export function addressOf(url: string): string | null {
  const parsed = parseAddress(/^https?:\/\/([^/\s]+:\d+)$/.exec(url)?.[1] ?? '');
  return parsed.ok ? formatAddress(parsed.address) : null;
}
