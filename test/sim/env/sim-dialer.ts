/**
 * The `ClientDialer` of a simulated process, from which the client library gets its streams. It
 * does not retry and has no list of servers. After a cancelled dial it closes the connection.
 */

import type { ClientDialer, ClientStream } from '../../../src/core/transport/transport.ts';
import type { Party } from './connection.ts';
import type { Network } from './network.ts';
import { SimClientStream } from './sim-client-stream.ts';

const dialMillisMax = 3000;

/** Creates a dialler. @param bytesMax bytes in transit above which a stream rejects more. */
export function simDialer(party: Party, network: Network, bytesMax: number): ClientDialer {
  const streams = new Set<ClientStream>();
  return {
    dial: (address, signal) =>
      new Promise<ClientStream>((resolve, reject) => {
        signal.addEventListener('abort', () => reject(new Error(`${address}: given up`)));
        network.dial(party, address, 'client', dialMillisMax, (end, reason) => {
          if (end === null) return reject(new Error(reason));
          if (signal.aborted) return network.close(end, 'given up');
          const names = { clientId: party.process.name, address };
          const stream = new SimClientStream(end, names, { bytesMax, network });
          streams.add(stream);
          resolve(stream);
        });
      }),
    stop: async () => {
      for (const stream of streams) stream.close();
    },
  };
}
