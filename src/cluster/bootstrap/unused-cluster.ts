/**
 * Looks for other clusters while this server is alone in an unused cluster, and gives its cluster
 * up when rules/giving-up.ts says so. With PEERS the server looks only at those addresses.
 * Otherwise it looks at the clusters of the same name that mDNS has shown, or that have dialled it.
 *
 * Invariant: the server learns that it may delete its log only after the command `giveUp` is
 * applied. The log decides whether the command succeeds, so an outdated view here cannot lose a
 * write.
 */

import { describeCluster } from '../../proto/client/cluster-advice.js';
import { peerProtocol } from '../../replica/links/peers.js';
import { encodeCommand } from '../../state/commands/command-codec.js';
import type { ProbedServer, Search } from '../discovery/address-prober.js';
import type { Seeds } from '../discovery/seeds.js';
import type { OtherClusters } from '../gossip/other-clusters.js';
import type { JoinDeps } from '../join/join-deps.js';
import type { Member } from '../wiring/member.js';
import { givesUpFor } from './rules/giving-up.js';

/** The start options that decide whether a server may give up its unused cluster. */
export interface UnusedClusterOptions {
  /** Whether the server may give up an unused cluster at all. @default false */
  readonly mayGiveUp?: boolean;
  /**
   * Whether mDNS is on. Without mDNS and without PEERS, the server looks for no other cluster.
   * @default false
   */
  readonly usesMdns?: boolean;
}

export interface UnusedClusterDeps extends Omit<JoinDeps, 'send' | 'requests' | 'fatal'> {
  readonly seeds: Seeds;
  readonly others: Pick<OtherClusters, 'addresses'>;
  readonly member: () => Member;
  /**
   * Called when the cluster is given up: the server must start over with an empty data directory.
   * @param addresses where the server has found other clusters
   */
  readonly gaveUp: (addresses: readonly string[]) => void;
}

/** A server of another cluster. */
interface FoundServer extends ProbedServer {
  readonly clusterId: string;
}

/** The search of the only member of an unused cluster for another cluster to join instead. The
 * search ends as soon as the member's own cluster is used. */
export class UnusedCluster implements Search {
  readonly #options: UnusedClusterOptions;
  readonly #deps: UnusedClusterDeps;
  /** Since when each other cluster has answered, monotonic milliseconds. */
  #foundAtMillis = new Map<string, number>();
  /** The ids of clusters that this server found before it created its own. Giving up for them is
   * pointless, because the server would decline to join them again. */
  #declined: readonly string[] = [];
  #isProposing = false;

  constructor(options: UnusedClusterOptions, deps: UnusedClusterDeps) {
    this.#options = options;
    this.#deps = deps;
  }

  /** Whether this server may still give up its cluster. Its handshakes say so. */
  get mayGiveUp(): boolean {
    const { mayGiveUp = false, usesMdns = false } = this.#options;
    return mayGiveUp && (usesMdns || this.#deps.seeds.areGiven) && !this.#isUsed;
  }

  /**
   * Whether this server will give up its cluster unless the cluster is used first, or has not
   * dialled its PEERS yet. While true, the server admits no other server, because the two would
   * remain as a second cluster.
   */
  get isAboutToGiveUp(): boolean {
    if (!this.mayGiveUp) return false;
    const { seeds, prober } = this.#deps;
    if (seeds.addresses.some((address) => prober.resultAt(address) === undefined)) return true;
    return this.#choose(this.#found(), () => Number.POSITIVE_INFINITY) !== undefined;
  }

  /** Whether the cluster has been used. A member that joined counts as proof, because its state
   * machine looks unused until it has applied the log. */
  get #isUsed(): boolean {
    const { identity, machine } = this.#deps.member();
    return identity.joinIndex > 0 || machine.stage === 'used';
  }

  /**
   * Starts the search, once this server is a member. The search runs whatever the options say,
   * because the cluster may have been given up before the last restart.
   * @param declined ids of clusters not to give up for
   */
  start(declined: readonly string[] = []): void {
    this.#declined = declined;
    this.#deps.prober.add(this);
  }

  addresses(): readonly string[] {
    const { seeds, others } = this.#deps;
    if (!this.mayGiveUp) return [];
    if (seeds.areGiven) return seeds.addresses;
    return others.addresses((clusterId, servers) => {
      // A cluster that has a server with this server's name is probably a neighbour's. After giving
      // up, this server would not join it, and would only create a cluster again.
      const isNameTaken = servers.some(({ name }) => name === this.#deps.peers.self.name);
      return !isNameTaken && !this.#declined.includes(clusterId);
    });
  }

  poll(): void {
    const { prober, peers, seeds, member, gaveUp } = this.#deps;
    if (this.#isUsed) {
      prober.remove(this);
      peers.clusterUsed();
    } else if (member().machine.stage === 'givenUp') {
      prober.remove(this);
      gaveUp(this.#found().map(({ address }) => address));
    } else if (this.mayGiveUp) {
      seeds.refresh();
      const other = this.#clusterToJoin();
      if (other !== undefined && !this.#isProposing) this.#giveUp(other);
    }
  }

  /** The servers that answered their last dial from other clusters that this server could join. */
  #found(): readonly FoundServer[] {
    const { prober, peers } = this.#deps;
    return prober.serversAt(this.addresses(), 'rejected').flatMap((server) => {
      const { clusterId, clusterName, protocol } = server.handshake;
      const isNameRight = peers.self.takesClusterName || clusterName === peers.self.clusterName;
      const isOther = clusterId !== null && clusterId !== peers.self.clusterId;
      return isOther && isNameRight && protocol === peerProtocol ? { ...server, clusterId } : [];
    });
  }

  /** A server of the cluster for which this server gives up its own now; undefined: there is
   * none. */
  #clusterToJoin(): FoundServer | undefined {
    const now = this.#deps.clock.monotonicMillis();
    const found = this.#found();
    const before = this.#foundAtMillis;
    this.#foundAtMillis = new Map(found.map(({ clusterId: id }) => [id, before.get(id) ?? now]));
    return this.#choose(found, (clusterId) => now - (before.get(clusterId) ?? now));
  }

  /**
   * The first found server whose cluster is a reason to give up.
   * @param millisOf for how long a cluster has answered, milliseconds
   */
  #choose(
    found: readonly FoundServer[],
    millisOf: (clusterId: string) => number,
  ): FoundServer | undefined {
    const { peers, transport, seeds } = this.#deps;
    const self = { name: peers.self.name, peerId: transport.self };
    return found.find(({ clusterId, handshake }) => {
      const servers = found
        .filter((server) => server.clusterId === clusterId)
        .map((server) => ({ name: server.handshake.name, peerId: server.peer }));
      const foundForMillis = millisOf(clusterId);
      const other = { servers, foundForMillis, mayGiveUp: handshake.mayGiveUp === true };
      return givesUpFor(other, self, seeds.areGiven);
    });
  }

  #giveUp({ clusterId, address, handshake }: FoundServer): void {
    const { member, log } = this.#deps;
    this.#isProposing = true;
    // A failure needs no retry here, because a later round of the search decides again.
    member().requests.executeHere(encodeCommand({ op: 'giveUp' }), (outcome) => {
      this.#isProposing = false;
      if (!outcome.ok || outcome.value.kind !== 'givenUp') return;
      const cluster = describeCluster({ clusterId, address, server: handshake.name });
      log.info({ cluster }, 'found another cluster; giving up the unused one');
    });
  }
}
