/**
 * What a member does with greetings and knocks: it reports other clusters of its name, notices when
 * such a cluster misses a member at this server's address, and remembers the servers that wait to
 * be let in. Anyone can send both, so both have limits.
 */

import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { canConnect, type Keys, type Neighbour } from '../../transport/messages/greeting.ts';
import { secondClusterWarning } from '../../wire/status/cluster-advice.ts';
import type { OtherCluster } from '../../wire/status/status.ts';

/** The most clusters of the same name that are reported. */
const reportedMax = 8;

/** The most servers that are remembered, and for how long after their last sign, milliseconds. mDNS
 * asks again every ten seconds. */
const heardMax = 16;
const heardMillis = 25_000;

export interface StrangersDeps {
  readonly clock: Pick<Clock, 'monotonicMillis'>;
  readonly log: Log;
  /** Whether a server of this name has proved that it is in another cluster of the same name. */
  readonly isInOtherCluster: (name: string) => boolean;
}

/** The servers outside of its cluster that a member has heard of. */
export class Strangers {
  readonly #deps: StrangersDeps;
  /** The first key of each other cluster that was reported. */
  readonly #reported = new Set<string>();
  /** The servers that wait or are members, by address, the longest silent first. */
  readonly #heard = new Map<string, Neighbour & { readonly atMillis: number }>();
  /** When a member of another cluster has last knocked, monotonic milliseconds. */
  #missedAtMillis = Number.NEGATIVE_INFINITY;

  constructor(deps: StrangersDeps) {
    this.#deps = deps;
  }

  /** @param own the secret of this member */
  heard(neighbour: Neighbour, own: Keys): void {
    const { address, greeting, hasKnocked = false } = neighbour;
    this.#heard.delete(address);
    // A member of this cluster knocks too, if its dial has failed in an unusual way.
    const isOutsider = !canConnect(own, greeting) || this.#deps.isInOtherCluster(greeting.name);
    if (hasKnocked && greeting.state === 'member' && isOutsider) {
      this.#missedAtMillis = this.#deps.clock.monotonicMillis();
    }
    // Clusters that can connect find each other by gossip (other-clusters.ts).
    if (canConnect(own, greeting)) return;
    const isRival = greeting.state === 'member' && (hasKnocked || !own.isOpen);
    if (!isRival && greeting.state !== 'waiting') return;
    this.#heard.set(address, { ...neighbour, atMillis: this.#deps.clock.monotonicMillis() });
    const [oldest = address] = this.#heard.keys();
    if (this.#heard.size > heardMax) this.#heard.delete(oldest);
    const key = keyOf(neighbour);
    if (!isRival || this.#reported.has(key) || this.#reported.size >= reportedMax) return;
    this.#reported.add(key);
    const todo = secondClusterWarning({
      clusterId: '',
      server: greeting.name,
      addresses: [address],
    });
    const event = 'a cluster with another secret has the name of this one; they stay apart';
    this.#deps.log.warn({ address, todo }, event);
  }

  /** Whether another cluster of the same name has lately looked for a member at this server. The
   * two are then no neighbours: clients that know the address may use either. */
  get isMissed(): boolean {
    return this.#deps.clock.monotonicMillis() - this.#missedAtMillis < heardMillis;
  }

  /** The servers that have lately said that they lack this cluster's secret, by address. */
  get waiting(): readonly { readonly name: string; readonly address: string }[] {
    return this.#lately('waiting')
      .map(({ address, greeting }) => ({ name: greeting.name, address }))
      .sort((one, other) => one.address.localeCompare(other.address));
  }

  /** The clusters named `cluster` that were heard lately. A greeting does not tell their ids. */
  clusters(cluster: string): readonly OtherCluster[] {
    return [...Map.groupBy(this.#lately('member'), keyOf).values()].flatMap((servers) =>
      servers.slice(-1).map(({ address, greeting, seenMillis }) => {
        const last = { server: greeting.name, addresses: [address], seenMillis };
        return { cluster, clusterId: '', servers: servers.length, ...last };
      }),
    );
  }

  #lately(state: Neighbour['greeting']['state']) {
    const nowMillis = this.#deps.clock.monotonicMillis();
    return [...this.#heard.values()]
      .map((one) => ({ ...one, seenMillis: Math.round(nowMillis - one.atMillis) }))
      .filter(({ greeting, seenMillis }) => greeting.state === state && seenMillis < heardMillis);
  }
}

function keyOf({ greeting }: Neighbour): string {
  return greeting.keys[0] ?? 'open';
}
