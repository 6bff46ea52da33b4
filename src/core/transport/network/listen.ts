/**
 * Opens TCP ports. The host `::` means all interfaces, with IPv4 and IPv6, and also works on a
 * machine without IPv6.
 */

import { createSocket } from 'node:dgram';
import type { Server } from 'node:net';
import type { Address } from '../../base/encoding/addresses.ts';

/** The host to give to the system: `0.0.0.0` instead of `::` if no socket for IPv6 can be made. */
export function listenHost(host: string): Promise<string> {
  if (host !== '::') return Promise.resolve(host);
  return new Promise((resolve) => {
    const socket = createSocket('udp6');
    const end = (usable: string): void => void socket.close(() => resolve(usable));
    socket.once('error', () => end('0.0.0.0'));
    socket.bind({ port: 0, exclusive: true }, () => end(host));
  });
}

/** Lets a server listen. Errors are its `error` events. Without `exclusive`, workers of
 * `node:cluster` would share the port. */
export function listenAt(server: Server, { host, port }: Address, listening: () => void): void {
  void listenHost(host).then((usable) => {
    server.listen({ host: usable, port, exclusive: true }, listening);
  });
}
