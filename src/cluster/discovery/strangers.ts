/**
 * What a member does with greetings and knocks: it reports other clusters of its name, and
 * remembers the servers that wait to be let in. Anyone can send both, so both have limits.
 */

import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { canConnect, type Keys, type Neighbour } from '../../transport/messages/greeting.ts';

/** The most clusters of the same name that are reported. */
const reportedMax = 8;

/** The most waiting servers that are remembered, and for how long after their last sign,
 * milliseconds. mDNS asks again every ten seconds. */
const waitingMax = 16;
const waitingMillis = 25_000;

/** The servers with another secret that a member has heard of. */
export class Strangers {
  readonly #deps: { readonly clock: Pick<Clock, 'monotonicMillis'>; readonly log: Log };
  /** The first key of each other cluster that was reported. */
  readonly #reported = new Set<string>();
  /** The servers that wait for this cluster's secret, by address, the longest silent first. */
  readonly #waiting = new Map<string, { readonly name: string; readonly atMillis: number }>();

  constructor(deps: { readonly clock: Pick<Clock, 'monotonicMillis'>; readonly log: Log }) {
    this.#deps = deps;
  }

  /** @param own the secret of this member */
  heard({ address, greeting }: Neighbour, own: Keys): void {
    this.#waiting.delete(address);
    // Clusters that can connect find each other by gossip (other-clusters.ts).
    if (canConnect(own, greeting)) return;
    if (greeting.state === 'waiting') {
      const atMillis = this.#deps.clock.monotonicMillis();
      this.#waiting.set(address, { name: greeting.name, atMillis });
      const [oldest = address] = this.#waiting.keys();
      if (this.#waiting.size > waitingMax) this.#waiting.delete(oldest);
    }
    const [key = 'open'] = greeting.keys;
    if (own.isOpen || greeting.state !== 'member') return;
    if (this.#reported.has(key) || this.#reported.size >= reportedMax) return;
    this.#reported.add(key);
    const todo =
      'if you meant one cluster, keep the one with the data; give each server of the other an ' +
      'empty data directory, an unused --id, and --peers (make: SERVER_ID, PEERS)';
    const event = 'a cluster with another secret has the name of this one; they stay apart';
    this.#deps.log.warn({ address, todo }, event);
  }

  /** The servers that have lately said that they lack this cluster's secret, by address. */
  get waiting(): readonly { readonly name: string; readonly address: string }[] {
    const sinceMillis = this.#deps.clock.monotonicMillis() - waitingMillis;
    return [...this.#waiting]
      .flatMap(([address, { name, atMillis }]) => (atMillis > sinceMillis ? { name, address } : []))
      .sort((one, other) => one.address.localeCompare(other.address));
  }
}
