/**
 * The path of a libp2p connection, as `TransportHandlers` get it: the address of the other end, who
 * dialled, and whether both ends are on this machine.
 */

import type { Connection } from '@libp2p/interface';
import { hostOf } from '../../wire/bytes/addresses.js';
import type { LinkPath } from '../api/transport.js';
import { socketOf } from '../patches/cork.js';
import { fromMultiaddr } from './addresses.js';
import { isOnThisHost } from './socket-path.js';

export function linkPath(connection: Connection): LinkPath {
  const remoteAddress = fromMultiaddr(connection.remoteAddr) ?? '';
  return {
    remoteAddress,
    isDialledHere: connection.direction === 'outbound',
    isOnThisHost: isOnThisHost(socketOf(connection), hostOf(remoteAddress)),
  };
}
