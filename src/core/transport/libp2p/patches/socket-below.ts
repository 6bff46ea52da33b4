/**
 * Finds the socket below a connection of libp2p, which tells the addresses of both ends, and how
 * many bytes have arrived.
 *
 * It uses an internal of libp2p (docs/dev/internals.md).
 */

import { Socket } from 'node:net';
import type { Connection } from '@libp2p/interface';
import { assert } from '../../../base/assert.ts';

/** Internals of a connection of libp2p. */
interface Inside {
  readonly maConn?: object;
}

/** The socket below a connection. */
export function socketOf(connection: Connection): Socket {
  return socketBelow((connection as unknown as Inside).maConn ?? {});
}

/** The socket below a raw connection of libp2p, which is not encrypted yet. */
export function socketBelow(raw: object): Socket {
  const { socket } = raw as { readonly socket?: unknown };
  assert(socket instanceof Socket, 'this version of libp2p hides the socket of a connection');
  return socket;
}
