/**
 * Checks that a server can listen on its address before it writes anything durable. Otherwise a
 * start that creates a cluster and then fails because of its port would leave a cluster of one in
 * the data directory. The next start, now with the setting `peers`, would continue that cluster
 * instead of joining the others. The check does not reserve the port: it may be in use when the
 * transport listens.
 */

import * as net from 'node:net';
import { listenAt } from '../../../core/transport/network/listen.ts';
import { listenError } from '../../../core/transport/network/listen-error.ts';

/**
 * Checks that a port is free, by listening on it for a moment.
 * @param port 0: any free port.
 * @throws QuorateError with one line that names the address and says what to do.
 */
export function checkPort(host: string, port: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const probe = net.createServer();
    probe.once('error', (error) => reject(listenError(error, host, port)));
    listenAt(probe, { host, port }, () => probe.close(() => resolve()));
  });
}
