/**
 * Checks that multicast works on this machine: a datagram to a group, with a TTL of 0, must come
 * back to its socket. Otherwise mDNS finds no servers, and they need --peers. The check uses plain
 * sockets and none of our mDNS code, so that an error there is not reported as a missing route.
 */

import { createSocket } from 'node:dgram';
import type { AddressInfo } from 'node:net';

/** The multicast group that mDNS uses (RFC 6762). The check uses a random port, not the port of
 * mDNS. */
const group = '224.0.0.251';

/** How long the check waits for its datagram, milliseconds. On one machine, a datagram takes less
 * than a millisecond. */
const waitMillis = 1000;

/** Returns null when multicast works, else why it does not. */
export function probeMulticast(): Promise<string | null> {
  const socket = createSocket('udp4');
  return new Promise((resolve) => {
    const done = (problem: string | null): void => {
      clearTimeout(timer);
      socket.close();
      resolve(problem);
    };
    const timer = setTimeout(() => done('a datagram to the group does not arrive'), waitMillis);
    socket.once('error', (error) => done(error.message));
    socket.once('message', () => done(null));
    socket.bind(0, () => {
      try {
        socket.addMembership(group);
        socket.setMulticastTTL(0);
      } catch (error) {
        return done((error as Error).message);
      }
      const { port } = socket.address() as AddressInfo;
      socket.send('quorate', port, group);
    });
  });
}
