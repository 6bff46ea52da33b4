/**
 * Looks for other clusters while this server is alone in an unused cluster, and gives its cluster
 * up when rules/giving-up.ts says so. It looks at the clusters of the same name that mDNS has
 * shown, or that have dialled it. A server with PEERS has decided at its start (unused-log.ts).
 *
 * Invariant: the server learns that it may delete its log only after the command `giveUp` is
 * applied. The log decides whether the command succeeds, so an outdated view here cannot lose a
 * write.
 */

import { whyIncompatible } from '../../replica/links/peers.ts';
import type { ReplicaView } from '../../replica/replica-ports.ts';
import { describeCluster } from '../../wire/status/cluster-advice.ts';
import type { ProbedServer, Search } from '../discovery/address-prober.ts';
import type { Seeds } from '../discovery/seeds.ts';
import type { OtherClusters } from '../gossip/other-clusters.ts';
import type { JoinDeps } from '../join/join-deps.ts';
import { givesUpFor } from './rules/giving-up.ts';
import type { Intent } from './rules/intent.ts';

type UnusedClusterOptions = Pick<Intent, 'mayGiveUp' | 'usesMdns'>;

export interface UnusedClusterDeps extends Omit<JoinDeps, 'send' | 'requests' | 'fatal'> {
  readonly seeds: Pick<Seeds, 'areGiven'>;
  readonly others: Pick<OtherClusters, 'addresses'>;
  readonly replica: () => ReplicaView;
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
    return this.#options.mayGiveUp && !this.#deps.seeds.areGiven && !this.#isUsed;
  }

  /** Whether the cluster has been used. A member that joined counts as proof, because its state
   * machine looks unused until it has applied the log. */
  get #isUsed(): boolean {
    const { identity, machine } = this.#deps.replica();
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
    if (!this.mayGiveUp || !this.#options.usesMdns) return [];
    return this.#deps.others.addresses((clusterId, servers) => {
      // A cluster that has a server with this server's name is probably a neighbour's. After giving
      // up, this server would not join it, and would only create a cluster again.
      const isNameTaken = servers.some(({ name }) => name === this.#deps.peers.self.name);
      return !isNameTaken && !this.#declined.includes(clusterId);
    });
  }

  poll(): void {
    const { prober, peers, transport, replica, gaveUp } = this.#deps;
    if (this.#isUsed) {
      prober.remove(this);
      peers.clusterUsed();
    } else if (replica().machine.stage === 'givenUp') {
      prober.remove(this);
      gaveUp(this.#found().map(({ address }) => address));
    } else if (!this.#isProposing) {
      const self = { name: peers.self.name, peerId: transport.self };
      const other = this.#found().find(({ peer, handshake: { name, mayGiveUp = false } }) => {
        return givesUpFor({ name, peerId: peer, mayGiveUp }, self);
      });
      if (other !== undefined) this.#giveUp(other);
    }
  }

  /** The servers that answered their last dial from other clusters that this server could join. */
  #found(): readonly FoundServer[] {
    const { prober, peers } = this.#deps;
    return prober.serversAt(this.addresses(), 'rejected').flatMap((server) => {
      const { clusterId, clusterName } = server.handshake;
      const isNameRight = clusterName === peers.self.clusterName;
      const isOther = clusterId !== null && clusterId !== peers.self.clusterId;
      const isCompatible = whyIncompatible(peers.self, server.handshake) === null;
      return isOther && isNameRight && isCompatible ? { ...server, clusterId } : [];
    });
  }

  #giveUp({ clusterId, address, handshake }: FoundServer): void {
    const { replica, log } = this.#deps;
    this.#isProposing = true;
    // A failure needs no retry here, because a later round of the search decides again.
    const { requests, machine } = replica();
    requests.executeHere(machine.formats.encode({ op: 'giveUp' }), (outcome) => {
      this.#isProposing = false;
      if (!outcome.ok || outcome.value.kind !== 'givenUp') return;
      const cluster = describeCluster({ clusterId, address, server: handshake.name });
      log.info({ cluster }, 'found another cluster; giving up the unused one');
    });
  }
}
