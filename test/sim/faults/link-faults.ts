/**
 * Faults of single links while all others work. One link is blocked for a time, in one or both
 * directions, so that two servers, or a client and a server, cannot reach each other. In some
 * worlds each link also has its own latency.
 *
 * It has its own random stream. A world without these kinds is unaffected.
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import type { World } from '../world.ts';
import { blockWays } from './network-faults.ts';

/** Longest pause between two blocks, and longest block, milliseconds. No connection survives
 * that. */
const pauseMillisMax = 4000;
const clogMillisMax = 6000;

/** Maximum additional latency of a link, milliseconds. */
const detoursMillis = [10, 40, 80] as const;

/** Injects faults of single links. */
export class LinkFaults {
  readonly #world: World;
  readonly #rng: Rng;
  #isClosed = false;

  constructor(world: World) {
    this.#world = world;
    this.#rng = world.random.links;
  }

  start(): void {
    const { swarm, network } = this.#world;
    if (swarm.faults.has('distance')) {
      network.interval(detoursMillis[this.#rng.below(detoursMillis.length)] as number, this.#rng);
    }
    if (swarm.faults.has('clog')) this.#clogLater();
  }

  /** Ends new blocks and additional latencies. Other code removes all existing blocks. */
  stop(): void {
    const { swarm, network, checkers, marks } = this.#world;
    this.#isClosed = true;
    if (!swarm.faults.has('distance')) return;
    if (checkers.log.elections > 0) marks.hit('leader elected over uneven links');
    network.interval(0, this.#rng);
  }

  #clogLater(): void {
    const { scheduler } = this.#world;
    scheduler.at(scheduler.nowMillis + 1 + this.#rng.below(pauseMillisMax), null, () => {
      if (this.#isClosed) return;
      this.#clog();
      this.#clogLater();
    });
  }

  #clog(): void {
    const { network, hosts, clients, scheduler, marks, trace } = this.#world;
    const rng = this.#rng;
    const server = hosts[rng.below(hosts.length)]?.number ?? 0;
    const others = [...hosts.map(({ number }) => number), ...clients.map(({ host }) => host)];
    const other = others[rng.below(others.length)] ?? 0;
    const [from, to] = rng.below(2) === 0 ? [server, other] : [other, server];
    const isOneWay = rng.below(2) === 0;
    const millis = rng.between(50, clogMillisMax);
    if (from === to) return;
    trace.event(`network: ${from} ${isOneWay ? '→' : '↔'} ${to} clogs for ${millis} ms`);
    if (network.isConnected(from, to)) marks.hit('single link clogged');
    const there = [from, to] as const;
    const mend = blockWays(network, isOneWay ? [there] : [there, [to, from]]);
    scheduler.at(scheduler.nowMillis + millis, null, () => {
      if (!this.#isClosed) mend();
    });
  }
}
