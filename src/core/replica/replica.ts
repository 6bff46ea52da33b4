/**
 * One copy of the state: one Raft core over one log and one state machine, with all parts that work
 * on them. A new `Replica` begins when a cluster admits the server, when the server opens a data
 * directory with a membership, and after a snapshot is installed. So a log is always opened in the
 * same way, and never replaced under a running core. The replica stops as a whole. It contains no
 * logic of its own: it passes each effect of the core to the part concerned.
 *
 * Invariant: only one `Replica` runs at a time. Its term, vote and acknowledgements are on disk,
 * and the next `Replica` reads them.
 */

import type { BaseDeps } from '../base/base-deps.ts';
import type { Format } from '../base/encoding/format.ts';
import type { ErrorInfo } from '../base/errors.ts';
import type { Usage } from '../base/metrics/usage.ts';
import type { Rng } from '../base/rng.ts';
import type { ReplyOf, StateMachine } from '../machine/state-machine.ts';
import type { MachineVersions } from '../machine/versions.ts';
import { RaftCore, type RaftOptions } from '../raft/core.ts';
import type { Role } from '../raft/effects.ts';
import type { Message } from '../raft/messages.ts';
import {
  type Configuration,
  type Entry,
  type Index,
  type LogBase,
  type MemberId,
  type Membership,
  noMember,
  type Term,
} from '../raft/types.ts';
import type { Halt } from '../storage/codecs/notes-codec.ts';
import type { LogStore, WriteTimes } from '../storage/log/log-store.ts';
import type { Channel, PeerId, Transport } from '../transport/transport.ts';
import { type AppliedListener, Applier, type ApplierDeps } from './consensus/applier.ts';
import {
  Driver,
  type DriverEvents,
  logNote,
  type Refs,
  type RejectedRequest,
} from './consensus/driver.ts';
import { Reads } from './consensus/reads.ts';
import { Requests, type RequestsDeps } from './consensus/requests.ts';
import { RoundTripTracker } from './consensus/round-trip-tracker.ts';
import { VersionGate } from './consensus/version-gate.ts';
import { closeOpened, type DataDirectory, type OpenedLog } from './data-directory.ts';
import { DiskAlarm } from './health/disk-alarm.ts';
import { FullMembers } from './health/full-members.ts';
import { HistoryGuard } from './health/history-guard.ts';
import { StateCheck, strangeState } from './health/state-check.ts';
import { ForwardedQueue } from './links/forwarded-queue.ts';
import { MemberLinks } from './links/member-links.ts';
import type { Peers } from './links/peers.ts';
import type { AskMember, PartDeps } from './part-deps.ts';
import {
  type GossipOfReplica,
  type MembershipChanges,
  type ReplicaView,
  stopping,
} from './replica-ports.ts';
import { noService, type ReplicaPart, type ReplicaService } from './replica-service.ts';
import { MemberSnapshots, type MemberSnapshotsOptions } from './snapshots/member-snapshots.ts';

/** Settings of a replica. */
export interface ReplicaOptions extends MemberSnapshotsOptions {
  readonly raft: RaftOptions;
  /** The versions of the state machine that this program supports. */
  readonly versions: MachineVersions;
  /** The length of one tick of the Raft core, milliseconds. */
  readonly tickMillis: number;
  /** How often a leader has the members' states compared, milliseconds; 0: never. */
  readonly stateCheckMillis: number;
}

export interface ReplicaDeps<
  Machine extends StateMachine = StateMachine,
  Changes extends MembershipChanges = MembershipChanges,
> extends BaseDeps,
    Pick<ApplierDeps, 'meters'>,
    Pick<RequestsDeps<ReplyOf<Machine>>, 'combine'>,
    PartDeps<'diskSpace'> {
  readonly rng: Rng;
  readonly refs: Refs;
  readonly transport: Transport;
  readonly peers: Peers;
  /** Gossip, which reports the members' health, and publishes this member's state. */
  readonly gossip: GossipOfReplica;
  readonly directory: Pick<DataDirectory<Machine>, 'openIncoming' | 'installIncoming'>;
  /**
   * Called when a majority has another state than this member (state-check.ts), or this member's
   * store is damaged. The server must not continue from its local data, now or after a restart.
   * @param reason one line.
   */
  readonly distrusted: (reason: string) => void;
  readonly askMember: AskMember;
  readonly listener: ReplicaListener<Machine>;
  /** Creates the part that changes the members. It is called while the replica is constructed, so
   * it may keep `replica`, but use only its `identity`, `core` and `machine` at once. */
  readonly membership: (
    replica: Replica<Machine>,
    driver: Driver,
    configuration: Configuration,
  ) => Changes;
  /** Creates the service's parts, also while the replica is constructed. The replica then has no
   * `versions`, `states`, `history` and `snapshots` yet. @default it has no service */
  readonly serve?:
    | ((replica: Replica<Machine>, opened: OpenedLog<Machine>) => ReplicaService<ReplyOf<Machine>>)
    | undefined;
}

/** Receives the events of a replica. */
export interface ReplicaListener<Machine extends StateMachine> {
  roleChanged(role: Role, term: Term, leader: MemberId): void;
  /** Called after a batch of log entries was applied, with the index of the last entry. */
  applied(index: Index): void;
  configurationApplied(index: Index, configuration: Configuration): void;
  /** Whether any client waits for changes of the state, for example with a watch. */
  hasListeners(): boolean;
  /** Called when this server begins an election. */
  campaigned(): void;
  /** Called once per Raft tick. `leader` is `noMember` when no leader is known. */
  ticked(leader: MemberId): void;
  /** Called when this replica has stopped and installed a snapshot. A new `Replica` must begin on
   * `opened`. */
  replaced(opened: OpenedLog<Machine>): void;
  /** Called when this member has ceased to take part in its cluster (`Replica.halt`). */
  halted(halt: Halt): void;
  fatal(reason: string): void;
}

/** One copy of the state. */
export class Replica<
  Machine extends StateMachine = StateMachine,
  Changes extends MembershipChanges = MembershipChanges,
> implements ReplicaView<Changes>
{
  readonly identity: Membership;
  readonly origin: LogBase;
  readonly core: RaftCore;
  readonly machine: Machine;
  readonly links: MemberLinks<ReplyOf<Machine>>;
  readonly requests: Requests<ReplyOf<Machine>>;
  readonly reads: Reads;
  readonly membership: Changes;
  readonly roundTrips: RoundTripTracker;
  readonly alarm: DiskAlarm;
  readonly snapshots: MemberSnapshots;
  readonly versions: VersionGate;
  readonly states: StateCheck;
  /** Brings back this member, or the members that it leads, from a full disk. */
  readonly fullMembers: FullMembers;
  readonly history: HistoryGuard;
  readonly service: ReplicaService<ReplyOf<Machine>>;
  readonly #options: ReplicaOptions;
  readonly #deps: ReplicaDeps<Machine>;
  readonly #store: LogStore;
  readonly #opened: Pick<OpenedLog, 'store' | 'state' | 'notes'>;
  readonly #driver: Driver;
  readonly #applier: Applier;
  /** All parts, in the order in which they receive events. */
  readonly #parts: readonly ReplicaPart[];
  #stopped: ErrorInfo | null = null;
  #halt: Halt | null = null;
  /** Aborts the installation of a snapshot; null: no installation has begun. */
  #installation: AbortController | null = null;
  /** Resolves the promise of `stop`. Set only if the server stops during the installation of a
   * snapshot. */
  #closed: (() => void) | null = null;
  /** True after a snapshot could not be installed. The log and the store are closed then, and no
   * other `Replica` takes over, so `stop` has nothing to close. */
  #hasFailedToInstall = false;

  constructor(
    options: ReplicaOptions,
    identity: Membership,
    opened: OpenedLog<Machine>,
    deps: ReplicaDeps<Machine, Changes>,
  ) {
    const { clock, log, gossip, peers, transport } = deps;
    const { store, recovered } = opened;
    const { memberId: self, joinIndex } = identity;
    this.identity = identity;
    this.origin = recovered.origin;
    this.#options = options;
    this.#deps = deps;
    this.#store = store;
    this.machine = opened.state.machine;
    this.#opened = { store, state: opened.state, notes: opened.notes };
    const { machine } = this;
    const { configurationIndex: index, configuration } = recovered.base;
    const newest = recovered.configurations.at(-1) ?? { index, configuration };
    // The second newest configuration is known to be committed, because no change begins before the
    // previous change is committed (Raft thesis 4.1).
    const committed = recovered.configurations.at(-2) ?? { index, configuration };
    peers.committed(committed.index, committed.configuration);
    this.core = new RaftCore(options.raft, {
      self,
      joinIndex,
      seed: deps.rng.uint32(),
      ...recovered,
      applied: machine.appliedIndex,
      timeMillis: machine.timeMillis,
    });
    const { core } = this;
    const queue = new ForwardedQueue(deps.clock, () => this.isApplying, machine.formats.isUrgent);
    const reply = machine.formats.reply as Format<ReplyOf<Machine>>;
    this.links = new MemberLinks(identity, { core, peers, transport, log, queue, reply });
    this.#driver = new Driver(options.tickMillis, {
      core,
      store,
      clock,
      tracer: deps.meters?.tracer,
      events: this.#events(),
    });
    const driver = this.#driver;
    this.roundTrips = new RoundTripTracker(options.tickMillis, { transport, driver, clock });
    this.requests = this.#makeRequests();
    const { requests } = this;
    this.reads = this.#makeReads();
    this.membership = deps.membership(this, driver, newest.configuration);
    const parts = { clock, core, requests, machine };
    const expectsRoom = (): boolean => this.fullMembers.expectsRoom;
    this.alarm = new DiskAlarm({ ...parts, self, log, store, gossip, expectsRoom });
    this.fullMembers = this.#makeFullMembers();
    store.watchSpace((shortage) => this.alarm.changed(shortage));
    this.service = deps.serve?.(this, opened) ?? noService;
    [this.versions, this.states] = this.#makeGuards();
    this.history = this.#makeHistoryGuard();
    this.#applier = this.#makeApplier();
    this.snapshots = this.#makeSnapshots(opened);
    opened.state.store.onDamage = (reason) => this.#storeDamaged(reason);
    this.#parts = this.#inOrder();
  }

  #inOrder(): readonly ReplicaPart[] {
    return [
      this.roundTrips,
      this.requests,
      ...this.service.earlyParts,
      this.reads,
      this.membership,
      this.alarm,
      this.versions,
      this.#applier,
      this.history,
      this.states,
      ...this.service.lateParts,
      this.snapshots,
      this.#driver,
    ];
  }

  /**
   * Starts the Raft core.
   * @param isBootstrapped whether this server has just founded the cluster, alone or with others;
   * see `RaftCore.start`
   */
  start(isBootstrapped = false): void {
    // A state machine that was restored from disk does not apply its configurations again. The
    // newest is reported here, because it may have removed this server.
    if (this.machine.appliedIndex > this.origin.index) {
      const { index, configuration } = this.machine.configuration();
      this.#deps.listener.configurationApplied(index, configuration);
    }
    this.#driver.start(isBootstrapped);
    const { halt = null } = this.#opened.notes?.notes ?? {};
    if (halt !== null) return this.halt(halt);
    // After a crash, the state is that of the last checkpoint. If no leader ever came, a backup of
    // this server would lack all writes since then.
    this.#driver.input({ type: 'committed', ...this.history.committed });
  }

  /** Ends this member's part in its cluster, also for later starts. Its log and its state stay as
   * they are, for an operator. It serves only its status and stale reads. */
  halt(halt: Halt): void {
    if (this.#halt !== null || this.#stopped !== null) return;
    this.#halt = halt;
    for (const part of this.#parts) part.stop?.({ code: 'NO_LEADER', message: halt.reason });
    this.#opened.notes?.change({ halt });
    this.#deps.listener.halted(halt);
  }

  /** Why this member would take no writes as the leader (`MemberRecord.stoppage`). */
  get stoppage(): 'limit' | 'stalled' | undefined {
    return this.service.isFull ? 'limit' : this.alarm.isStalled ? 'stalled' : undefined;
  }

  /** Why this member has halted; null: it has not. */
  get halted(): Halt | null {
    return this.#halt;
  }

  /** Whether the state machine has not yet applied the log up to this member's own admission. */
  get isBehindJoin(): boolean {
    return this.machine.appliedIndex < this.identity.joinIndex;
  }

  /** Whether more log entries are committed than can be applied in this turn of the event loop. */
  get isApplying(): boolean {
    return this.#applier.isBusy;
  }

  get durableTerm(): Term {
    return this.#driver.durableTerm;
  }

  /** Stops the replica: answers waiting requests with an error, and closes the log. */
  stop(): Promise<void> {
    return new Promise((closed) => {
      if (this.#hasFailedToInstall) return closed();
      if (this.#installation === null) return this.#end(stopping, closed);
      this.#closed = closed;
      this.#installation.abort();
    });
  }

  #end(error: ErrorInfo, closed: () => void): void {
    this.#stopped = error;
    if (this.#halt === null) for (const part of this.#parts) part.stop?.(error);
    this.snapshots.close(() => closeOpened(this.#opened, closed));
  }

  /** Stops applying and answering after the store was found damaged, and reports the damage. The
   * state machine may be in the middle of an entry, so its state cannot be used. */
  #storeDamaged(reason: string): void {
    this.#stopped = stopping;
    this.#applier.stop();
    const advice = 'a cluster of one server needs its backup';
    this.#deps.distrusted(`the store is damaged (${reason}); ${advice}`);
  }

  /** Reports a fatal error, unless the store is damaged. Damage makes other parts fail too, and
   * must end in a repair, not in an exit. */
  #fatal(reason: string): void {
    if (!this.#opened.state.store.isDamaged) this.#deps.listener.fatal(reason);
  }

  /** The error for requests after the replica has stopped; null while it runs. */
  get stopped(): ErrorInfo | null {
    return this.#stopped;
  }

  /** Installs a received snapshot that goes further than the log. This `Replica` stops first, so
   * that a new `Replica` can begin from the snapshot. */
  #install({ index, term }: LogBase): void {
    const { directory, listener, log, clock } = this.#deps;
    const beganAt = clock.monotonicMillis();
    log.debug({ index, term }, 'installing a snapshot');
    this.#installation = new AbortController();
    const { signal } = this.#installation;
    const install = (): void => {
      directory.installIncoming(this.identity, signal, (error, opened) => {
        if (opened === null) {
          if (this.#closed !== null) return this.#closed();
          this.#hasFailedToInstall = true;
          if (error?.code === 'DAMAGED') return this.#deps.distrusted(error.message);
          return listener.fatal(`the snapshot cannot be installed: ${error?.message}`);
        }
        const millis = Math.round(clock.monotonicMillis() - beganAt);
        // A failed installation has left the log unchanged, and the leader will send a snapshot
        // again.
        if (error !== null) log.warn({ error: error.message }, 'snapshot not installed');
        else log.info({ index, term, millis }, 'snapshot installed');
        if (this.#closed !== null) return closeOpened(opened, this.#closed);
        listener.replaced(opened);
      });
    };
    this.#end(installing, install);
  }

  // ---- reports ----

  /** How long writes to the log take on this disk. */
  writeTimes(): WriteTimes {
    return this.#store.writeTimes();
  }

  /** How much of each resource limit is used. */
  usages(): readonly Usage[] {
    const used = this.core.status().uncommittedBytes;
    const limit = this.#options.raft.uncommittedBytesMax;
    return [
      ...this.requests.usages(),
      this.#driver.usage,
      this.snapshots.receiver.usage,
      { name: 'uncommitted', unit: 'bytes', used, limit, overflows: null },
    ];
  }

  // ---- network events ----

  /** Receives frames from another member. @throws WireError for invalid bytes. */
  frames(peer: PeerId, channel: Channel, frames: readonly Uint8Array[]): void {
    for (const frame of frames) {
      if (channel === 'forward') this.links.forwarded(peer, frame, this.requests);
      else if (channel === 'snapshot') this.snapshots.frame(peer, frame);
      else this.#message(this.links.messageIn(peer, frame));
    }
  }

  #message(message: Message | null): void {
    if (message === null || this.#halt !== null || !this.history.admits(message)) return;
    if (this.alarm.admits(message)) this.#driver.message(message);
  }

  linkUp(peer: PeerId): void {
    this.requests.releaseHeld();
    const member = this.#deps.peers.peerHandshake(peer)?.memberId ?? noMember;
    if (member !== noMember && this.#halt === null) this.history.linkUp(member);
  }

  linkDown(peer: PeerId): void {
    const member = this.#deps.peers.peerHandshake(peer)?.memberId ?? noMember;
    if (member === noMember || this.#halt !== null) return;
    for (const part of this.#parts) part.linkDown?.(member);
  }

  // ---- core events ----

  #events(): DriverEvents {
    const { listener, peers, gossip } = this.#deps;
    return {
      applyUpTo: (index) => this.#applier.applyUpTo(index),
      answerRead: (ref, index) => this.reads.answered(ref, index),
      accepted: (ref, index, term) => {
        if (!this.requests.accepted(ref, index, term)) this.membership.accepted(ref, index);
      },
      rejected: (request) => this.#rejected(request),
      configured: (configuration) => {
        this.roundTrips.configured(configuration);
        peers.follow(configuration);
        gossip.configured(configuration);
        this.membership.configured(configuration);
      },
      roleChanged: (role, term, leader) => {
        const leads = role === 'leader';
        const { isHandover } = this.core;
        this.requests.leaderChanged(leader, isHandover, () => leads && this.versions.elected());
        if (leader !== noMember) this.reads.leaderFound();
        this.service.roleChanged(leads, term, leader);
        this.membership.roleChanged(leads, term, leader);
        this.alarm.roleChanged(leads);
        this.history.roleChanged(isHandover);
        listener.roleChanged(role, term, leader);
      },
      sendSnapshot: (to) => this.snapshots.orders.order(to),
      note: (note) => {
        if (note.event === 'campaign') listener.campaigned();
        // The votes and appends of this step leave first, because writes may wait for them.
        this.#deps.clock.afterTurn(() => logNote(note, this.#deps.log, peers));
      },
      ticked: () => {
        for (const part of this.#parts) part.ticked?.();
        listener.ticked(this.core.leader);
      },
      hasListeners: () => listener.hasListeners(),
      send: (message, followsEntries) => this.links.send(message, followsEntries),
      fatal: (reason) => this.#fatal(reason),
    };
  }

  #rejected(request: RejectedRequest): void {
    if (this.requests.rejected(request)) return;
    if (this.reads.rejected(request)) return;
    this.membership.rejected(request);
  }

  // ---- creation of the parts ----

  #makeApplier(): Applier {
    const { machine, core } = this;
    const { clock, listener, meters } = this.#deps;
    const applied: AppliedListener = {
      applied: (entry: Entry, reply: ReplyOf<Machine> | null) => {
        this.requests.applied(entry, reply);
        this.service.applied(entry, reply);
        this.snapshots.checkpointer.applied(entry);
        this.history.applied(entry);
        if (reply?.kind === 'stateChecked') this.states.checkAsked();
        if (entry.configuration === null) return;
        this.membership.configurationApplied(entry.index, entry.configuration);
        listener.configurationApplied(entry.index, entry.configuration);
      },
      sliceEnded: (index) => {
        this.#driver.input({ type: 'applied', index });
        this.reads.applied(index);
        this.requests.appliedUpTo(index);
        this.snapshots.checkpointer.poll();
        listener.applied(index);
      },
      fatal: (reason) => this.#fatal(reason),
    };
    const newestVersion = this.#options.versions.newest;
    const parts = { machine, core, store: this.#store, clock, meters };
    const hasRoom = (): boolean => this.snapshots.checkpointer.hasRoom;
    return new Applier({ ...parts, newestVersion, hasRoom, listener: applied });
  }

  #makeRequests(): Requests<ReplyOf<Machine>> {
    const { clock, refs, combine } = this.#deps;
    return new Requests(this.identity.memberId, {
      clock,
      refs,
      combine,
      formats: this.machine.formats,
      driver: this.#driver,
      port: this.links,
      gate: (command) => this.versions.error(command),
      quota: (command) => this.service.admit(command),
      electionMillis: () => this.core.electionTimeoutTicks * this.#options.tickMillis,
      reach: () => this.alarm.reach,
    });
  }

  #makeReads(): Reads {
    const { clock, refs, meters } = this.#deps;
    return new Reads(this.machine.appliedIndex, {
      clock,
      refs,
      tracer: meters?.tracer,
      driver: this.#driver,
      reach: () => this.alarm.reach,
      noLeader: () => this.links.noLeader(),
      otherLeader: () =>
        this.core.status().role === 'leader' ? undefined : this.links.leaderHint(),
    });
  }

  /** Creates the parts that protect the state machine: the gate for its version, and the check that
   * all members have equal states. */
  #makeGuards(): readonly [VersionGate, StateCheck] {
    const { core, machine, requests, membership, service } = this;
    const { versions, stateCheckMillis } = this.#options;
    const { clock, log, gossip, transport, distrusted } = this.#deps;
    const execute = requests.execute.bind(requests);
    const parts = { clock, log, gossip, core, machine, execute };
    return [
      new VersionGate(versions, { ...parts, service, membership }),
      new StateCheck(stateCheckMillis, {
        ...parts,
        selfPeerId: transport.self,
        differs: (index, majority) => distrusted(strangeState(index, majority)),
      }),
    ];
  }

  #makeFullMembers(): FullMembers {
    const { core, machine, alarm } = this;
    const { gossip } = this.#deps;
    return new FullMembers({
      ...this.#deps,
      self: this.identity.memberId,
      core,
      machine,
      alarm,
      room: this.#opened.state.store.room,
      wal: this.#opened.store,
      lacksSnapshotSpace: () => this.snapshots.receiver.line !== null,
      reports: () =>
        core.status().configuration.members.flatMap(({ peerId }) => gossip.record(peerId) ?? []),
    });
  }

  #makeHistoryGuard(): HistoryGuard {
    return new HistoryGuard(this.machine.appliedIndex, this.origin.index, {
      ...this.#deps,
      self: this.identity.memberId,
      core: this.core,
      durableTerm: () => this.durableTerm,
      file: this.#opened.notes,
      lost: (reason) => this.halt({ kind: 'lost', reason }),
    });
  }

  #makeSnapshots({ store, recovered, state, snapshots, scrub }: OpenedLog): MemberSnapshots {
    return new MemberSnapshots(this.#options, recovered.base, {
      ...this.#deps,
      identity: this.identity,
      machine: this.machine,
      core: this.core,
      driver: this.#driver,
      store,
      snapshots,
      rows: state.store,
      applier: this.#applier,
      scrub: scrub ?? null,
      membership: this.membership,
      newestVersion: this.#options.versions.newest,
      shortage: () => this.alarm.line,
      install: (base) => this.#install(base),
      // A full member may be evicted and join again, and must not replay the whole history then.
      mustCompact: () =>
        this.fullMembers.leadsSome && this.core.status().baseIndex === this.origin.index,
      trustsLeader: () => this.history.trustsLeader,
      fatal: (reason) => this.#fatal(reason),
    });
  }
}

/** The error for clients while a snapshot is installed. */
const installing: ErrorInfo = {
  code: 'NOT_LEADER',
  message: 'this server is installing a snapshot: ask another one',
  retryAfterMillis: 200,
};
