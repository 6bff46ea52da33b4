/**
 * Brings a server with an empty data directory into a cluster. The way depends on its command:
 *
 *   PEERS            it asks these servers to admit it (ClusterJoin). If none of them is in a
 *                    cluster, it looks for one that lists them as members (ClusterDiscovery), or
 *                    creates one with them if all have the same PEERS (BootstrapRunner)
 *   EXPECT           it asks those that mDNS finds; if no cluster exists, it creates one with them
 *                    (BootstrapRunner). With PEERS it does both with these servers only
 *   neither          it joins the cluster on its network, or creates one (ClusterDiscovery)
 *   PEERS, --leader  as with PEERS, but if none of them is in a cluster after 3 s, it creates one
 *
 * A restored server first decides whether it starts its own cluster (RestoredStartRunner).
 *
 * The first way that succeeds writes the membership to disk, and ends the formation.
 *
 * Invariants: the membership is on disk, log first and identity last, before anything else uses it.
 * A server does not ask to join while its signature may be on its way. A server with PEERS only
 * enters a cluster of those peers, whatever else is on its network.
 */

import { describeCluster, joinOptions } from '../../proto/client/cluster-advice.ts';
import type { LogBase, Membership } from '../../raft/types.ts';
import { closeOpened, type DataDirectory, type OpenedLog } from '../../replica/data-directory.ts';
import { type DiskError, isOutOfSpace } from '../../storage/disk/disk.ts';
import type { StartupState } from '../../transport/messages/discovery-answers.ts';
import type { BootstrapMessage } from '../../transport/messages/peer-messages.ts';
import type { Handshake, PeerId } from '../../transport/transport.ts';
import {
  ClusterDiscovery,
  type ClusterDiscoveryDeps,
  createInsteadAdvice,
  leaderSetting,
  listenMillis,
} from '../discovery/cluster-discovery.ts';
import { Seeds } from '../discovery/seeds.ts';
import { ClusterJoin, type Joined } from '../join/cluster-join.ts';
import type { JoinDeps } from '../join/join-deps.ts';
import type { BootstrappedCluster, BootstrapRunner } from './bootstrap-runner.ts';
import { type RestoredPlan, RestoredStartRunner } from './restored-start-runner.ts';
import type { FoundCluster } from './rules/first-start.ts';

/** With --leader and PEERS: how long a server asks its peers before it creates a cluster,
 * milliseconds. They may be starting too. */
const askPeersMillis = 3000;

/** The ids under which this server has entered a cluster, and its newly created log. */
export interface NewMembership {
  readonly membership: Membership;
  readonly opened: OpenedLog;
  /** The leader's last log index when it admitted this server; null: this server is a founder of
   * the cluster, and has nothing to catch up on. */
  readonly lastIndex: number | null;
}

/** The start options that decide how an empty server gets into a cluster. */
export interface ClusterFormationOptions {
  /** The addresses at which to look for a cluster (the setting PEERS). */
  readonly seeds: Seeds;
  /** Whether the server may create a cluster alone if it finds none to join. @default false */
  readonly createsAlone?: boolean;
  /**
   * Whether the server creates a cluster alone if none of its peers (PEERS) is in a cluster.
   * @default false
   */
  readonly createsWithoutPeers?: boolean;
  /**
   * Addresses at which the server found other clusters before it last started over. They are
   * dialled, because mDNS may not reach them.
   * @default none
   */
  readonly foundBefore?: readonly string[];
  /** Whether a server with this data directory was in a cluster with members on other machines.
   * @default false */
  readonly hasLostData?: boolean;
  /** Whether another server is to create the cluster from backups. @default false */
  readonly awaitsRestore?: boolean;
  /** Whether the transport searches the local network by mDNS. @default false */
  readonly usesMdns?: boolean;
  /** Set for the first start after a restore from a backup. @default the data directory is empty */
  readonly restored?: RestoredPlan | undefined;
}

export interface ClusterFormationDeps extends JoinDeps, Pick<ClusterDiscoveryDeps, 'strangers'> {
  /** Creates a cluster together with other servers; null: this server never does so. */
  readonly bootstrapRunner: BootstrapRunner | null;
  readonly directory: DataDirectory;
  readonly became: (membership: NewMembership) => void;
  /** Called when there is no cluster to join, and this server may create a cluster alone. The
   * search has stopped by then. */
  readonly create: () => void;
  /** Called when the server must start over with this cluster name, which its peers use. The search
   * has stopped by then. */
  readonly takeClusterName: (name: string) => void;
}

const secondClusterAdvice =
  'if a peer is in a cluster and only down, this is a second one: start again without --leader';

/** Finds or creates the cluster of one server. */
export class ClusterFormation {
  readonly #options: ClusterFormationOptions;
  readonly #deps: ClusterFormationDeps;
  readonly #clusterDiscovery: ClusterDiscovery;
  #clusterJoin: ClusterJoin | null = null;
  #isStopped = false;
  #isClosed = false;
  /** Resolves when the first log and the membership are written, or the write has failed. Null:
   * this server has not begun to enter a cluster. */
  #entering: Promise<void> | null = null;
  /** Peers found at the addresses in PEERS, and peers that found this server by their own PEERS. */
  readonly #named = new Set<PeerId>();
  /** Whether a peer that matters for the bootstrap (`#isCountedPeer`) was seen in a cluster. */
  #hasMetCluster = false;
  readonly #waitingMessage: WaitingMessage;
  readonly #startedAtMillis: number;
  /** The ids of the clusters that this server found, but did not join, before it created its
   * own. */
  declined: readonly string[] = [];
  readonly #restored: RestoredStartRunner | undefined;

  constructor(options: ClusterFormationOptions, deps: ClusterFormationDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#startedAtMillis = deps.clock.monotonicMillis();
    this.#waitingMessage = new WaitingMessage(this.#startedAtMillis);
    this.#clusterDiscovery = new ClusterDiscovery(options, {
      ...deps,
      join: (cluster, addresses) => this.#joinFound(cluster, addresses),
      create: (others) => this.#create(others),
      changed: () => this.#logWaitReason(),
    });
    const { restored, seeds } = options;
    this.#restored = restored && new RestoredStartRunner(restored, seeds, deps);
  }

  get #bootstrapRunner(): BootstrapRunner | null {
    return this.#deps.bootstrapRunner;
  }

  /** Begins to look for a cluster, once the network is open. */
  start(): void {
    if (this.#restored !== undefined) return this.#restored.start();
    const { seeds, createsAlone, createsWithoutPeers, foundBefore = [] } = this.#options;
    const { log, prober } = this.#deps;
    if (createsAlone) {
      log.info({}, 'looking for a cluster to join');
      // A dial is enough, because the discovery queries every server that has a link.
      for (const address of foundBefore) void prober.probe(address, askPeersMillis);
      return this.#clusterDiscovery.start();
    }
    this.#bootstrapRunner?.start();
    this.#join(seeds, null);
    if (this.#bootstrapRunner?.isActive === true) {
      const waitingFor = this.#bootstrapRunner.waitingFor();
      log.info({ waitingFor }, 'creating a cluster together with others');
    } else if (createsWithoutPeers) {
      const fields = { peers: seeds.addresses, seconds: askPeersMillis / 1000 };
      log.info(fields, 'asking the peers for a cluster; if they are in none, one is created');
    }
  }

  /** Asks to join the cluster that the discovery has chosen. */
  #joinFound(found: FoundCluster, addresses: readonly string[]): void {
    const { log } = this.#deps;
    const cluster = describeCluster(found);
    if (found.relation === 'nameFree') {
      log.info({ cluster }, 'joining the cluster that mDNS found');
    } else if (found.relation === 'listsPeer') {
      log.info({ cluster }, 'joining the cluster of the peers');
    } else log.info({ cluster }, 'joining the cluster that misses this server');
    if (this.#clusterJoin === null) this.#join(new Seeds(addresses), found.clusterId);
    else this.#clusterJoin.discovered(addresses);
  }

  /** Has a new cluster created, because the discovery found none to join. Warns about `others`, the
   * clusters of the same name that this server does not join. */
  #create(others: readonly FoundCluster[]): void {
    const { log, peers, create } = this.#deps;
    if (others.length === 0) {
      const toJoin = 'start it again with --peers HOST:PORT (make: PEERS), before a client writes';
      log.info({ toJoin }, 'found no other cluster; creating one');
    }
    for (const other of others) {
      const isTaken = other.relation === 'nameTaken';
      const reason = isTaken ? `it has a server named ${peers.self.name}` : 'mDNS is off';
      const toJoin = `move the data directory away, and ${joinOptions(other, isTaken)}`;
      const fields = { cluster: describeCluster(other), reason, toJoin };
      log.warn(fields, 'creating a second cluster of this name instead of joining the first');
    }
    this.declined = others.map(({ clusterId }) => clusterId);
    this.stop();
    create();
  }

  /**
   * Starts asking the servers at `seeds` for admission.
   * @param clusterId the only cluster to join; null: any.
   */
  #join(seeds: Seeds, clusterId: string | null): void {
    const { directory, fatal } = this.#deps;
    this.#clusterJoin = new ClusterJoin(seeds, {
      ...this.#deps,
      met: (peer) => this.#addNamedPeer(peer),
      mayAsk: (handshake) => {
        if (clusterId !== null && handshake.clusterId !== clusterId) return false;
        return this.#bootstrapRunner?.mayJoin !== false;
      },
      keepIdentity: (kept) => {
        directory.keepIdentity((error) => {
          if (error !== null) fatal(`identity not written: ${error.message}`);
          else kept();
        });
      },
      changed: () => {
        this.#bootstrapRunner?.seedsCounted(seeds.addresses.length);
        this.#countPeers();
        this.#logWaitReason();
      },
      joined: (joined) => this.#joined(joined),
      foundNone: (isComplete) => {
        // A chosen cluster that is unreachable now is no reason to create a second cluster.
        if (clusterId === null && this.#bootstrapRunner?.mayJoin !== false) {
          this.#foundNone(isComplete);
        }
      },
    });
    this.#clusterJoin.start();
  }

  /** Offers the servers at PEERS as bootstrap members, if all are empty. First the discovery asks
   * the members that dial this server: their cluster may miss these very servers. */
  #countPeers(): void {
    const join = this.#clusterJoin;
    if (join === null || this.#bootstrapRunner?.countsPeers !== true) return;
    const areEmpty = join.metOnlyWaitingPeers && this.#clusterDiscovery.hasFoundNone;
    this.#bootstrapRunner.peersCounted(areEmpty ? join.namedPeers : []);
  }

  /**
   * Decides what to do when no address leads to a cluster with this server's cluster name.
   * @param isComplete whether all sources of seed addresses, such as DNS, work
   */
  #foundNone(isComplete: boolean): void {
    const { seeds, createsWithoutPeers } = this.#options;
    const { clock, log, peers, create, takeClusterName, strangers } = this.#deps;
    const cluster = this.#clusterJoin?.otherClusterName ?? null;
    const hasAskedLongEnough = clock.monotonicMillis() - this.#startedAtMillis >= askPeersMillis;
    if (peers.self.takesClusterName && cluster !== null) {
      log.info({ cluster }, 'taking the name of the cluster of the peers');
      this.stop();
      takeClusterName(cluster);
    } else if (createsWithoutPeers && isComplete && hasAskedLongEnough && !strangers?.objection) {
      if (seeds.addresses.length > 0) {
        const fields = { answers: this.#clusterJoin?.findings() ?? [], todo: secondClusterAdvice };
        log.warn(fields, 'no peer has answered from a cluster; creating one, as --leader asks');
      }
      this.stop();
      create();
    } else if (seeds.addresses.length > 0) {
      // The discovery needs seed addresses: members would answer a query without any as if this
      // server had no PEERS.
      this.#clusterDiscovery.start();
    }
  }

  /** Stops the search: this server has a cluster, or is about to create one alone. */
  stop(): void {
    this.#isStopped = true;
    this.#clusterDiscovery.stop();
    this.#restored?.stop();
    this.#clusterJoin?.stop();
    this.#clusterJoin = null;
  }

  /**
   * Prevents this server from entering a cluster from now on.
   * @returns a promise for the writes of an entry that has already begun; null: none has begun
   */
  close(): Promise<void> | null {
    this.#isClosed = true;
    return this.#entering;
  }

  /** The state that this server reports to another server that looks for a cluster. */
  get state(): StartupState {
    // A restored server reports `creating`, so that no empty cluster is created beside the cluster
    // that it is about to start.
    if (this.#isStopped || this.#restored !== undefined) return 'creating';
    if (!this.#options.createsAlone) return 'waiting';
    if (this.#clusterJoin !== null) return 'joining';
    return this.#clusterDiscovery.question === null ? 'searching' : 'waiting';
  }

  /** Whether this server has looked for a cluster in vain, and only waits for bootstrap members to
   * start. False if its command only names others: their cluster should exist already. */
  get isEarly(): boolean {
    if (this.#restored !== undefined) return this.#restored.isEarly;
    const [runner, join] = [this.#bootstrapRunner, this.#clusterJoin];
    if (runner === null || join === null) return false;
    const isBootstrap = runner.isActive || (runner.countsPeers && join.isOneOfItsPeers);
    const { seeds } = this.#options;
    const lookedMillis = this.#deps.clock.monotonicMillis() - this.#startedAtMillis;
    const knowsWhere = seeds.areGiven ? seeds.wereAsked : lookedMillis >= listenMillis;
    const hasLooked = knowsWhere && join.areAllDialled;
    return isBootstrap && hasLooked && !this.#hasMetCluster && !join.metUnknownPeers;
  }

  /** Describes in one line what this server waits for; null: there is nothing left to wait for. */
  waitingFor(): string | null {
    const step = this.#deps.strangers?.step ?? null;
    if (step !== null) return step;
    if (this.#restored !== undefined) return this.#restored.waitingFor;
    if (this.#isStopped) return null;
    if (this.#question !== null) return this.#question;
    if (this.#clusterJoin === null) return this.#clusterDiscovery.waitingFor;
    if (this.#bootstrapRunner?.isActive === true) return this.#parts(this.#clusterJoin).join('; ');
    const waitingFor = this.#clusterJoin.waitingFor();
    if (this.#options.createsAlone) {
      return `${waitingFor}; it has found that cluster, so it creates none; ${createInsteadAdvice}`;
    }
    if (this.#options.awaitsRestore) {
      return (
        `${waitingFor}; its log names the server that has the order of restore-from; if the ` +
        'restored cluster is lost too, name its backups, or delete the file of the order'
      );
    }
    if (this.#options.createsWithoutPeers) {
      // While a source of peers fails, no cluster is created: one may exist at its addresses.
      if (this.#options.seeds.problems.length > 0) return waitingFor;
      const after = `${askPeersMillis / 1000} s after its start`;
      return `${waitingFor}; if no peer is in a cluster ${after}, it creates one (--leader)`;
    }
    if (this.#options.hasLostData) {
      const why = 'its data directory is empty, but was in a cluster with other machines';
      return `${waitingFor}; ${why}; ${createInsteadAdvice}`;
    }
    if (!this.#clusterJoin.metOnlyWaitingPeers) return waitingFor;
    // Servers that name only each other as peers may wait forever, so the operator needs a hint.
    const or = this.#bootstrapRunner?.countsPeers
      ? ', or give each its own --id and all the same --peers (make: SERVER_ID, PEERS)'
      : '';
    return (
      `${waitingFor}; all its peers are empty and wait: if no cluster exists yet, start ` +
      `one server with ${leaderSetting}${or}`
    );
  }

  /** One line that asks the operator to choose a cluster for this server; null: no need to. */
  get #question(): string | null {
    return this.#clusterJoin?.question ?? this.#clusterDiscovery.question;
  }

  /** The separate reasons for which this server waits, one line each. */
  #parts(clusterJoin: ClusterJoin): readonly string[] {
    const bootstrapRunner = this.#bootstrapRunner;
    if (bootstrapRunner?.isActive === true) {
      // Addresses that do not answer matter only while this server may still join a cluster.
      return [
        bootstrapRunner.waitingFor(),
        ...(bootstrapRunner.mayJoin ? clusterJoin.findings('waiting') : []),
      ];
    }
    const findings = clusterJoin.findings();
    return findings.length > 0 ? findings : [clusterJoin.waitingFor()];
  }

  // ---- events ----

  seen(peer: PeerId, handshake: Handshake | undefined): void {
    if (handshake === undefined) return;
    this.#restored?.seen(peer);
    if (!this.#isCountedPeer(peer)) return;
    if (handshake.clusterId !== null) this.#hasMetCluster = true;
    this.#bootstrapRunner?.seen(peer, handshake);
  }

  linkUp(peer: PeerId): void {
    const handshake = this.#deps.peers.peerHandshake(peer);
    this.seen(peer, handshake);
    // The peer may have found this server first: by mDNS, or as a member that searches for a lost
    // server at this address.
    if (handshake?.clusterId != null) this.discovered(peer, handshake.addresses);
    else if (handshake !== undefined) this.#clusterDiscovery.found(peer, handshake.addresses);
  }

  /** Notes a server that was found on the network. If PEERS is set, the found server is not asked
   * to admit this server. */
  discovered(peer: PeerId, addresses: readonly string[]): void {
    this.#restored?.discovered(addresses);
    this.#clusterDiscovery.found(peer, addresses);
    if (!this.#options.seeds.areGiven) this.#clusterJoin?.discovered(addresses);
  }

  /** Adds addresses to dial, at which another bootstrap member has seen a third server. */
  learnedOf(addresses: readonly string[]): void {
    this.#clusterJoin?.discovered(addresses);
  }

  /** Passes a peer's bootstrap message to the bootstrap runner, if the peer may take part. */
  message(peer: PeerId, message: BootstrapMessage): void {
    if (message.type === 'sighting' && message.hasPeers) this.#addNamedPeer(peer);
    if (this.#isCountedPeer(peer)) this.#bootstrapRunner?.message(peer, message);
  }

  /** Whether a peer may take part in this server's bootstrap. Without PEERS every peer may. With
   * PEERS, only the named peers and the servers in this server's signed record may. */
  #isCountedPeer(peer: PeerId): boolean {
    if (!this.#options.seeds.areGiven) return true;
    return this.#named.has(peer) || this.#bootstrapRunner?.hasSignedWith(peer) === true;
  }

  /** Lets a peer take part in the bootstrap from now on. The bootstrap gets the peer's handshake at
   * once, so that it knows of the peer's cluster before this server asks to join. */
  #addNamedPeer(peer: PeerId): void {
    if (this.#named.has(peer)) return;
    this.#named.add(peer);
    const { transport, peers } = this.#deps;
    if (transport.isLinked(peer)) this.seen(peer, peers.peerHandshake(peer));
  }

  // ---- ways in ----

  /** Enters the cluster that has admitted this server. The membership is written to disk before the
   * server takes part. */
  #joined(joined: Joined): void {
    const { clusterId, memberId, base, lastIndex, peers } = joined;
    const { log, peers: known } = this.#deps;
    const { clusterName } = known.self;
    const membership = { clusterName, clusterId, memberId, joinIndex: memberId };
    known.keepForNow(peers);
    this.#bootstrapRunner?.admitted();
    this.#enter(membership, base, (opened) => {
      log.info({ clusterId: clusterId.slice(0, 12), memberId, lastIndex }, 'joined the cluster');
      this.#bootstrapRunner?.joined(clusterId);
      this.#deps.became({ membership, opened, lastIndex });
    });
  }

  /** Enters the new cluster whose bootstrap record all bootstrap members have signed. */
  bootstrapped({ clusterId, memberId, base }: BootstrappedCluster): void {
    const { log, peers } = this.#deps;
    const membership = { clusterName: peers.self.clusterName, clusterId, memberId, joinIndex: 0 };
    this.stop();
    this.#enter(membership, base, (opened) => {
      const bootstrapMembers = base.configuration.members.map(({ name }) => name);
      log.info(
        { clusterId: clusterId.slice(0, 12), bootstrapMembers },
        'created a new, empty cluster',
      );
      this.#deps.became({ membership, opened, lastIndex: null });
    });
  }

  #enter(membership: Membership, base: LogBase, done: (opened: OpenedLog) => void): void {
    if (this.#isClosed) return;
    const { directory, fatal } = this.#deps;
    const { promise, resolve: ended } = Promise.withResolvers<void>();
    this.#entering = promise;
    // A server that stops gives up waiting for space. Its next start enters the cluster again.
    const isAbandoned = (error: DiskError | null): boolean => {
      return this.#isClosed && error !== null && isOutOfSpace(error);
    };
    directory.createLog(membership, base, (error, opened) => {
      if (opened === null) {
        ended();
        if (isAbandoned(error)) return;
        return fatal(`the log cannot be created: ${error?.message}`);
      }
      directory.saveMembership(membership, (failed) => {
        if (isAbandoned(failed)) return closeOpened(opened, ended);
        ended();
        if (failed !== null) return fatal(`identity not written: ${failed.message}`);
        this.stop();
        done(opened);
      });
    });
  }

  /** Logs what this server waits for, if `WaitingMessage` finds the line due. Called in every round
   * of the search. */
  #logWaitReason(): void {
    const waitingFor = this.waitingFor();
    // Whoever has found the step has logged it.
    if (waitingFor === null || waitingFor === this.#deps.strangers?.step) return;
    const { clock, log } = this.#deps;
    const join = this.#question === null ? this.#clusterJoin : null;
    const parts = join === null ? [waitingFor] : this.#parts(join);
    if (!this.#waitingMessage.isDue(waitingFor, parts, clock.monotonicMillis())) return;
    // Waiting is normal during a bootstrap, and with --leader, so it is no reason for a warning.
    const isExpected = this.#bootstrapRunner?.isActive || this.#options.createsWithoutPeers;
    log[isExpected ? 'info' : 'warn']({ waitingFor }, 'not in a cluster yet; still looking');
  }
}

/**
 * The minimum time before logging a new reason to wait, milliseconds, from the start or the last
 * line. A normal start takes less, so it logs no such line. A dial takes less too, so the first
 * line has the answers of all addresses.
 */
const newPartMillis = 4000;

/** The minimum time before logging a line whose reasons were all logged before, milliseconds. */
const repeatMillis = 10_000;

/** How many logged reasons to wait are remembered: more than the addresses that operators give. */
const partsMax = 256;

/**
 * Decides when a server logs again what it waits for. A line has parts, such as the answer of each
 * address. A new part may change what an operator would do, so it is logged soon. A line of
 * known parts is logged at most every ten seconds, because alternating answers tell nothing new.
 *
 * Invariant: each line differs from the one before.
 */
export class WaitingMessage {
  #last = '';
  #lastAtMillis: number;
  /** The parts of lines that were already logged, oldest first. */
  readonly #loggedParts = new Set<string>();

  /** @param startMillis when the server began to wait */
  constructor(startMillis: number) {
    this.#lastAtMillis = startMillis;
  }

  /** Whether to log this line now. If the result is true, the line counts as logged. */
  isDue(line: string, parts: readonly string[], nowMillis: number): boolean {
    if (line === this.#last) return false;
    const hasNewPart = parts.some((part) => !this.#loggedParts.has(part));
    if (nowMillis - this.#lastAtMillis < (hasNewPart ? newPartMillis : repeatMillis)) return false;
    this.#last = line;
    this.#lastAtMillis = nowMillis;
    for (const part of parts) {
      this.#loggedParts.delete(part);
      this.#loggedParts.add(part);
    }
    for (const part of this.#loggedParts) {
      if (this.#loggedParts.size <= partsMax) break;
      this.#loggedParts.delete(part);
    }
    return true;
  }
}
