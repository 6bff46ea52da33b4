/**
 * The workload of ZooKeeper's clients in a world. They run on the machines of the native clients,
 * so the faults of the network hit them too. They reach the real front end (sim-fronts.ts).
 *
 * It has its own random stream. A world without this kind is unaffected.
 */

import { zooKeeperClass } from '../swarm.ts';
import type { World } from '../world.ts';
import { ZooKeeperClient } from './zookeeper-client.ts';

const clientCount = 3;

/** The ZooKeeper workload of a world. */
export class ZooKeeperWork {
  /** The faults have ended. Each client shows that it is served, and lets its session expire. */
  isResting = false;
  readonly #world: World;
  readonly #clients: ZooKeeperClient[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  /** Whether all clocks run at about the same rate. */
  get trustsClocks(): boolean {
    return !this.#world.swarm.faults.has('drift');
  }

  start(): void {
    const world = this.#world;
    if (!world.swarm.faults.has(zooKeeperClass)) return;
    for (let i = 0; i < clientCount; i++) {
      const { host } = world.clients[i % world.clients.length] as World['clients'][number];
      this.#clients.push(new ZooKeeperClient(world, `z${i + 1}`, host));
    }
  }

  stop(): void {
    this.isResting = true;
  }

  /** What a client still waits for, one line; null: nothing. */
  owed(): string | null {
    return this.#clients.find(({ owed }) => owed !== null)?.owed ?? null;
  }

  /** Ends all clients. */
  finish(): void {
    for (const client of this.#clients) client.die();
    const { checkers, marks } = this.#world;
    if (checkers.model.znodes.lateWrites > 0) marks.hit('zookeeper write of an old connection');
  }
}
