/**
 * Connects a client that is in the same process as a server. It reaches that server without a
 * socket, and other servers over the network, with the secret of that server.
 */

import { randomUUID } from 'node:crypto';
import { QuorateError } from '../base/errors.js';
import type { Log } from '../base/log.js';
import { backgroundClock as clock } from '../base/node-clock.js';
import { createClientDialer } from '../client/connection/client-dialer.js';
import { guardedClock } from '../replica/checkpoints/guarded-store.js';
import { localStreams } from '../transport/network/local-stream.js';
import type { NetworkSecret } from '../transport/network/network-secret.js';
import type { ClientDialer } from '../transport/transport.js';
import type { Supervisor } from './supervisor.js';

/** The network of one such client, across all runs of the server. */
export function localDialer(
  server: Supervisor,
  secret: NetworkSecret | null,
  log: Log,
): ClientDialer {
  const clientId = randomUUID();
  const network = createClientDialer({ secret }, { clock });
  return {
    dial: async (address, signal, accepted) => {
      if (!server.run.addresses.includes(address)) return network.dial(address, signal, accepted);
      if (server.isStopping) {
        throw new QuorateError('STOPPING', `${address}: the server of this process has stopped`);
      }
      const [near, far] = localStreams(guardedClock(clock, log), clientId);
      server.run.accept(far);
      return near;
    },
    stop: () => network.stop(),
  };
}
