/**
 * Joins the many small socket writes of one turn of the event loop into one system call. Yamux
 * writes header and data separately, Noise adds a length and a tag, and each received frame causes
 * a window update. Joining them saves system calls and packets (measured: docs/adr/0003).
 *
 * It uses an internal of libp2p, the socket below a connection (docs/dev/internals.md).
 */

import { Socket } from 'node:net';
import type { Connection } from '@libp2p/interface';
import { assert } from '../../../base/assert.js';

/** Internals of a connection of libp2p 3.3. */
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

/** Joins the socket writes of a connection: the first write corks the socket, and a microtask
 * uncorks it. */
export function corkConnection(connection: Connection): void {
  const socket = socketOf(connection);
  let corked = false;
  const uncork = (): void => {
    corked = false;
    socket.uncork();
  };
  const write = socket.write.bind(socket) as (...args: readonly unknown[]) => boolean;
  const corkingWrite = (...args: readonly unknown[]): boolean => {
    if (!corked) {
      corked = true;
      socket.cork();
      // This is a microtask and not `nextTick`, so that replies which the same callback has already
      // queued as microtasks run first, and join the write.
      queueMicrotask(uncork);
    }
    return write(...args);
  };
  socket.write = corkingWrite as typeof socket.write;
}
