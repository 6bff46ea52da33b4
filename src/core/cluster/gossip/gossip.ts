/**
 * Gossip finds where each server is, and whether it is alive. This file joins the table of records,
 * the states of members, the probes and the updates to spread. Records go out over the broadcast
 * topic. Updates (suspicions and death reports) travel with probes, and new updates go to three
 * members at once. Lost gossip is found by comparing tables with one other server every few
 * seconds.
 *
 * Invariants: a record is accepted only with its author's signature; updates count only from
 * servers of this cluster; gossip never votes, elects or admits. Frames are small, and their number
 * per second does not depend on the number of servers.
 */

import type { BaseDeps } from '../../base/base-deps.ts';
import type { Timer } from '../../base/clock.ts';
import { WireError } from '../../base/encoding/wire-error.ts';
import type { Configuration, MemberId, MemberInfo } from '../../raft/types.ts';
import type { Peers } from '../../replica/links/peers.ts';
import { ProbeGraph } from '../../replica/links/probe-topology.ts';
import type { GossipOfReplica } from '../../replica/replica-ports.ts';
import { decodeGossip, type GossipBody } from '../../transport/messages/gossip-codec.ts';
import type {
  MemberRecord,
  SignedRecord,
  StateHash,
} from '../../transport/messages/member-record.ts';
import { decodeSignedRecord, encodeSignedRecord } from '../../transport/messages/record-codec.ts';
import type { PeerId, Transport } from '../../transport/transport.ts';
import type { DiskFitness } from '../../wire/status/problems.ts';
import { addressesForRemote } from '../../wire/status/remote-view.ts';
import type { Tags } from '../../wire/status/tags.ts';
import type { HealthSource } from '../membership/member-tracker.ts';
import type { GossipStatus } from '../membership/planner/plan.ts';
import { ClusterClock } from './cluster-clock.ts';
import { type GossipPorts, gossipTiming } from './gossip-options.ts';
import { AntiEntropy, GossipSender, shuffled, Updates } from './gossip-sender.ts';
import type { OtherClusters } from './other-clusters.ts';
import { Prober } from './prober.ts';
import { RecentEvents } from './recent-events.ts';
import { type OwnFacts, OwnRecord, RecordVerifier } from './record-verifier.ts';
import { Liveness } from './rules/liveness.ts';
import { LocalHealth } from './rules/local-health.ts';
import { RecordTable } from './rules/table.ts';

/** A shorter delay of the event loop is not reported, milliseconds: every busy server has one. */
const loopDelayReportedMillis = 64;

/** The shortest time between two records with new tags, milliseconds. Each record costs every
 * member the check of a signature. */
const tagsMillis = 100;

/** The fields of a server's gossip record that do not change while the process runs. */
type GossipSelf = Pick<
  MemberRecord,
  | 'clusterName'
  | 'incarnation'
  | 'name'
  | 'version'
  | 'machineVersion'
  | 'zone'
  | 'host'
  | 'role'
  | 'leavesOnStop'
>;

export interface GossipDeps extends BaseDeps, GossipPorts {
  readonly transport: Pick<
    Transport,
    'self' | 'addresses' | 'isLinked' | 'roundTripMillis' | 'send' | 'publish'
  >;
  readonly peers: Pick<Peers, 'isOfCluster' | 'recorded'>;
  readonly others: OtherClusters;
  /** Called when `members`, or the record or health of one, may have changed. @default ignored */
  readonly changed?: () => void;
}

/** One server's gossip: spreads the members' signed records, and detects failures (SWIM). */
export class Gossip implements GossipOfReplica, HealthSource {
  /** The members' clocks, as measured by probes. */
  readonly clock: ClusterClock;
  readonly #deps: GossipDeps;
  readonly #own: OwnRecord;
  readonly #table: RecordTable;
  readonly #liveness: Liveness;
  readonly #health = new LocalHealth();
  readonly #prober: Prober;
  readonly #sender: GossipSender;
  readonly #antiEntropy: AntiEntropy;
  readonly #updates: Updates;
  readonly #verifier: RecordVerifier;
  /** The recent crashes of each member. Every server counts crashes, so that a new leader knows
   * them too. */
  readonly #crashes = new RecentEvents<PeerId>();
  #configuration: Configuration | null = null;
  #graph: ProbeGraph | null = null;
  /** The peers that the prober has, joined by spaces. */
  #watched = '';
  /** Runs while new tags must wait; null: they may be sent at once. */
  #tagsTimer: Timer | null = null;
  #nextTags: Tags | null = null;
  #compareTimer: Timer | null = null;
  #running = false;

  constructor(self: GossipSelf, deps: GossipDeps) {
    this.#deps = deps;
    const { clock, rng, signer, transport } = deps;
    this.clock = new ClusterClock(transport.self, clock, deps.log);
    this.#own = new OwnRecord(firstFacts(self, clock.wallMillis()), clock.wallMillis(), signer);
    this.#table = new RecordTable({ peerId: transport.self, clusterName: self.clusterName });
    this.#liveness = new Liveness(transport.self, gossipTiming);
    this.#verifier = new RecordVerifier({
      clock,
      signer,
      table: this.#table,
      others: deps.others,
      ownSequence: () => this.#own.sequence,
    });
    const { loopDelayMillis, peers } = deps;
    const isOfCluster = (peer: PeerId): boolean => peers.isOfCluster(peer);
    const [liveness, health] = [this.#liveness, this.#health];
    this.#sender = new GossipSender({ clock, rng, transport, liveness, isOfCluster });
    const shared = {
      self: transport.self,
      own: this.#own,
      sender: this.#sender,
      clock,
      liveness,
      health,
    };
    this.#antiEntropy = new AntiEntropy({
      ...shared,
      table: this.#table,
      update: (update, from) => this.#updates.received(update, from, new Set()),
    });
    this.#updates = new Updates({
      ...shared,
      log: deps.log,
      refute: () => this.#refute(),
      probeNext: (peer) => this.#prober.next(peer),
      nameOf: (peer) => this.#nameOf(peer),
      changed: () => this.#changed(),
    });
    this.#prober = new Prober({
      ...shared,
      rng,
      loopDelayMillis,
      roundTripMillis: (peer) => deps.transport.roundTripMillis(peer),
      relays: (target) => this.relays(target),
      failed: (target) => this.#updates.suspectMember(target),
      clockRead: (...read) => this.clock.measured(...read),
    });
  }

  // ---- start and stop ----

  /** Starts gossip. The transport must have started before. */
  start(): void {
    this.#running = true;
    const addresses = addressesForRemote(this.#deps.transport.addresses());
    this.#own.update({ addresses, ...this.#diskUse() });
    this.#publish();
    this.#prober.start();
    this.#compareLater();
  }

  /** Tells the other members that this server has begun to stop, so that it gets no vote. */
  announceStop(phase: 'stopping' | 'leaving'): void {
    if (this.#running) this.#tellAll({ phase });
  }

  /** Tells the other members that this server shuts down normally, and stops gossip. */
  stop(): void {
    if (!this.#running) return;
    this.#tellAll({ leaving: true });
    this.#running = false;
    this.#sender.stop();
    this.#prober.stop();
    this.#compareTimer?.cancel();
    this.#updates.stop();
    this.#tagsTimer?.cancel();
    this.#deps.changed?.();
  }

  /** Puts the cluster id and the member id into this server's record, once it has become a
   * member. */
  becameMember(self: { clusterId: string; memberId: MemberId; incarnation: string }): void {
    this.#table.joined(self.clusterId);
    const { clusterId, memberId, incarnation } = self;
    this.updateRecord({ clusterId, memberId, incarnation });
  }

  /** Takes the active Raft configuration, whose members gossip watches from now on. */
  configured(configuration: Configuration): void {
    const { self } = this.#deps.transport;
    this.#configuration = configuration;
    const others = configuration.members
      .map(({ peerId }) => peerId)
      .filter((peerId) => peerId !== self);
    this.#sender.members = others;
    this.#crashes.keep((peer) => others.includes(peer));
    this.clock.configured(configuration);
    this.#table.configured(configuration.members);
    const held = others.map((peerId): [string, { sequence: number; leaving: boolean }] => {
      const record = this.#table.get(peerId)?.record;
      // A record that a server published before it was a member does not count as a sign of life.
      const sequence = record === undefined || record.clusterId === null ? 0 : record.sequence;
      return [peerId, { sequence, leaving: record?.leaving ?? false }];
    });
    this.#liveness.configured(new Map(held), this.#deps.clock.monotonicMillis());
    this.#graph = new ProbeGraph(configuration);
    this.#changed();
  }

  /** Replaces this server's tags. Of tags that change faster than `tagsMillis`, the last count. */
  setTags(tags: Tags): void {
    this.#nextTags = tags;
    if (this.#tagsTimer !== null) return;
    this.#nextTags = null;
    if (!this.#running) return this.updateRecord({ tags });
    this.#tellAll({ tags });
    this.#tagsTimer = this.#deps.clock.after(tagsMillis, () => {
      this.#tagsTimer = null;
      if (this.#nextTags !== null) this.setTags(this.#nextTags);
    });
  }

  /** Publishes the state of this server's disk in its gossip record. */
  disk(fitness: DiskFitness): void {
    this.updateRecord({ disk: fitness });
  }

  /** Reports the hash of this server's state at an entry. */
  stateHash(reported: StateHash): void {
    this.updateRecord({ stateHash: reported });
  }

  /** Changes fields of this server's own record, and publishes the record if anything differs. */
  updateRecord(facts: Partial<OwnFacts>): void {
    if (this.#own.update(facts)) this.#publish();
  }

  // ---- questions ----

  /** The members of the active configuration; none unless gossip runs. */
  get members(): readonly MemberInfo[] {
    return (this.#running && this.#configuration?.members) || [];
  }

  isDiskFull(peer: PeerId): boolean {
    return this.#table.get(peer)?.record.disk === 'full';
  }

  health(peer: PeerId): GossipStatus {
    if (peer === this.#deps.transport.self) return { update: 'alive', deadForMillis: 0 };
    const now = this.#deps.clock.monotonicMillis();
    return {
      update: this.#liveness.stateOf(peer),
      deadForMillis: this.#liveness.deadForMillis(peer, now),
    };
  }

  crashesAgoMillis(peer: PeerId): readonly number[] {
    return this.#crashes.agoMillis(peer, this.#deps.clock.monotonicMillis());
  }

  /** The names of members that suspect a peer. */
  suspectedBy(peer: PeerId): readonly string[] {
    return this.#liveness.suspectedBy(peer).map((reporter) => this.#nameOf(reporter));
  }

  record(peer: PeerId): MemberRecord | null {
    if (peer === this.#deps.transport.self) return this.#own.signed.record;
    return this.#table.get(peer)?.record ?? null;
  }

  /** Whether this server's local health (Lifeguard) is good enough to trust its judgement of
   * others. */
  localHealthGood(): boolean {
    return this.#health.isGood;
  }

  /** Peers that can reach the target for this server: alive, and linked with both. */
  relays(target: PeerId): readonly PeerId[] {
    if (this.#graph === null) return [];
    const { links } = this.#graph.of(target);
    return this.#sender
      .linkedMembers()
      .filter((peer) => links.has(peer) && !this.#liveness.isGone(peer));
  }

  // ---- the transport's events ----

  linkUp(peer: PeerId): void {
    if (!this.#running) return;
    this.#sender.report(peer, [this.#own.signed]);
    if (this.#deps.peers.isOfCluster(peer)) this.#antiEntropy.begin(peer);
  }

  linkDown(peer: PeerId): void {
    this.#prober.next(peer);
  }

  /** Handles a message of the broadcast topic. The bytes can come from anyone, and contain
   * anything. */
  published(bytes: Uint8Array): void {
    if (!this.#running) return;
    try {
      this.#record(decodeSignedRecord(bytes), null);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
    }
  }

  /** Handles frames of the gossip channel. @throws WireError for bytes that are no frame. */
  frames(peer: PeerId, frames: readonly Uint8Array[]): void {
    if (!this.#running) return;
    for (const bytes of frames) {
      const { body, updates, records } = decodeGossip(bytes);
      for (const record of records) this.#record(record, peer);
      // From peers outside the cluster, only signed records, pings and acks count.
      if (this.#deps.peers.isOfCluster(peer)) {
        const lackedThere = new Set<PeerId>();
        for (const update of updates) this.#updates.received(update, peer, lackedThere);
        this.#antiEntropy.sendRecords(peer, lackedThere);
        this.#body(peer, body);
      } else if (body.type === 'ping') this.#prober.pinged(peer, body.nonce);
      else if (body.type === 'ack') this.#prober.acked(peer, body);
    }
  }

  #body(peer: PeerId, body: GossipBody): void {
    switch (body.type) {
      case 'ping':
        this.#prober.pinged(peer, body.nonce);
        return this.#compareSequence(peer, body.sequence, peer);
      case 'ack': {
        const subject = this.#prober.acked(peer, body);
        if (subject !== null) this.#compareSequence(subject, body.sequence, peer);
        return;
      }
      case 'ask':
        return this.#prober.asked(peer, body.nonce, body.target);
      case 'nack':
        return this.#prober.nacked(peer, body.nonce);
      case 'summary':
        return this.#antiEntropy.summary(peer, body.hash);
      case 'digest':
        return this.#antiEntropy.digest(peer, body.rows);
      case 'want':
        return this.#antiEntropy.sendRecords(peer, body.peerIds);
      case 'report':
        return;
    }
  }

  // ---- records ----

  #publish(): void {
    if (!this.#running) return;
    this.#deps.transport.publish(encodeSignedRecord(this.#own.signed));
    this.#deps.changed?.();
  }

  /** Chooses the peers to probe again, after the members or their states have changed. */
  #changed(): void {
    const running = this.#sender.members.filter((peer) => {
      return this.#liveness.stateOf(peer) !== 'unknown' && !this.#liveness.isGone(peer);
    });
    const watched = this.#graph?.watchedBy(this.#deps.transport.self, new Set(running)) ?? [];
    // New peers begin a new round. With one for each record, some peer might never get its turn.
    if (watched.join(' ') !== this.#watched) this.#prober.watch(watched);
    this.#watched = watched.join(' ');
    this.#deps.changed?.();
  }

  /** Changes this server's record, and also sends it directly, which is faster than the
   * broadcast. */
  #tellAll(facts: Partial<OwnFacts>): void {
    this.updateRecord(facts);
    for (const peer of this.#sender.members) this.#sender.report(peer, [this.#own.signed]);
  }

  #record(signed: SignedRecord, from: PeerId | null): void {
    const { record } = signed;
    const { clock, log, peers } = this.#deps;
    const before = this.#table.get(record.peerId)?.record;
    const verdict = this.#verifier.take(signed, from !== null && peers.isOfCluster(from));
    if (verdict === 'dropped') return;
    if (verdict === 'ours') {
      log.debug(
        { sequence: record.sequence },
        'the other servers had a newer record of this server',
      );
      this.#own.jumpAbove(record.sequence, this.#deps.rng);
      return this.#refute();
    }
    peers.recorded(record.peerId, record.addresses);
    // A member has crashed if it has started again without having announced a normal shutdown.
    const hasCrashed = before?.leaving === false && before.startedAt !== record.startedAt;
    if (hasCrashed && this.#sender.members.includes(record.peerId)) {
      this.#crashes.add(record.peerId, clock.monotonicMillis());
    }
    if (record.clusterId === null) return;
    const refuted = this.#liveness.recorded(record.peerId, record, clock.monotonicMillis());
    this.#changed();
    if (!refuted) return;
    log.debug({ server: record.name }, 'a suspected member is alive');
    this.#sender.passOnRefutation(signed);
  }

  #refute(): void {
    this.#publish();
    this.#sender.passOnRefutation(this.#own.signed);
  }

  /**
   * Compares the sequence number that `subject` has reported for its own record with the record
   * held here, and requests or sends the newer record.
   * @param peer the sender: `subject` itself, or the relay of an indirect probe
   */
  #compareSequence(subject: PeerId, sequence: number, peer: PeerId): void {
    const held = this.#table.sequenceOf(subject);
    if (sequence > held) this.#sender.send(peer, { type: 'want', peerIds: [subject] });
    // A restarted server may not know its own highest sequence number, so it is sent its record.
    else if (sequence < held && peer === subject) this.#antiEntropy.sendRecords(peer, [subject]);
  }

  // ---- what changes by itself ----

  #compareLater(): void {
    const { clock, rng } = this.#deps;
    const { compareMillis } = gossipTiming;
    // Random, so that servers started together do not compare at the same time.
    const delay = compareMillis * 0.8 + rng.below(Math.ceil(compareMillis * 0.4));
    this.#compareTimer = clock.after(delay, () => {
      this.#refresh();
      const [peer] = shuffled(this.#sender.linkedMembers(), rng);
      if (peer !== undefined) this.#antiEntropy.begin(peer);
      this.#compareLater();
    });
  }

  /** Updates the measured fields of this server's record. This happens only every few seconds, and
   * ignores small changes, because each change sends a record to every server. */
  #refresh(): void {
    const { transport, loopDelayMillis } = this.#deps;
    const late = loopDelayMillis();
    // The delay is rounded to a power of two, so that small variations do not change the record.
    const rounded = late < loopDelayReportedMillis ? 0 : 2 ** Math.round(Math.log2(late));
    this.updateRecord({
      addresses: addressesForRemote(transport.addresses()),
      loopDelayMillis: rounded,
      localHealth: this.#health.isGood ? 0 : this.#health.score,
      ...this.#diskUse(),
    });
  }

  #diskUse(): Pick<MemberRecord, 'diskPercent'> {
    const diskPercent = this.#deps.diskPercent?.() ?? null;
    return diskPercent === null ? {} : { diskPercent };
  }

  #nameOf(peer: PeerId): string {
    return this.#configuration?.members.find(({ peerId }) => peerId === peer)?.name ?? peer;
  }
}

/** This server's record before it is a member. */
function firstFacts(self: GossipSelf, wallMillis: number): OwnFacts {
  return {
    clusterName: self.clusterName,
    incarnation: self.incarnation,
    name: self.name,
    version: self.version,
    machineVersion: self.machineVersion,
    zone: self.zone,
    host: self.host,
    role: self.role,
    ...(self.leavesOnStop && { leavesOnStop: true }),
    startedAt: Math.max(0, Math.floor(wallMillis)),
    writeMillis: 0,
    unlinkedVoters: 0,
    unlinked: [],
    unhealthy: [],
    clusterId: null,
    memberId: null,
    addresses: [],
    loopDelayMillis: 0,
    localHealth: 0,
    disk: 'well',
    standbys: null,
    stateHash: null,
    phase: 'running',
    leaving: false,
  };
}
