/**
 * What servers of tests say and hear when a test does not care.
 */

import { peerProtocol } from '../../../../../src/core/replica/links/peers.ts';
import type { Handshake, TransportHandlers } from '../../../../../src/core/transport/transport.ts';

/** The handshake of server s1, which is in no cluster. */
export const handshake: Handshake = {
  clusterName: 'test',
  clusterId: null,
  memberId: null,
  incarnation: 'aaaaaaaaaaaaaaaa',
  name: 's1',
  version: '1',
  protocol: peerProtocol,
  addresses: [],
};

/** Accepts every handshake and hears nothing else. */
export const deaf: Omit<TransportHandlers, 'handshake'> = {
  handshakeDone: () => null,
  linkUp: () => {},
  linkDown: () => {},
  rejected: () => {},
  copyDetected: () => {},
  frames: () => {},
  published: () => {},
  discovered: () => {},
};
