/**
 * The real transport keeps the contract, over sockets of this machine.
 */

import { suite } from 'uvu';
// biome-ignore format: on one line, this import would be too long.
import {
  createTransport,
} from '../../../../../../src/core/transport/libp2p/connections/libp2p-transport.ts';
import { generatePeerKey } from '../../../../../../src/core/transport/libp2p/peer-key.ts';
import type { TransportOptions } from '../../../../../../src/core/transport/libp2p/transport-options.ts';
import type { Transport } from '../../../../../../src/core/transport/transport.ts';
import { freePort } from '../../../../../support/process/free-port.ts';
import type { ContractWorld } from '../../../../../support/transport/contract-world.ts';
import { transportContract } from '../../../../../support/transport/transport-contract.ts';
import {
  CollectedLog,
  realClock,
  within,
} from '../../../../../support/transport/transport-world.ts';

const test = suite('the transport over libp2p');

const queueBytesMax = 512 * 1024;

function createWorld(): ContractWorld {
  const options = new Map<string, TransportOptions>();
  const transports: Transport[] = [];
  const create = (of: TransportOptions): Transport => {
    const seed = transports.length;
    const transport = createTransport(of, { clock: realClock, log: new CollectedLog(), seed });
    options.set(transport.self, of);
    transports.push(transport);
    return transport;
  };
  return {
    queueBytesMax,
    create: async () =>
      create({
        privateKey: await generatePeerKey(),
        host: '127.0.0.1',
        port: await freePort(),
        mdns: false,
        clusterName: 'test',
        unkeptMillisMax: 1000,
        queuedBytesMax: {
          consensus: queueBytesMax,
          entries: queueBytesMax,
          forward: queueBytesMax,
          snapshot: queueBytesMax,
        },
      }),
    recreate: async (old) => create(options.get(old.self) as TransportOptions),
    deadAddress: async () => `127.0.0.1:${await freePort()}`,
    end: async () => {
      const stopped = transports.map((one) => one.stop());
      await within(Promise.all(stopped), 'the end of the world');
    },
  };
}

transportContract(test, (body) => async () => {
  const world = createWorld();
  try {
    await body(world);
  } finally {
    await world.end();
  }
});

test.run();
