/**
 * The path of a libp2p connection, as `TransportHandlers` get it: the address of the other end, who
 * dialled, and whether both ends are on this machine.
 */

import type { Connection } from '@libp2p/interface';
import { hostOf } from '../../encoding/addresses.js';
import { fromMultiaddr } from '../../network/addresses.js';
import { isOnThisHost } from '../../network/socket-path.js';
import type { LinkPath } from '../../network/transport.js';
import { socketOf } from '../patches/cork.js';

export function linkPath(connection: Connection): LinkPath {
  const remoteAddress = fromMultiaddr(connection.remoteAddr) ?? '';
  return {
    remoteAddress,
    isDialledHere: connection.direction === 'outbound',
    isOnThisHost: isOnThisHost(socketOf(connection), hostOf(remoteAddress)),
  };
}
