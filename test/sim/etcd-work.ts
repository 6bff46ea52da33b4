/**
 * The workload of etcd's clients in a world. They run on the machines of the native clients, so the
 * faults of the network hit them too, and they are paused at random. They reach the real front end
 * through the real gRPC and HTTP/2 (sim-fronts.ts).
 *
 * It has its own random stream. A world without this kind is unaffected.
 */

import { EtcdClient } from './etcd-client.js';
import { HeaderChecker } from './etcd-judge.js';
import { EtcdKeyWork } from './etcd-key-work.js';
import { EtcdLockWork } from './etcd-lock-work.js';
import { EtcdWatchWork } from './etcd-watch-work.js';
import { etcdClass } from './swarm.js';
import type { World } from './world.js';

/** Two clients compete for the lock. */
const clientCount = 2;

/** Most pending calls of one client. */
const openMax = 8;

/** A client is paused at one step in this many, for up to this time, milliseconds. */
const pausesEvery = 100;
const pauseMillisMax = 5000;

/** A client and what it does. */
interface Program {
  readonly client: EtcdClient;
  readonly keys: EtcdKeyWork;
  readonly watches: EtcdWatchWork;
  readonly lock: EtcdLockWork;
}

/** The etcd workload of a world. */
export class EtcdWork {
  readonly #world: World;
  readonly #programs: Program[] = [];
  #isResting = false;

  constructor(world: World) {
    this.#world = world;
  }

  start(): void {
    const world = this.#world;
    if (!world.swarm.faults.has(etcdClass)) return;
    const headers = new HeaderChecker();
    for (let i = 0; i < clientCount; i++) {
      const { host } = world.clients[i % world.clients.length] as World['clients'][number];
      const client = new EtcdClient(world, `e${i + 1}`, host, headers);
      const program = {
        client,
        keys: new EtcdKeyWork(client),
        watches: new EtcdWatchWork(client),
        lock: new EtcdLockWork(client),
      };
      this.#programs.push(program);
      this.#stepLater(program);
    }
  }

  /** The faults end. The clients only complete what is open. */
  stop(): void {
    this.#isResting = true;
  }

  /** What a client still waits for, one line; null: nothing. */
  owed(): string | null {
    for (const { client, watches } of this.#programs) {
      const owed = client.open > 0 ? `${client.open} calls have no answer` : watches.owed;
      if (owed !== null) return `${client.process.name}: ${owed}`;
    }
    return null;
  }

  /** Ends all clients. */
  finish(): void {
    for (const { client } of this.#programs) client.die();
  }

  /** How long any of the clients still considers a lease valid, milliseconds. */
  believedMillis(lease: number): number {
    return Math.max(0, ...this.#programs.map(({ lock }) => lock.believedMillis(lease)));
  }

  #stepLater(program: Program): void {
    const { process, rng } = program.client;
    process.after(rng.below(2 * this.#world.swarm.workload.pauseMillis) + 1, () => {
      if (this.#isResting) {
        program.lock.rest();
        if (program.watches.owed !== null) program.watches.requestProgress();
      } else this.#step(program);
      this.#stepLater(program);
    });
  }

  #step({ client, keys, watches, lock }: Program): void {
    const { process, rng } = client;
    for (let burst = rng.below(8) === 0 ? 5 : 1; burst > 0 && client.open < openMax; burst--) {
      keys.ask(lock.leases);
    }
    watches.ask();
    lock.ask();
    if (rng.below(pausesEvery) > 0) return;
    this.#world.trace.event(`${process.name} is paused`);
    process.pause(rng.below(pauseMillisMax));
  }
}
