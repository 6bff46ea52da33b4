/**
 * Servers of another cluster that clients can reach: one at an address in every client's list, and
 * sometimes one at the address of a server that is down. They execute all requests. So anything
 * that a client writes or reads there is detected, because the model does not contain it.
 *
 * They start when every client has a cluster, because a client joins the first one that it reaches.
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import { ForeignCluster } from '../env/foreign-cluster.ts';
import { addressOf } from '../env/sim-host.ts';
import { unknownPeersClass } from '../swarm.ts';
import type { World } from '../world.ts';

/** Their host: after those of the largest cluster, before those of clients. */
const ownHost = 57;

/** Longest pause between two searches for a server that is down, milliseconds. */
const pauseMillisMax = 2000;

/** Runs servers of another cluster. */
export class UnknownPeers {
  readonly #world: World;
  readonly #rng: Rng;
  #foreign: ForeignCluster | null = null;
  #isClosed = false;

  constructor(world: World) {
    this.#world = world;
    this.#rng = world.random.unknownPeers;
  }

  /** An address of another cluster, for the clients of worlds that have one. */
  static addresses(world: World): readonly string[] {
    return world.swarm.faults.has(unknownPeersClass) ? [addressOf(ownHost)] : [];
  }

  start(): void {
    if (this.#world.swarm.faults.has(unknownPeersClass)) this.#later(() => this.#begin());
  }

  stop(): void {
    this.#isClosed = true;
    if ((this.#foreign?.clients ?? 0) > 0) this.#world.marks.hit('another cluster rejected');
  }

  #begin(): void {
    const isReady = this.#world.clients.every(({ clusterId }) => clusterId !== null);
    if (!isReady) return this.#later(() => this.#begin());
    const foreign = new ForeignCluster(this.#world, 'unknownPeer', 'f'.repeat(64));
    this.#foreign = foreign;
    foreign.listen(addressOf(ownHost), ownHost);
    this.#later(() => this.#look(foreign));
  }

  #look(foreign: ForeignCluster): void {
    const { hosts, network, trace } = this.#world;
    const host = hosts[this.#rng.below(hosts.length)];
    if (host !== undefined && !host.isUp && !network.isHeard(host.address)) {
      trace.event(`a server of another cluster at the address of ${host.name}`);
      foreign.listen(host.address, host.number);
    }
    this.#later(() => this.#look(foreign));
  }

  #later(then: () => void): void {
    const { scheduler } = this.#world;
    scheduler.at(scheduler.nowMillis + 1 + this.#rng.below(pauseMillisMax), null, () => {
      if (!this.#isClosed) then();
    });
  }
}
