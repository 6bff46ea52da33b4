/**
 * One server's part in the cluster, from its first handshake to its end. First the server finds or
 * creates a cluster (`ClusterFormation`), then it runs a `Replica`. This class passes network
 * events to the part concerned. The service above the core takes part as a `NodeService`.
 *
 * Invariant: this server acknowledges nothing before its data directory contains the cluster and
 * member ids (identity is on disk before the first vote or append reply).
 */

import type { BaseDeps } from '../../base/base-deps.ts';
import type { PeerAddresses } from '../../base/encoding/address-list.ts';
import { WireError } from '../../base/encoding/wire-error.ts';
import type { ErrorInfo } from '../../base/errors.ts';
import type { Rng } from '../../base/rng.ts';
import { mayRejoin } from '../../machine/may-rejoin.ts';
import type { StateMachine } from '../../machine/state-machine.ts';
import { type Configuration, type Index, type Membership, noMember } from '../../raft/types.ts';
import { handleStoreError } from '../../replica/checkpoints/guarded-store.ts';
import { type Driver, Refs } from '../../replica/consensus/driver.ts';
import type { DataDirectory, OpenedLog } from '../../replica/data-directory.ts';
import { termStartsRequest } from '../../replica/health/history-guard.ts';
import { SpaceWaiter } from '../../replica/health/space-waiter.ts';
import { LeaderTracker } from '../../replica/leader-tracker.ts';
import { Peers, type SelfIdentity } from '../../replica/links/peers.ts';
import {
  Replica,
  type ReplicaDeps,
  type ReplicaListener,
  type ReplicaOptions,
} from '../../replica/replica.ts';
import type { Greeting, Neighbour } from '../../transport/messages/greeting.ts';
import type { ServerRole } from '../../transport/messages/member-record.ts';
import type {
  Channel,
  Handshake,
  LinkPath,
  PeerId,
  Transport,
  TransportHandlers,
} from '../../transport/transport.ts';
import type { ClusterStatus, SecurityStatus } from '../../wire/status/status.ts';
import type { Tags } from '../../wire/status/tags.ts';
import { verdictOf } from '../../wire/status/verdict.ts';
import { type BootstrapPlan, BootstrapRunner } from '../bootstrap/bootstrap-runner.ts';
import {
  ClusterFormation,
  type ClusterFormationDeps,
  type ClusterFormationOptions,
  type NewMembership,
} from '../bootstrap/cluster-formation.ts';
import { UnusedCluster, type UnusedClusterDeps } from '../bootstrap/unused-cluster.ts';
import { VoteReport } from '../bootstrap/vote-report.ts';
import { AddressProber, type ProbedServer } from '../discovery/address-prober.ts';
import { PeerSearch } from '../discovery/peer-search.ts';
import { haltIfReplaced, haltIfTold } from '../discovery/replacement.ts';
import { type SeedSource, Seeds } from '../discovery/seeds.ts';
import { Strangers } from '../discovery/strangers.ts';
import { Gossip } from '../gossip/gossip.ts';
import type { GossipPorts } from '../gossip/gossip-options.ts';
import { OtherClusters } from '../gossip/other-clusters.ts';
import { Roster } from '../gossip/roster.ts';
import { SelfReport, type SelfReportDeps } from '../gossip/self-report.ts';
import { CatchUp } from '../join/catch-up.ts';
import { ActivePolicy } from '../membership/active-policy.ts';
import { MembershipRunner } from '../membership/membership-runner.ts';
import { type HandoverCaller, OrderlyStop } from '../membership/orderly-stop.ts';
import type { MembershipPolicy } from '../membership/planner/policy.ts';
import { Control, type ControlDeps } from '../operator/control.ts';
import { Operator } from '../operator/operator.ts';
import { type NodeService, noNodeService } from './node-service.ts';
import { backupStatus, clusterStatus, ownFindings } from './status.ts';

/** The leader's request to a member that it is about to remove, and for how long that member then
 * takes no work, milliseconds: until the removal is made, or has timed out. */
const vacateRequest = 'vacate';
const vacantMillis = 25_000;

/** Settings of a node. */
export interface ClusterNodeOptions extends Omit<ClusterFormationOptions, 'seeds'> {
  /** The addresses at which to look for the cluster (the setting PEERS), `host:port`. */
  readonly seeds: readonly string[];
  /** Sources of further seed addresses, such as DNS. @default none */
  readonly seedSources?: readonly SeedSource[];
  readonly replica: ReplicaOptions;
  /** This server's settings for membership, which those in the log override. */
  readonly policy: MembershipPolicy;
  readonly self: Omit<SelfIdentity, 'clusterId' | 'memberId' | 'machineVersion'>;
  /** The operator's name for this server's failure zone, such as a data centre. @default not set */
  readonly zone?: string | null;
  /**
   * Identifies the machine on which this server runs (`MemberRecord.host`), so that votes can be
   * spread over machines.
   * @default the server counts as alone on its machine
   */
  readonly host?: string | null;
  /**
   * Whether this server may vote and lead, or is restricted, as a read replica is.
   * @default 'any'
   */
  readonly role?: ServerRole;
  /** Whether this server's disk is not expected to come back after a stop. @default false */
  readonly leavesOnStop?: boolean;
  /** The addresses of peers that were saved before this start. */
  readonly addressBook: readonly PeerAddresses[];
  /**
   * How to create a cluster together with other servers.
   * @default the server creates none with others
   */
  readonly bootstrap?: BootstrapPlan;
  /** A random id of this start of the server, shown in its status. @default not reported */
  readonly run?: string;
}

export interface ClusterNodeDeps<Machine extends StateMachine = StateMachine>
  extends BaseDeps,
    Pick<ReplicaDeps, 'distrusted' | 'meters' | 'diskSpace'>,
    Pick<ClusterFormationDeps, 'create' | 'startOver' | 'secrets'>,
    Pick<ControlDeps, 'validateNewcomer'>,
    Pick<UnusedClusterDeps, 'gaveUp'> {
  readonly rng: Rng;
  readonly transport: Transport;
  readonly directory: DataDirectory<Machine>;
  /** The node keeps the service, but does not call it before `start`. @default it has none */
  readonly service?: NodeService<Machine>;
  readonly gossip: GossipPorts;
  /** The number of clients that are connected to this server, by any protocol. @default 0 */
  readonly clients?: () => number;
  /**
   * The error that keeps this server from starting over to join again, while its data directory is
   * being repaired; null: none.
   * @default no error
   */
  readonly error?: () => string | null;
  /** The security settings of this server, for its status. @default not reported */
  readonly security?: () => SecurityStatus;
  /** The state of this server's backups, which `SelfReport` publishes by gossip. */
  readonly backups?: SelfReportDeps['backups'];
  /** A summary of the settings that all servers should share, which `SelfReport` publishes by
   * gossip. */
  readonly settings?: SelfReportDeps['settings'];
  /**
   * Called when log entry `index` has removed this server from its cluster. `mayRejoin` is true if
   * the leader evicted the server, not an operator. The server may then set its data aside and join
   * again as a new member.
   */
  readonly removed: (index: Index, mayRejoin: boolean) => void;
  /** Asks the clients to move to other servers, because this one is about to be removed.
   * Resolves when they have had the time to move. */
  readonly askClientsToLeave: () => Promise<unknown>;
  /** Called with the other members, whenever they or their addresses may have changed.
   * @default ignored */
  readonly otherMembers?: (others: readonly PeerAddresses[]) => void;
  /** Called when a peer reports a second process on a copy of this server's data directory. */
  readonly copyDetected: TransportHandlers['copyDetected'];
  /**
   * Called when a server at this address has this server's key: it is either this server itself, or
   * runs on a copy of its data directory.
   * @default ignored
   */
  readonly ownKeyAt?: (address: string) => void;
  /** Called after an error from which the process cannot recover. The process must end. */
  readonly fatal: (reason: string) => void;
}

type NodeReplica<Machine extends StateMachine> = Replica<Machine, MembershipRunner>;

/** The events that all parts receive, whether this server is a member or not. */
interface Part {
  linkUp?(peer: PeerId): void;
  linkDown?(peer: PeerId): void;
  stop?(): void | Promise<void>;
}

/** Connects one server's transport, gossip, search for a cluster, and replica. */
export class ClusterNode<Machine extends StateMachine = StateMachine> {
  readonly roster: Roster;
  readonly operator: Operator;
  readonly strangers: Strangers;
  readonly #options: ClusterNodeOptions;
  readonly #deps: ClusterNodeDeps<Machine>;
  readonly #space: SpaceWaiter;
  readonly #refs: Refs;
  readonly peers: Peers;
  readonly #others: OtherClusters;
  readonly gossip: Gossip;
  readonly control: Control;
  /** The addresses at which this server looks for its cluster. */
  readonly seeds: Seeds;
  readonly #prober: AddressProber;
  readonly #search: PeerSearch;
  readonly #unused: UnusedCluster;
  readonly leaders: LeaderTracker;
  readonly #report: SelfReport;
  readonly #service: NodeService<Machine>;
  readonly #votes: VoteReport;
  readonly #handover: OrderlyStop;
  readonly #policy: ActivePolicy;
  /** Creates a cluster with other servers. The runner remains when this server is a member, to
   * answer bootstrap members that are late. */
  #bootstrapRunner: BootstrapRunner | null = null;
  /** Finds or creates a cluster; null once this server is a member. */
  #formation: ClusterFormation<Machine> | null = null;
  /** This server's Raft core, log and state machine; null until the server is in a cluster. */
  #replica: NodeReplica<Machine> | null = null;
  #catchUp: CatchUp | null = null;
  #removedAt: Index | null = null;
  #hasServed = false;
  #isStopped = false;

  constructor(options: ClusterNodeOptions, deps: ClusterNodeDeps<Machine>) {
    this.#options = options;
    this.#service = deps.service ?? noNodeService;
    const waitsForSpace = (is: boolean): void => this.peers.announce({ waitsForSpace: is });
    this.#space = new SpaceWaiter({ ...deps, waitsForSpace });
    this.#deps = { ...deps, directory: this.#space.around(deps.directory) };
    this.#refs = new Refs(deps.rng);
    const { transport, clock, log, directory } = deps;
    const save = (addressBook: readonly PeerAddresses[]): void => {
      directory.saveAddresses(addressBook);
      this.#reportMembers();
    };
    const machineVersion = options.replica.versions.newest;
    const self = { ...options.self, machineVersion, clusterId: null, memberId: null };
    this.peers = new Peers(self, options.addressBook, { transport, clock, log, save });
    const peers = this.peers;
    const { zone = null, host = null, role = 'any', leavesOnStop } = options;
    const reported = { ...self, zone, host, role, leavesOnStop };
    this.#others = new OtherClusters({ clock, log, self: () => peers.self });
    const world = { ...deps.gossip, clock, log, transport, peers, others: this.#others };
    this.gossip = new Gossip(reported, { ...world, changed: () => this.roster.changed() });
    const gossip = this.gossip;
    this.roster = new Roster({ clock, self: transport.self, gossip, peers });
    const ownKeyAt = (address: string): void => this.#ownKeyAt(address);
    const resolve = (address: string) => transport.resolve(address);
    const sources = options.seedSources ?? [];
    const seeds = new Seeds(options.seeds, { sources, resolve, clock, log });
    this.seeds = seeds;
    const rejectedAt = (server: ProbedServer): void => this.#rejectedAt(server);
    const foreignAt = (address: string): void => this.#knock(address);
    this.#prober = new AddressProber({ transport, peers, clock, ownKeyAt, rejectedAt, foreignAt });
    const isInOtherCluster = (name: string): boolean => this.#others.hasServerNamed(name);
    this.strangers = new Strangers({ clock, log, isInOtherCluster });
    const asReplica = (): NodeReplica<Machine> => this.#replica as NodeReplica<Machine>;
    this.#policy = new ActivePolicy(options.policy, () => asReplica().machine.policy());
    const searching = { ...world, gossip, seeds, prober: this.#prober, replica: asReplica };
    this.#search = new PeerSearch(searching);
    this.#unused = new UnusedCluster(options.intent, { ...searching, gaveUp: deps.gaveUp });
    this.control = this.#makeControl();
    this.leaders = new LeaderTracker({ clock, log, meters: deps.meters });
    const { loopDelayMillis } = deps.gossip;
    const replica = (): NodeReplica<Machine> | null => this.#replica;
    const isMissed = (): boolean => this.strangers.isMissed;
    this.#report = new SelfReport({ ...deps, gossip, loopDelayMillis, replica, isMissed });
    this.#votes = new VoteReport({ clock, log, status: () => this.status() });
    this.#handover = new OrderlyStop({ ...world, gossip, control: this.control, replica });
    const status = (): ClusterStatus => this.status();
    this.operator = new Operator({ control: this.control, replica, status, policy: this.#policy });
  }

  /** All parts, in the order in which they receive link events. They stop in reverse order. */
  get #parts(): readonly Part[] {
    const parts = [
      this.#deps.transport,
      // The replica comes before `peers`, because on a lost link it needs the peer's handshake,
      // which `peers` forgets.
      this.#replica,
      this.peers,
      this.gossip,
      this.#report,
      this.#service,
      this.control,
      this.#search,
      this.#bootstrapRunner,
      this.#formation,
      this.#space,
      this.seeds,
      this.#prober,
      this.#handover,
    ];
    return parts.filter((part) => part !== null);
  }

  // ---- start and stop ----

  /** Starts the transport, and then runs as the given member. If `member` is null, looks for a
   * cluster to join or create. */
  async start(
    member: { readonly membership: Membership; readonly opened: OpenedLog<Machine> } | null,
  ): Promise<void> {
    this.#bootstrapRunner = this.#makeBootstrapRunner(member?.membership.clusterId ?? null);
    if (member === null) this.#formation = this.#makeFormation();
    else {
      const { lastIndex } = member.opened.recovered;
      this.#catchUp = new CatchUp('restarted', lastIndex, this.#deps);
      this.#begin(member.membership, member.opened);
    }
    await this.#deps.transport.start(this.#handlers());
    this.gossip.start();
    this.#report.start();
    if (member === null) return this.#formation?.start();
    this.#replica?.start();
    this.#search.start();
    this.#unused.start();
  }

  /** Becomes the first member of a cluster that this server created alone. */
  found(membership: Membership, opened: OpenedLog<Machine>): void {
    this.#formation?.stop(true);
    this.#bootstrapRunner?.joined(membership.clusterId);
    this.#became({ membership, opened, lastIndex: null });
  }

  /** Gives away this server's work, leadership and vote before it stops, as far as possible,
   * and then calls `done`. The caller limits the time, and then calls `stop`. */
  handOver(caller: HandoverCaller, done: () => void): void {
    if (this.#removedAt !== null) return done();
    this.#service.drain(() => {
      if (this.#removedAt === null && !this.#isStopped) this.#handover.begin(caller, done);
      else done();
    });
  }

  /** Stops the node: answers waiting requests, and closes the log and the network. */
  async stop(): Promise<void> {
    // An entry into a cluster that has begun must finish first. Otherwise the replica would begin
    // after the stop, in a data directory that is not locked any more.
    const entering = this.#formation?.close() ?? null;
    this.#space.abandonEntry();
    if (entering !== null) await entering;
    for (const part of this.#parts.toReversed()) await part.stop?.();
    this.#isStopped = true;
  }

  /** What this server tells anybody about itself. */
  get greeting(): Greeting {
    const { name, clusterName: cluster } = this.peers.self;
    const asMember = { name, state: 'member', ...this.#deps.secrets.own() } as const;
    return { ...(this.#formation?.greeting ?? asMember), cluster };
  }

  /** Handles a greeting that mDNS has brought, or a knock. Other clusters are of no concern. */
  heard(neighbour: Neighbour): void {
    const { state, cluster = this.peers.self.clusterName } = neighbour.greeting;
    const { clusterName, takesClusterName } = this.peers.self;
    if (state === 'member' && cluster !== clusterName && !takesClusterName) return;
    if (this.#formation === null) this.strangers.heard(neighbour, this.#deps.secrets.own());
    else this.#formation.heard(neighbour);
  }

  /** Handles a server whose handshake did not fit when this server dialled it. */
  #rejectedAt(server: ProbedServer): void {
    haltIfReplaced(this.#replica, server, this.peers);
    // A member that has halted misses nobody: its knock would alarm the cluster that replaced it.
    if (this.#replica?.halted !== null || !this.#others.has(server.peer)) return;
    // Neighbours that mDNS announces are dialled too, and nobody misses those.
    if (this.#search.lost.addresses().includes(server.address)) this.#knock(server.address);
  }

  /** Tells whoever answers at an address that this cluster misses a member there. A server that has
   * lost its disk then creates no cluster, or reports the one that it has created. */
  #knock(address: string): void {
    if (this.#replica === null) return;
    void this.#deps.secrets.greet(address, this.greeting).then((one) => one && this.heard(one));
  }

  /** Replaces the tags in this server's gossip record. */
  setTags(tags: Tags): void {
    this.gossip.setTags(tags);
  }

  #makeBootstrapRunner(clusterId: string | null): BootstrapRunner | null {
    const { bootstrap = null } = this.#options;
    if (bootstrap === null) return null;
    return new BootstrapRunner(bootstrap, clusterId, {
      ...this.#deps,
      peers: this.peers,
      send: (peer, message) => this.control.send(peer, message),
      intent: this.#options.intent,
      hasPeers: this.seeds.areGiven,
      discovered: (addresses) => this.#formation?.learnedOf(addresses),
      bootstrapped: (cluster) => this.#formation?.bootstrapped(cluster),
    });
  }

  #makeFormation(): ClusterFormation<Machine> {
    const options = { ...this.#options, seeds: this.seeds };
    return new ClusterFormation(options, {
      ...this.#deps,
      bootstrapRunner: this.#bootstrapRunner,
      peers: this.peers,
      requests: this.control.requests,
      send: (peer, message) => this.control.send(peer, message),
      became: (membership) => this.#became(membership),
      prober: this.#prober,
    });
  }

  #makeControl(): Control {
    return new Control({
      ...this.#deps,
      peers: this.peers,
      refs: this.#refs,
      replica: () => this.#replica,
      bootstrap: (peer, message) =>
        (this.#formation ?? this.#bootstrapRunner)?.message(peer, message),
      answerDiscovery: async (peer, seeds) => {
        if (this.#replica === null) return this.#formation?.state ?? 'waiting';
        return this.#search.lost.relationTo(peer, seeds);
      },
      removed: (index, canRejoin) => this.#removed(index, canRejoin),
    });
  }

  /** Starts running as a member, once this server's new membership is on disk. */
  #became({ membership, opened, lastIndex }: NewMembership<Machine>): void {
    const declined = this.#formation?.declined;
    this.#formation = null;
    if (lastIndex !== null) this.#catchUp = new CatchUp('joining', lastIndex, this.#deps);
    this.#begin(membership, opened).start(lastIndex === null);
    this.#search.start();
    this.#unused.start(declined);
  }

  /** Creates the `Replica` for an opened log. The caller must still call its `start`. */
  #begin(membership: Membership, opened: OpenedLog<Machine>): NodeReplica<Machine> {
    const isNew = this.#replica === null;
    const replica: NodeReplica<Machine> = new Replica(this.#options.replica, membership, opened, {
      ...this.#deps,
      clock: this.gossip.clock,
      refs: this.#refs,
      peers: this.peers,
      gossip: this.gossip,
      askMember: (...request) => this.control.askMember(...request),
      serve: this.#service.serve,
      combine: this.#service.combine,
      listener: this.#listener(() => replica),
      membership: (...parts) => this.#makeMembership(...parts),
    });
    this.control.memberMethods.set(termStartsRequest, (_, answer) =>
      answer(replica.history.answer()),
    );
    this.control.memberMethods.set(vacateRequest, (empty, answer) => {
      const moved = this.#deps.askClientsToLeave();
      this.#service.drain(() => void moved.then(() => answer(empty)), vacantMillis);
    });
    this.#replica = replica;
    this.#service.begun();
    if (isNew) {
      const { incarnation } = this.peers.self;
      const clusterIds = replica.origin.configuration.replaces?.map(({ clusterId }) => clusterId);
      if (clusterIds?.length) this.peers.announce({ replaces: { clusterIds } });
      this.peers.becameMember(membership.clusterId, membership.memberId, this.#unused.mayGiveUp);
      this.gossip.becameMember({ ...membership, incarnation });
      this.#reportMembers();
    }
    return replica;
  }

  #makeMembership(replica: Replica<Machine>, driver: Driver, configuration: Configuration) {
    return new MembershipRunner(replica.identity.memberId, configuration, {
      clock: this.gossip.clock,
      log: this.#deps.log,
      refs: this.#refs,
      gossip: this.gossip,
      driver,
      core: replica.core,
      policy: () => this.#policy.policy,
      isLinked: (peerId) => this.#deps.transport.isLinked(peerId),
      snapshotBytes: (id) => replica.snapshots.orders.snapshotBytes(id),
      tombstones: () => replica.machine.members.tombstones,
      joinBytes: () => replica.fullMembers.joinBytes,
      vacate: (id, done) => {
        const runs = replica.core.status().progress.get(id)?.recentlyActive === true;
        if (!runs && !this.#service.isUsed(this.peers.peerOf(id) ?? '')) return done();
        this.control.askMember(id, vacateRequest, new Uint8Array(), done);
      },
    });
  }

  // ---- transport events ----

  #handlers(): TransportHandlers {
    return {
      handshake: (peer, path) => this.peers.handshake(peer, path),
      handshakeDone: (peer, handshake, path) => this.#handshakeDone(peer, handshake, path),
      linkUp: (peer) => {
        this.#hasServed = true;
        for (const part of this.#parts) part.linkUp?.(peer);
      },
      linkDown: (peer) => {
        for (const part of this.#parts) part.linkDown?.(peer);
      },
      rejected: (peer, address, reason) => this.#search.rejectedBy(peer, address, reason),
      copyDetected: this.#deps.copyDetected,
      frames: (peer, channel, frames) => this.#frames(peer, channel, frames),
      published: (bytes) => this.gossip.published(bytes),
      discovered: (peer, addresses) => {
        if (peer === this.#deps.transport.self) return addresses.forEach(this.#ownKeyAt, this);
        (this.#formation ?? this.#search).discovered(peer, addresses);
      },
    };
  }

  #handshakeDone(peer: PeerId, handshake: Handshake, path: LinkPath): string | null {
    const reason = this.peers.handshakeDone(peer, handshake, path);
    if (reason === null) this.#others.accepted(handshake);
    else this.#search.rejected(peer, handshake, reason);
    if (reason === null) haltIfTold(this.#replica, peer, handshake);
    // The rest is only for repeated handshakes. The first handshake of a link precedes `linkUp`,
    // which handles it.
    if (reason !== null || !this.#deps.transport.isLinked(peer)) return reason;
    this.#formation?.seen(peer, handshake);
    this.control.handshakeRepeated(peer);
    this.#search.linkUp(peer);
    return null;
  }

  #ownKeyAt(address: string): void {
    const { transport, ownKeyAt } = this.#deps;
    if (!transport.addresses().includes(address)) ownKeyAt?.(address);
  }

  #frames(peer: PeerId, channel: Channel, frames: readonly Uint8Array[]): void {
    try {
      if (channel === 'gossip') this.gossip.frames(peer, frames);
      else if (channel === 'messages') this.#service.frames(peer, frames);
      else if (channel === 'control') for (const frame of frames) this.control.frame(peer, frame);
      else this.#replica?.frames(peer, channel, frames);
    } catch (error) {
      if (handleStoreError(error, this.#deps.log)) return;
      if (!(error instanceof WireError)) throw error;
      this.#deps.log.warn({ peer, channel, error: error.message }, 'unreadable message dropped');
    }
  }

  // ---- replica events ----

  #listener(replica: () => NodeReplica<Machine>): ReplicaListener<Machine> {
    const { log, fatal } = this.#deps;
    return {
      roleChanged: (role, term, leader) => {
        const name = replica().membership.nameOf(leader);
        this.leaders.changed(leader === noMember ? null : name, term);
        log.debug({ role, term, leader: name, hasLeader: leader !== noMember }, 'role changed');
      },
      applied: (index) => this.#applied(index),
      configurationApplied: (index, configuration) => {
        this.#configured(replica(), index, configuration);
      },
      hasListeners: () => this.#service.hasListeners,
      campaigned: () => this.leaders.campaigned(),
      ticked: (leader) => {
        this.leaders.ticked(() => replica().links.whyNoLeader());
        if (leader === noMember) return;
        this.#votes.ticked(replica().reads.hasBeenCurrent, this.#policy.policy.votersWanted);
      },
      halted: ({ kind, reason }) => {
        log.error({ reason }, 'this server takes no part in its cluster any more');
        this.leaders.changed(null);
        if (kind === 'replaced') this.peers.announce({ whyReplaced: reason });
      },
      replaced: (opened) => {
        const next = this.#begin(replica().identity, opened);
        next.start();
        // The snapshot contains entries that the former replica had not applied, so waiting clients
        // must be notified.
        this.#applied(next.machine.appliedIndex);
      },
      fatal,
    };
  }

  #applied(index: Index): void {
    this.#catchUp?.applied(index);
    this.#service.applied();
  }

  #configured(
    { identity: own, membership }: NodeReplica<Machine>,
    index: Index,
    configuration: Configuration,
  ): void {
    this.peers.committed(index, configuration);
    this.control.configured(index);
    this.#votes.configured();
    const joint = configuration.votersOutgoing.length > 0;
    const voters = configuration.voters.map((id) => membership.nameOf(id));
    const { log } = this.#deps;
    const fields = { index, voters, joint, reason: configuration.reason };
    // Only debug level for what tells an operator nothing new: changes that are applied again after
    // a start, and the first half of a joint change.
    if (joint || this.#catchUp?.includes(index)) log.debug(fields, 'membership');
    else log.info(fields, 'membership');
    // Configurations before this server's admission do not show whether it is a member.
    if (index < own.joinIndex) return;
    this.peers.reconcile(configuration);
    this.#reportMembers();
    if (configuration.members.some(({ id }) => id === own.memberId)) return;
    this.#removed(index, mayRejoin(configuration.reason));
  }

  #reportMembers(): void {
    const { members = [] } = this.#replica?.core.status().configuration ?? {};
    const others = members.filter(({ peerId }) => peerId !== this.#deps.transport.self);
    // A configuration without this server is older than its admission, or has removed it.
    if (others.length === members.length) return;
    const located = others.map(({ peerId }) => ({
      peerId,
      addresses: this.peers.addressesOf(peerId),
    }));
    this.#deps.otherMembers?.(located);
  }

  #removed(index: Index, canRejoin: boolean): void {
    // A halted member must keep its log, which an eviction would set aside.
    if (this.#removedAt !== null || this.#replica?.halted) return;
    this.#removedAt = index;
    this.control.removed();
    this.#deps.removed(index, canRejoin);
    this.#handover.stop();
  }

  // ---- for the service ----

  /** This server's replica; null until the server is in a cluster. A snapshot replaces it. */
  get replica(): Replica<Machine> | null {
    return this.#replica;
  }

  /** Whether this server is in no cluster, and only waits for servers that are not started yet. */
  get isEarly(): boolean {
    return this.#formation?.isEarly === true;
  }

  /** Whether this server is handing over before it stops. */
  get isStopping(): boolean {
    return this.#handover.hasBegun;
  }

  /** Notes for the status that this server has taken a client's command. */
  served(): void {
    this.#hasServed = true;
  }

  /** The `MemberRecord.backupAt` of each other member that takes backups. */
  othersBackupTimes(): readonly number[] {
    const others = this.status().members.filter(
      ({ peerId }) => peerId !== this.#deps.transport.self,
    );
    return others.flatMap(({ peerId }) => this.gossip.record(peerId)?.backupAt ?? []);
  }

  /** The cluster as this server sees it. */
  status(): ClusterStatus {
    const status = clusterStatus({
      peers: this.peers,
      gossip: this.gossip,
      roster: this.roster,
      clock: this.gossip.clock,
      selfPeerId: this.#deps.transport.self,
      replica: this.#replica,
      waitingFor: this.#formation?.waitingFor() ?? null,
      otherClusters: [
        ...this.#others.list(),
        ...this.strangers.clusters(this.peers.self.clusterName),
      ],
      leaderless: this.leaders.leaderless(),
      gossipSent: this.#deps.transport.gossipSent(),
      clients: this.#deps.clients?.() ?? 0,
      error: this.#deps.error?.() ?? null,
      isStopped: this.#isStopped,
    });
    const { run: id } = this.#options;
    const wallMillis = this.#deps.clock.wallMillis();
    const backup = backupStatus(status, this.gossip, wallMillis);
    const run = id === undefined ? {} : { run: { id, hasServed: this.#hasServed } };
    const waitingFor = status.self.waitingFor && this.#withSeedProblems(status.self.waitingFor);
    const self = { ...status.self, waitingFor, ...run, ...this.#deps.security?.() };
    const observed = { ...status, ...(backup && { backup }), self };
    const own = this.#replica === null ? [] : ownFindings(this.#replica, observed, this.gossip);
    return { ...observed, verdict: verdictOf(observed, own, wallMillis) };
  }

  /** Appends the problems of seed sources, such as DNS, that the line `waitingFor` does not name
   * yet. */
  #withSeedProblems(waitingFor: string): string {
    const problems = this.seeds.problems.filter((problem) => !waitingFor.includes(problem));
    return [waitingFor, ...problems].join('; ');
  }

  /** The error for requests while this server is in no cluster. */
  notMember(): ErrorInfo {
    const waitingFor = this.#withSeedProblems(this.#formation?.waitingFor() ?? 'its start');
    return {
      code: 'NOT_MEMBER',
      message: `this server has not joined a cluster yet; it waits for ${waitingFor}`,
      retryAfterMillis: 500,
    };
  }
}
