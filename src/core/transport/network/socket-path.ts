/**
 * The two ends of a socket, and whether it connects two programs of this machine: one end has a
 * loopback address, or both have the same address, which the system never routes to the network.
 */

import type { Socket } from 'node:net';
import { networkInterfaces } from 'node:os';
import { formatAddress, isLoopbackHost } from '../../base/encoding/addresses.ts';

/** Converts an IPv4 host as a listener on `::` reports it (`::ffff:10.0.0.1`) to its usual form. */
export function plainHost(host: string): string {
  const mapped = /^::ffff:(?:([\d.]+)|([\da-f]{1,4}):([\da-f]{1,4}))$/i.exec(host);
  if (mapped === null) return host;
  const [, dotted, high = '', low = ''] = mapped;
  if (dotted !== undefined) return dotted;
  const bits = [Number.parseInt(high, 16), Number.parseInt(low, 16)];
  return bits.flatMap((each) => [each >> 8, each & 255]).join('.');
}

/** The local IP address of a socket; null: the socket is closed. */
export function ownHostOf(socket: Socket | null): string | null {
  const host = socket?.localAddress;
  return host === undefined ? null : plainHost(host);
}

/** The address of the other end, `host:port`. */
export function remoteAddressOf({ remoteAddress = 'unknown', remotePort = 0 }: Socket): string {
  return formatAddress({ host: plainHost(remoteAddress), port: remotePort });
}

/** Whether a connected socket leads to a program of this machine. */
export function staysOnThisHost(socket: Socket): boolean {
  return isOnThisHost(socket, plainHost(socket.remoteAddress ?? ''));
}

/** Whether both ends are on this machine. @param remoteHost the host of the other end */
export function isOnThisHost(socket: Socket | null, remoteHost: string): boolean {
  return isLoopbackHost(remoteHost) || remoteHost === ownHostOf(socket);
}

/** Whether an IP address belongs to this machine. It asks the system at each call. */
export function isOwnHost(host: string): boolean {
  if (isLoopbackHost(host)) return true;
  const own = Object.values(networkInterfaces()).flatMap((entries) => entries ?? []);
  return own.some(({ address }) => address === host);
}
