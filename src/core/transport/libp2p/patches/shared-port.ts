/**
 * Lets clients and libp2p share one port: the acceptor of clients sees every new connection first
 * and leaves the others to libp2p.
 *
 * This uses the server inside the listener of @libp2p/tcp (pinned). If a new version has none, the
 * transport does not start, because no client could connect.
 */

import { Server, type Socket } from 'node:net';
import type { Transport } from '@libp2p/interface';
import { assert } from '../../../base/assert.ts';
import type { ClientAcceptor } from '../../port/client-acceptor.ts';

/** Wraps libp2p's TCP transport, so that `acceptor` sees each new connection first. The transport
 * must listen with `pauseOnConnect`, because the acceptor decides when a connection is read. */
export function sharePort<Components>(
  make: (components: Components) => Transport,
  acceptor: ClientAcceptor,
): (components: Components) => Transport {
  return (components) => {
    const transport = make(components);
    const createListener = transport.createListener.bind(transport);
    transport.createListener = (options) => {
      const listener = createListener(options);
      const { server } = listener as unknown as { readonly server: unknown };
      const [accept] = server instanceof Server ? server.listeners('connection') : [];
      assert(server instanceof Server && accept !== undefined, 'an unknown listener of libp2p');
      const passToLibp2p = (socket: Socket): void => {
        // The listener may have closed since it accepted the socket. libp2p would throw if it got
        // the socket now.
        if (!server.listening) {
          socket.destroy();
          return;
        }
        accept.call(server, socket);
        socket.resume();
      };
      server.removeAllListeners('connection');
      server.on('connection', (socket) => acceptor.connected(socket, passToLibp2p));
      return listener;
    };
    return transport;
  };
}
