/**
 * Joins the many small socket writes of one turn of the event loop into one system call. Yamux
 * writes header and data separately, Noise adds a length and a tag, and each received frame causes
 * a window update. Joining them saves system calls and packets (measured: docs/adr/0003).
 *
 * It uses an internal of libp2p, the socket below a connection. If it is missing, nothing changes.
 */

import { Socket } from 'node:net';
import type { Connection } from '@libp2p/interface';

/** Internals of a connection of libp2p 3.3. */
interface Inside {
  readonly maConn?: { readonly socket?: unknown };
}

/** The socket below a connection; null: it was not found. */
export function socketOf(connection: Connection): Socket | null {
  const socket = (connection as unknown as Inside).maConn?.socket;
  return socket instanceof Socket ? socket : null;
}

/** Corks the socket of a connection at its first write of a turn. False: no socket was found. */
export function corkConnection(connection: Connection): boolean {
  const socket = socketOf(connection);
  if (socket === null) return false;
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
      // A microtask, not nextTick: replies that the same callback sends in a microtask of its own
      // are queued before this one and join the write.
      queueMicrotask(uncork);
    }
    return write(...args);
  };
  socket.write = corkingWrite as typeof socket.write;
  return true;
}
