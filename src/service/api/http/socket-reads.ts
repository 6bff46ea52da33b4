/**
 * Connects Node's sockets to `ReadTurns`. `Socket.pause` would not do: Node goes on reading until
 * its buffer is full, and `node:http2` reads past the stream. So the native handle is stopped.
 *
 * Invariant: a socket that Node itself has stopped stays stopped.
 */

import type { Socket } from 'node:net';
import type { Clock } from '../../../core/base/clock.ts';
import { Reader, type ReadTurns, type Valve } from '../admission/read-turns.ts';

/** How often a socket that may not be started yet is tried again, milliseconds. */
const retryMillis = 100;

/** Node's internal native handle of a socket. */
interface SocketHandle {
  /** Whether the stream wants bytes. `node:http2` does not keep this field up to date. */
  readonly reading?: boolean;
  readonly writeQueueSize: number;
  /** With TLS, the handle of the underlying TCP socket. */
  readonly _parent?: SocketHandle;
  readStop(): void;
  readStart(): void;
}

function handleOf(socket: Socket): SocketHandle | null {
  return socket.destroyed ? null : ((socket as { _handle?: SocketHandle | null })._handle ?? null);
}

/** Whether written bytes wait because the client does not read. With TLS the queue of the TCP
 * socket counts, because the queue of the TLS handle never empties after a reset. */
export function hasUnsentBytes(socket: Socket): boolean {
  const handle = handleOf(socket);
  return ((handle?._parent ?? handle)?.writeQueueSize ?? 0) > 0;
}

/** The valve of a socket that is read through its event `data`. */
export function streamValve(socket: Socket): Valve {
  return {
    bytesRead: () => socket.bytesRead,
    stop: () => handleOf(socket)?.readStop(),
    start: () => {
      const handle = handleOf(socket);
      if (handle?.reading === true) handle.readStart();
    },
  };
}

/** The valve of a socket that `node:http2` reads natively. Node stops such a socket while its
 * client does not read, and would buffer without a limit if the socket were started then. */
export function sessionValve(socket: Socket, clock: Clock): Valve {
  let isStopped = false;
  let willRetry = false;
  const startIfSent = (): void => {
    if (isStopped || willRetry) return;
    if (!hasUnsentBytes(socket)) return handleOf(socket)?.readStart();
    willRetry = true;
    clock.after(retryMillis, () => {
      willRetry = false;
      startIfSent();
    });
  };
  return {
    bytesRead: () => socket.bytesRead,
    stop: () => {
      isStopped = true;
      handleOf(socket)?.readStop();
    },
    start: () => {
      isStopped = false;
      startIfSent();
    },
  };
}

/** Lets a socket take turns with all others until it closes. */
export function joinReads(turns: ReadTurns, socket: Socket, reader: Reader): void {
  if (socket.destroyed) return turns.leave(reader);
  turns.join(reader);
  socket.once('close', () => turns.leave(reader));
}

/** Like `joinReads`, for a socket that is read through its event `data`, and counts its reads.
 * The protocols of such sockets limit their waiting requests themselves, so none is deferred. */
export function readInTurns(turns: ReadTurns, socket: Socket): Reader {
  const reader = new Reader(streamValve(socket), true);
  joinReads(turns, socket, reader);
  // Unlike `on`, `prependListener` does not make the socket flow.
  socket.prependListener('data', () => turns.read(reader));
  return reader;
}
