/**
 * Knows the other clusters that have the name of this server's cluster, for operators. They show in
 * rejected handshakes, and in gossip records. To get a handshake, servers that mDNS announces and
 * that are no members are dialled. Clusters with the same name never merge, but an unused cluster
 * is given up (bootstrap/unused-cluster.ts).
 *
 * Invariant: a cluster is listed only after one of its servers has proved its key, and only while
 * such a server is announced or answers. At most `clustersMax` are listed: the clusters met first.
 */

import type { BaseDeps } from '../../base/base-deps.ts';
import { KeyedTokenBucket } from '../../base/token-bucket.ts';
import type { Handshake, PeerId } from '../../transport/transport.ts';
import { secondClusterWarning } from '../../wire/status/cluster-advice.ts';
import type { ClusterStatus } from '../../wire/status/status.ts';

/** The maximum number of other clusters, and of servers counted in each. */
const clustersMax = 8;
const serversMax = 64;

/** A cluster without a sign of life is dialled at this interval, milliseconds. The interval is
 * longer than that of mDNS, whose announcements make the dial unnecessary. */
const redialMillis = 12_000;

/** A cluster is forgotten after this time without a sign of life, milliseconds. The time allows for
 * two dials. */
const forgetMillis = 30_000;

/** How long the warning about a second cluster is delayed if one of the two clusters is unused and
 * may still be given up, milliseconds. */
const givingUpMillis = 10_000;

/** How many times a server that mDNS announces is dialled. The number is small, because a server
 * with another secret logs each attempt. */
const dialsMax = 3;

/** `announcedMax` and `dialRate` limit what a flood of false mDNS announcements costs: the servers
 * that are remembered, and the dials. */
const announcedMax = 1024;
const dialRate = { burst: 16, perSecond: 2 };

/** What a server reports about itself, in a handshake or a record. */
type MetServer = Pick<Handshake, 'clusterName' | 'clusterId' | 'name' | 'addresses' | 'mayGiveUp'>;

export interface OtherClustersDeps extends BaseDeps {
  readonly self: () => Pick<Handshake, 'clusterName' | 'clusterId' | 'mayGiveUp'>;
}

interface Met {
  readonly servers: Map<PeerId, MetServer>;
  last: MetServer;
  atMillis: number;
  dialledAtMillis: number;
  /** When to log the warning about this cluster, monotonic milliseconds; infinite once it is
   * logged. */
  warnAtMillis: number;
}

export class OtherClusters {
  readonly #deps: OtherClustersDeps;
  readonly #met = new Map<string, Met>();
  /** How many times each server that mDNS announced has been dialled. */
  readonly #dials = new Map<PeerId, number>();
  readonly #due: string[] = [];
  readonly #budget = new KeyedTokenBucket(() => this.#deps.clock.monotonicMillis());

  constructor(deps: OtherClustersDeps) {
    this.#deps = deps;
  }

  /**
   * Notes a server that has proved its key.
   * @returns whether the server is in another cluster with the same name
   */
  met(peer: PeerId, server: MetServer): boolean {
    const { clock, log, self } = this.#deps;
    const { clusterId, name, addresses } = server;
    const own = self();
    if (server.clusterName !== own.clusterName || own.clusterId === null) return false;
    if (clusterId === null || clusterId === own.clusterId) return false;
    const now = clock.monotonicMillis();
    const warnAtMillis = own.mayGiveUp || server.mayGiveUp ? now + givingUpMillis : now;
    const seen = { last: server, atMillis: now };
    const met = this.#met.get(clusterId) ?? {
      ...{ ...seen, warnAtMillis, dialledAtMillis: 0 },
      servers: new Map<PeerId, MetServer>(),
    };
    if (this.#met.size < clustersMax) this.#met.set(clusterId, met);
    Object.assign(met, seen);
    if (met.servers.size < serversMax) met.servers.set(peer, server);
    if (this.#met.has(clusterId) && now >= met.warnAtMillis) {
      met.warnAtMillis = Number.POSITIVE_INFINITY;
      const finding = secondClusterWarning({ clusterId, server: name, addresses });
      log.warn({ finding }, 'another cluster has this name');
    }
    return true;
  }

  /**
   * Removes a server from the other clusters after this server has accepted its handshake. A server
   * that has left another cluster has a new key, and perhaps a new name, so it is recognised by its
   * address.
   */
  accepted({ addresses: [address] }: MetServer): void {
    if (address === undefined) return;
    for (const [clusterId, met] of this.#met) {
      for (const [peer, { addresses }] of met.servers) {
        if (addresses[0] === address) met.servers.delete(peer);
      }
      const last = [...met.servers.values()].at(-1);
      if (last === undefined) this.#met.delete(clusterId);
      else if (met.last.addresses[0] === address) met.last = last;
    }
  }

  /** One address for each known server of the clusters that `isWanted` selects. */
  addresses(isWanted: (clusterId: string, servers: readonly MetServer[]) => boolean): string[] {
    return [...this.#met].flatMap(([clusterId, met]) => {
      const servers = [...met.servers.values()];
      if (!isWanted(clusterId, servers)) return [];
      return servers.flatMap(({ addresses }) => addresses.slice(0, 1));
    });
  }

  /** Handles the mDNS announcement of a server that is no member and has no link. An unknown server
   * is queued for a dial, to learn its cluster. */
  announced(peer: PeerId, [address]: readonly string[]): void {
    const known = this.#server(peer);
    if (known !== undefined) return void this.met(peer, known);
    const dials = this.#dials.get(peer) ?? 0;
    if (address === undefined || dials >= dialsMax) return;
    if (this.#budget.take('dials', dialRate) > 0) return;
    if (this.#dials.size >= announcedMax) this.#dials.clear();
    this.#dials.set(peer, dials + 1);
    this.#due.push(address);
  }

  /** Whether a server is known to be in another cluster. */
  has(peer: PeerId): boolean {
    return this.#server(peer) !== undefined;
  }

  /** Whether a server of this name is known to be in another cluster. */
  hasServerNamed(name: string): boolean {
    return this.#met
      .values()
      .some(({ servers }) => servers.values().some((one) => one.name === name));
  }

  #server(peer: PeerId): MetServer | undefined {
    return [...this.#met.values()].find(({ servers }) => servers.has(peer))?.servers.get(peer);
  }

  /** The addresses to exchange handshakes with now. Called several times a second. */
  takeDials(): readonly string[] {
    for (const [clusterId, met] of this.#met) {
      const now = this.#deps.clock.monotonicMillis();
      if (now - met.atMillis >= forgetMillis) {
        this.#met.delete(clusterId);
        for (const peer of met.servers.keys()) this.#dials.delete(peer);
      } else if (now - Math.max(met.atMillis, met.dialledAtMillis) >= redialMillis) {
        met.dialledAtMillis = now;
        for (const { addresses } of met.servers.values()) this.#due.push(...addresses.slice(0, 1));
      }
    }
    return this.#due.splice(0);
  }

  /** All clusters, in the order in which they were met, each with the server that was met last. */
  list(): ClusterStatus['otherClusters'] {
    const now = this.#deps.clock.monotonicMillis();
    return [...this.#met].map(([clusterId, { servers, last, atMillis }]) => ({
      cluster: last.clusterName,
      clusterId,
      servers: servers.size,
      server: last.name,
      addresses: last.addresses,
      seenMillis: Math.round(now - atMillis),
    }));
  }
}
