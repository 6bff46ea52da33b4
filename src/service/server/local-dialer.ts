/**
 * The dialer of a client in the same process as a server. It reaches that server without a socket,
 * also after the server has restarted within the process. It reaches other servers over the
 * network, with the secret of that server, also after that server's end.
 */

import { randomUUID } from 'node:crypto';
import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { QuorateError } from '../../core/base/errors.ts';
import { backgroundClock } from '../../core/base/node-clock.ts';
import { LocalStream } from '../../core/transport/network/local-stream.ts';
import { NetworkSecret } from '../../core/transport/network/network-secret.ts';
import type { ClientDialer } from '../../core/transport/transport.ts';
import { createClientDialer } from '../client/connection/client-dialer.ts';

/** What a dialer needs of its server. Only data and ports pass, so it may be in another thread. */
export interface LocalAccess {
  /** The present identity of the server. @returns `keys` of its secret; null: it has none */
  identity(): {
    readonly peerId: string;
    readonly addresses: readonly string[];
    readonly keys: readonly Uint8Array[] | null;
  };
  /** Serves a client's stream on this port. @returns false if the server has stopped */
  accept(port: MessagePort, clientId: string): boolean;
}

/** Makes a dialer. @param isOpen the server's setting `open` */
export function localDialer(server: LocalAccess, isOpen: boolean): ClientDialer {
  const clientId = randomUUID();
  const first = server.identity().keys;
  const secret = first && new NetworkSecret(first);
  // A server on loopback may get its secret only later, from its account.
  const keptSecrets = isOpen ? 'never' : 'only';
  const network = createClientDialer({ secret, keptSecrets }, { clock: backgroundClock });
  return {
    dial: async (address, signal, accepted) => {
      const { addresses, keys } = server.identity();
      if (keys !== null) secret?.change(new NetworkSecret(keys));
      if (!addresses.includes(address)) return network.dial(address, signal, accepted);
      const { port1: near, port2: far } = new MessageChannel();
      if (server.accept(far, clientId)) return new LocalStream(near, clientId);
      near.close();
      throw new QuorateError('STOPPING', `${address}: the server of this process has stopped`);
    },
    resolve: network.resolve,
    stop: () => network.stop(),
  };
}
