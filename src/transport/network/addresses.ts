/**
 * Converts between `host:port` (base/encoding/addresses) and libp2p's multiaddrs. Names are
 * resolved at every dial, to IPv4 and IPv6, because a machine may return with another address.
 * Another file decides which addresses are sent to whom (proto/client/remote-view).
 */

import { isIP } from 'node:net';
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import { formatAddress, parseAddress } from '../../base/encoding/addresses.ts';
import { invalidInput, QuorateError } from '../../base/errors.ts';
import { lookUp } from './names.ts';
import { plainHost } from './socket-path.ts';

/** A numeric host and a port as a TCP multiaddr. */
export function toMultiaddr(host: string, port: number): Multiaddr {
  return multiaddr(`/${isIP(host) === 6 ? 'ip6' : 'ip4'}/${host}/tcp/${port}`);
}

/** `host:port` of a multiaddr, or null when it is not plain TCP over IP. */
export function fromMultiaddr(address: Multiaddr): string | null {
  const [ip, tcp] = address.getComponents();
  if (ip?.value === undefined || tcp?.value === undefined) return null;
  if ((ip.name !== 'ip4' && ip.name !== 'ip6') || tcp.name !== 'tcp') return null;
  return formatAddress({ host: plainHost(ip.value), port: Number(tcp.value) });
}

/**
 * The IPv4 and IPv6 addresses of a host, in the resolver's order.
 * @throws QuorateError NOT_FOUND with one line if the name does not resolve.
 */
export async function resolveHost(host: string): Promise<readonly string[]> {
  if (isIP(host) !== 0) return [host];
  try {
    const found = await lookUp(host);
    return [...new Set(found.map((entry) => entry.address))];
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? 'unknown';
    throw new QuorateError('NOT_FOUND', `the name "${host}" does not resolve (${code})`);
  }
}

/**
 * Resolves addresses for a dial, and omits those that do not resolve.
 * @throws QuorateError of the first one if none resolves.
 */
export async function resolveAddresses(addresses: readonly string[]): Promise<Multiaddr[]> {
  const settled = await Promise.allSettled(addresses.map(resolveAddress));
  const found = settled.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
  if (found.length > 0) return found;
  const failure = settled.find((result) => result.status === 'rejected');
  throw failure === undefined ? invalidInput('there is no address to dial') : failure.reason;
}

async function resolveAddress(address: string): Promise<Multiaddr[]> {
  const parsed = parseAddress(address);
  if (!parsed.ok) throw invalidInput(parsed.error);
  const { host, port } = parsed.address;
  if (port === 0) throw invalidInput(`"${address}" has no port to dial`);
  return (await resolveHost(host)).map((found) => toMultiaddr(found, port));
}
