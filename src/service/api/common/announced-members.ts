/**
 * The members that were announced before they join. The state keeps their listings, with peer URLs.
 * Without a secret, only such a server may join while authentication is on.
 */

import { formatAddress, parseAddress } from '../../../core/base/encoding/addresses.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import type { ReplicaApi } from '../../serving/api.ts';
import type { Listing } from '../../state/commands/cluster-commands.ts';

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

/** Tells of a listing whether one of its peer URLs has one of these addresses. */
export function isAt(addresses: readonly string[]): (listing: Listing) => boolean {
  return ({ peerUrls }) => peerUrls.some((url) => addresses.includes(addressOf(url) ?? ''));
}

/** The `host:port` of a URL such as `https://10.0.0.4:2380`; null if the text is not such a URL. */
export function addressOf(url: string): string | null {
  const parsed = parseAddress(/^https?:\/\/([^/\s]+:\d+)$/.exec(url)?.[1] ?? '');
  return parsed.ok ? formatAddress(parsed.address) : null;
}
