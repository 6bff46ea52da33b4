/**
 * The simulated network without faults and without servers, for tests of code that uses a
 * `Transport`. Time is virtual, and stands still until the test lets it pass.
 */

import { Rng } from '../../../src/core/base/rng.ts';
import type { PeerId, Transport } from '../../../src/core/transport/transport.ts';
import { Trace } from '../trace.ts';
import { Network } from './network.ts';
import { inMacroTask, Scheduler } from './scheduler.ts';
import { SimProcess } from './sim-process.ts';
import { SimTransport, type TransportHabits } from './sim-transport.ts';

/** A transport that loses, doubles and delays nothing. */
export const faultless: TransportHabits = {
  lossPermille: 0,
  doublingPermille: 0,
  delayPermille: 0,
  delayMillisMax: 0,
  consensusQueueBytesMax: 64 << 20,
  queueBytesMax: 16 << 20,
  unkeptMillisMax: 10_000,
  knowsDiallerAddress: true,
};

/** The clock of a test that has the simulator's scheduler to itself. */
class DrivenClock extends SimProcess {
  readonly scheduler: Scheduler;

  constructor(scheduler: Scheduler) {
    super('test', 0, scheduler);
    this.scheduler = scheduler;
  }

  /** Lets this much time pass. */
  elapse(millis: number): Promise<void> {
    return inMacroTask(() => this.scheduler.run(this.scheduler.nowMillis + millis));
  }

  /** Lets time pass until `promise` settles. Rejects if that takes more than `limitMillis`. */
  async until<T>(promise: Promise<T>, limitMillis = 60_000): Promise<T> {
    let isSettled = false;
    const settled = (): void => {
      isSettled = true;
    };
    promise.then(settled, settled);
    const { scheduler } = this;
    await inMacroTask(() => {
      if (!isSettled) scheduler.run(scheduler.nowMillis + limitMillis, () => isSettled);
    });
    if (!isSettled) throw new Error('too much virtual time has passed');
    return promise;
  }
}

/** A network in which every packet takes one millisecond. */
export class FaultlessNetwork {
  readonly clock = new DrivenClock(new Scheduler());
  readonly #rng = new Rng(1);
  readonly #network: Network;
  readonly #habits: TransportHabits;
  #hosts = 0;

  constructor(habits: Partial<TransportHabits> = {}) {
    const [{ scheduler }, rng] = [this.clock, this.#rng];
    const latency = { latencyMillisMin: 1, latencyMillisSpread: 0, tailEvery: 0, tailMillis: 0 };
    this.#network = new Network(
      { ...latency, publicationsLostEvery: 0 },
      { scheduler, rng, gossipRng: rng, trace: new Trace(scheduler, 0) },
    );
    this.#habits = { ...faultless, ...habits };
  }

  /** A transport on a host of its own. It listens at `address` from its `start` on. */
  createTransport(self: PeerId, address: string): Transport {
    this.#hosts += 1;
    return new SimTransport(self, address, {
      host: this.#hosts,
      // The name of the process is the remote address that the dialled side sees.
      process: new SimProcess(address, this.#hosts, this.clock.scheduler),
      network: this.#network,
      habits: this.#habits,
      below: (bound) => this.#rng.below(bound),
      sending: () => {},
    });
  }
}
