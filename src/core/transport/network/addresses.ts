/**
 * Converts between `host:port` (base/encoding/addresses) and libp2p's multiaddrs. Names are
 * resolved at every dial, to IPv4 and IPv6, because a machine may return with another address.
 * Another file decides which addresses are sent to whom (wire/status/remote-view).
 */

import { isIP } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import { formatAddress, hostOf, parseAddress, portOf } from '../../base/encoding/addresses.ts';
import { invalidInput, QuorateError } from '../../base/errors.ts';
import { askSystem, lookUp, slowLookupMillis } from './names.ts';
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
 * The IPv4 and IPv6 addresses of a host.
 * @throws QuorateError NOT_FOUND with one line if the name does not resolve.
 */
export function resolveHost(host: string, signal: AbortSignal): Promise<readonly string[]> {
  return hostsOf(host, () => lookUp(host, signal));
}

/** As `resolveHost`, for a host to listen on. The system's order says which address is meant. */
export function resolveOwnHost(host: string): Promise<readonly string[]> {
  return hostsOf(host, askSystem);
}

async function hostsOf(host: string, ask: typeof askSystem): Promise<readonly string[]> {
  if (isIP(host) !== 0) return [host];
  try {
    const found = await ask(host);
    return [...new Set(found.map((entry) => entry.address))];
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? 'unknown';
    throw new QuorateError('NOT_FOUND', `the name "${host}" does not resolve (${code})`);
  }
}

/**
 * The numeric addresses that `host:port` stands for.
 * @throws QuorateError with one line if it is no address, or its name does not resolve.
 */
export async function resolveAddress(address: string, signal: AbortSignal): Promise<string[]> {
  const parsed = parseAddress(address);
  if (!parsed.ok) throw invalidInput(parsed.error);
  const { host, port } = parsed.address;
  if (port === 0) throw invalidInput(`"${address}" has no port to dial`);
  const hosts = await resolveHost(host, signal);
  return hosts.map((found) => formatAddress({ host: plainHost(found), port }));
}

/**
 * Resolves the addresses of one server for a dial, and omits those that do not resolve. Once there
 * is an address to dial, a slow lookup is left to the next dial.
 * @throws QuorateError of the first one if none resolves.
 */
export async function resolveAddresses(
  addresses: readonly string[],
  signal: AbortSignal,
): Promise<Multiaddr[]> {
  if (addresses.length === 0) throw invalidInput('there is no address to dial');
  const lookups = addresses.map((address) => resolveAddress(address, signal));
  await Promise.any(lookups).catch(({ errors }: AggregateError) => Promise.reject(errors[0]));
  const late = pause(slowLookupMillis, [], { ref: false });
  const found = await Promise.all(lookups.map((one) => Promise.race([one.catch(() => []), late])));
  return found.flat().map((address) => toMultiaddr(hostOf(address), portOf(address)));
}
