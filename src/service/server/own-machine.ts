/**
 * Tells whether an address leads to this machine, or to this very server, without dialling it. A
 * name that does not resolve leads elsewhere, and so does a port that another host forwards here.
 */

import { hostOf, isWildcardHost, portOf } from '../../core/base/encoding/addresses.ts';
import { resolveHost } from '../../core/transport/network/addresses.ts';
import { isOwnHost } from '../../core/transport/network/socket-path.ts';
import type { ServerConfig } from './settings/config.ts';
import { seedSources } from './settings/seed-sources.ts';

/** A name that has not resolved in this time leads elsewhere, milliseconds. A start or a stop of
 * the server waits for the answer. The time allows for one name server that is down. */
const lookupMillisMax = 3000;

/** Whether all IP addresses of the host in `host:port` belong to this machine. */
export async function isOnThisMachine(address: string): Promise<boolean> {
  const ips = await ipsOf(hostOf(address));
  return ips.length > 0 && ips.every(isOwnHost);
}

/** Whether the peers of a server may lead to another server than itself. */
export async function namesOtherServer(config: ServerConfig): Promise<boolean> {
  if (seedSources(config).length > 0) return true;
  const areOwn = await Promise.all(config.peers.map((address) => isOfServer(address, config)));
  return areOwn.includes(false);
}

async function isOfServer(address: string, { host, port, advertise }: ServerConfig) {
  if (advertise.some((own) => own.replace(/:0$/, `:${port}`) === address)) return true;
  if (portOf(address) !== port || !(await isOnThisMachine(address))) return false;
  if (isWildcardHost(host)) return true;
  const [listening, named] = await Promise.all([ipsOf(host), ipsOf(hostOf(address))]);
  return named.some((ip) => listening.includes(ip));
}

function ipsOf(host: string): Promise<readonly string[]> {
  return resolveHost(host, AbortSignal.timeout(lookupMillisMax)).catch(() => []);
}
