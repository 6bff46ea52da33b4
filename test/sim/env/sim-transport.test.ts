/**
 * The simulated network fulfils the contract of the transport as long as there are no faults. This
 * is the same suite as for the real transport and the one in memory. Virtual time follows real time
 * here, because the suite uses real clocks.
 */

import { suite } from 'uvu';
import { Rng } from '../../../src/base/rng.js';
import type { Transport } from '../../../src/network/transport.js';
import type { ContractWorld } from '../../transport/contract-world.js';
import { transportContract } from '../../transport/transport-contract.js';
import { Trace } from '../trace.js';
import { Network } from './network.js';
import { Scheduler } from './scheduler.js';
import { SimProcess } from './sim-process.js';
import { SimTransport } from './sim-transport.js';

const test = suite('the false network');

const queueBytesMax = 512 * 1024;

/** A network whose virtual time follows real time, because the suite uses real clocks. */
function createWorld(): ContractWorld {
  const scheduler = new Scheduler();
  const rng = new Rng(1);
  const trace = new Trace(scheduler, 0);
  const latency = { latencyMillisMin: 0.1, latencyMillisSpread: 0.2, tailEvery: 0, tailMillis: 1 };
  const habits = { ...latency, publicationsLostEvery: 0 };
  const network = new Network(habits, { scheduler, rng, gossipRng: rng, trace });
  const begun = performance.now();
  const clock = setInterval(() => scheduler.run(performance.now() - begun), 1);
  const transports: Transport[] = [];
  let hosts = 0;
  const party = (name: string): { host: number; process: SimProcess } => {
    hosts += 1;
    return { host: hosts, process: new SimProcess(name, hosts, scheduler) };
  };
  const create = (peer: string, address: string): Transport => {
    const transport = new SimTransport(peer, address, {
      ...party(peer),
      network,
      habits: {
        lossPermille: 0,
        doublingPermille: 0,
        delayPermille: 0,
        delayMillisMax: 0,
        consensusQueueBytesMax: queueBytesMax,
        queueBytesMax,
        unkeptMillisMax: 1000,
      },
      below: (bound) => rng.below(bound),
      sending: () => {},
    });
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
