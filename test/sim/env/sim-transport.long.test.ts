/**
 * The simulated network fulfils the contract of the transport as long as there are no faults. This
 * is the same suite as for the real transport.
 */

import { suite } from 'uvu';
import type { Transport } from '../../../src/core/transport/transport.ts';
import type { ContractWorld } from '../../support/transport/contract-world.ts';
import { transportContract } from '../../support/transport/transport-contract.ts';
import { FaultlessNetwork } from './faultless-network.ts';

const test = suite('the false network');

const queueBytesMax = 512 * 1024;

/** A network whose virtual time follows real time, because the suite uses real clocks. */
function createWorld(): ContractWorld {
  const network = new FaultlessNetwork({
    consensusQueueBytesMax: queueBytesMax,
    queueBytesMax,
    unkeptMillisMax: 1000,
  });
  const begun = performance.now();
  const clock = setInterval(() => network.clock.scheduler.run(performance.now() - begun), 1);
  const transports: Transport[] = [];
  const create = (peer: string, address: string): Transport => {
    const transport = network.createTransport(peer, address);
    transports.push(transport);
    return transport;
  };
  return {
    queueBytesMax,
    create: async (name) => create(`peer-${name}`, `${name}:1`),
    recreate: async (old) => create(old.self, old.addresses()[0] as string),
    deadAddress: async () => 'nobody:1',
    end: async () => {
      for (const transport of transports) await transport.stop();
      clearInterval(clock);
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
