/**
 * The workload of etcd's clients in a world. They run on the machines of the native clients, so the
 * faults of the network hit them too, and they are paused at random. They reach the real front end
 * through the real gRPC and HTTP/2 (sim-fronts.ts).
 *
 * It has its own random stream. A world without this kind is unaffected.
 */

import { HeaderChecker } from '../checkers/etcd-checker.ts';
import { guest } from '../env/sim-client-stream.ts';
import { etcdClass, usersClass } from '../swarm.ts';
import type { World } from '../world.ts';
import { EtcdClient } from './etcd-client.ts';
import { EtcdKeyWork } from './etcd-key-work.ts';
import { EtcdLockWork } from './etcd-lock-work.ts';
import { EtcdUserWork } from './etcd-user-work.ts';
import { EtcdWatchWork } from './etcd-watch-work.ts';
import { GuestWork } from './guest-work.ts';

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
  readonly #clients: EtcdClient[] = [];
  readonly #programs: Program[] = [];
  readonly #headers = new HeaderChecker();
  #guestWork: GuestWork | null = null;
  #isResting = false;

  constructor(world: World) {
    this.#world = world;
  }

  start(): void {
    const { faults } = this.#world.swarm;
    if (!faults.has(etcdClass)) return;
    for (let i = 0; i < clientCount; i++) {
      const client = this.#newClient(`e${i + 1}`);
      const program = {
        client,
        keys: new EtcdKeyWork(client),
        watches: new EtcdWatchWork(client),
        lock: new EtcdLockWork(client),
      };
      this.#programs.push(program);
      this.#repeat(client, () => (this.#isResting ? this.#rest(program) : this.#step(program)));
    }
    if (!faults.has(usersClass)) return;
    const [operator, client] = [this.#newClient('operator'), this.#newClient(guest)];
    const users = new EtcdUserWork(operator, client);
    this.#repeat(operator, () => this.#isFree(operator) && users.operate());
    this.#repeat(client, () => this.#isFree(client) && users.visit());
    const guestWork = new GuestWork(this.#world, client.host);
    this.#guestWork = guestWork;
    this.#repeat(client, () => this.#isResting || guestWork.step());
  }

  /** The faults end. The clients only complete what is open. */
  stop(): void {
    this.#isResting = true;
  }

  /** What a client still waits for, one line; null: nothing. */
  owed(): string | null {
    for (const { process, open } of this.#clients) {
      if (open > 0) return `${process.name} waits for ${open} answers`;
    }
    for (const { client, watches } of this.#programs) {
      const { owed } = watches;
      if (owed !== null) return `${client.process.name}: ${owed}`;
    }
    return null;
  }

  /** Ends all clients. */
  finish(): void {
    for (const client of this.#clients) client.die();
    this.#guestWork?.die();
  }

  /** How long any of the clients still considers a lease valid, milliseconds. */
  believedMillis(lease: number): number {
    return Math.max(0, ...this.#programs.map(({ lock }) => lock.believedMillis(lease)));
  }

  #newClient(name: string): EtcdClient {
    const { clients } = this.#world;
    const { host } = clients[this.#clients.length % clients.length] as World['clients'][number];
    const client = new EtcdClient(this.#world, name, host, this.#headers);
    this.#clients.push(client);
    return client;
  }

  /** Calls `step` at the pace of the world's clients. */
  #repeat(client: EtcdClient, step: () => unknown): void {
    client.process.after(client.rng.below(2 * this.#world.swarm.workload.pauseMillis) + 1, () => {
      step();
      this.#repeat(client, step);
    });
  }

  /** Whether a client may begin another call. */
  #isFree({ open }: EtcdClient): boolean {
    return !this.#isResting && open < openMax;
  }

  #rest({ watches, lock }: Program): void {
    lock.rest();
    if (watches.owed !== null) watches.requestProgress();
  }

  #step({ client, keys, watches, lock }: Program): void {
    const { process, rng } = client;
    for (let burst = rng.below(8) === 0 ? 5 : 1; burst > 0 && this.#isFree(client); burst--) {
      keys.ask(lock.leases);
    }
    watches.ask();
    lock.ask();
    if (rng.below(pausesEvery) > 0) return;
    this.#world.trace.event(`${process.name} is paused`);
    process.pause(rng.below(pauseMillisMax));
  }
}
