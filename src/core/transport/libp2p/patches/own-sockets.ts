/**
 * Keeps the socket of mDNS private in a worker of `node:cluster`. Workers share a UDP socket unless
 * it is bound as `exclusive`, and each datagram then reaches only one of them. @libp2p/mdns has no
 * option for that.
 *
 * Invariant: Node's `bind` is replaced only during one synchronous call.
 */

import { Socket } from 'node:dgram';

/** Calls `open`. A UDP socket that it binds to a port at once is not shared with other workers. */
export function withOwnSockets<Result>(open: () => Result): Result {
  const { bind } = Socket.prototype;
  Socket.prototype.bind = function (this: Socket, port: number, _host: never, bound: () => void) {
    return bind.call(this, { port, exclusive: true }, bound);
  } as typeof bind;
  try {
    return open();
  } finally {
    Socket.prototype.bind = bind;
  }
}
