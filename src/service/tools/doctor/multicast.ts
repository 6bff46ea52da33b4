/**
 * Checks that multicast works on this machine: a datagram to a group, with a TTL of 0, must come
 * back to its socket. Otherwise mDNS finds no servers, and they need --peers. The check uses plain
 * sockets and none of our mDNS code, so that an error there is not reported as a missing route.
 */

import { createSocket } from 'node:dgram';
import { once } from 'node:events';

/** The multicast group that mDNS uses (RFC 6762). The check uses a random port, not the port of
 * mDNS. */
const group = '224.0.0.251';

/** How long the check waits for its datagram, milliseconds. On one machine, a datagram takes less
 * than a millisecond. */
const waitMillis = 1000;

/** Returns null when multicast works, else why it does not. */
export async function probeMulticast(): Promise<string | null> {
  const socket = createSocket('udp4');
  const signal = AbortSignal.timeout(waitMillis);
  try {
    await once(socket.bind(0), 'listening', { signal });
    socket.addMembership(group);
    socket.setMulticastTTL(0);
    socket.send('quorate', socket.address().port, group);
    await once(socket, 'message', { signal });
    return null;
  } catch (error) {
    return signal.aborted ? 'a datagram to the group does not arrive' : (error as Error).message;
  } finally {
    socket.close();
  }
}
