/**
 * The replicated state machine. It applies every committed entry in log order and answers each
 * command with a reply or an error. The machine never throws because of a command's content: such
 * an error is a result like any other, equal on every replica. The machine reads no clock: time
 * comes with the entries. An entry that cannot be decoded never gets here, because the replica
 * halts first.
 *
 * Invariant: equal sequences of entries, applied to equal states, give equal states and replies.
 */

import { assert } from '../../core/base/assert.ts';
import { WireError } from '../../core/base/encoding/wire-error.ts';
import type { ErrorInfo } from '../../core/base/errors.ts';
import type { ClusterStage } from '../../core/machine/cluster-stage.ts';
import type { PolicyState } from '../../core/machine/core-rows.ts';
import { Members } from '../../core/machine/members.ts';
import { rejectedWith } from '../../core/machine/rejected.ts';
import type { EntryRange } from '../../core/machine/retention.ts';
import type {
  HashedState,
  Relief,
  RowBatch,
  StateMachine,
} from '../../core/machine/state-machine.ts';
import { VersionActive } from '../../core/machine/versions.ts';
import type {
  Configuration,
  ConfigurationAt,
  Index,
  LogBase,
  Term,
} from '../../core/raft/types.ts';
import type { KeyResult, StreamState } from '../model/data.ts';
import { keyAnswerBytesMax } from '../model/limits.ts';
import type { SessionTag } from '../model/sessions/session-tag.ts';
import { Auth } from './auth/auth.ts';
import { LeaseHolders } from './auth/lease-holders.ts';
import { StoredBytes } from './auth/stored-bytes.ts';
import { WriteRates } from './auth/write-rates.ts';
import { Alarms } from './cluster/alarms.ts';
import { DataPolicy } from './cluster/data-policy.ts';
import { Lifecycle } from './cluster/lifecycle.ts';
import { MemberListings } from './cluster/member-listings.ts';
import type { AuthView, Caller } from './commands/auth-commands.ts';
import { needOf } from './commands/built-commands.ts';
import type { Alarm, Listings } from './commands/cluster-commands.ts';
import { tryDecodeCommand } from './commands/command-codec.ts';
import type {
  ApplyMeta,
  Command,
  PutReply,
  Reply,
  SharedEntry,
  SharedWrite,
  SingleReply,
  WriteOnce,
} from './commands/commands.ts';
import { isReadOnly, type PutOp, type RangeOp, type TxnOp } from './commands/key-commands.ts';
import { kindOf, kinds, weightOf } from './formats.ts';
import { Idempotency } from './idempotency/idempotency.ts';
import { FrozenKeys } from './keys/frozen-keys.ts';
import { KeyScan } from './keys/key-scan.ts';
import { KeyTransactions } from './keys/key-transaction.ts';
import { validateKeyOp } from './keys/key-validation.ts';
import { type KeyStoreView, KeyValues } from './keys/key-values.ts';
import { Leases, type LeaseView } from './leases/leases.ts';
import { machineFormats } from './machine-formats.ts';
import { floorAt, numbersBehind } from './new-cluster.ts';
import { Groups } from './queues/groups.ts';
import { Rows } from './rows/rows.ts';
import { StoredRows } from './rows/stored-rows.ts';
import { Sessions } from './sessions/sessions.ts';
import { hashedState } from './snapshots/hashed-state.ts';
import type { FrozenState, Kind } from './snapshots/state-rows.ts';
import {
  chained,
  type FreezeScope,
  type StatePart,
  type Timed,
  type Weight,
} from './state-part.ts';
import { RetainedRanges } from './streams/retained-ranges.ts';
import { RetainedRecords } from './streams/retained-records.ts';
import { StreamTable } from './streams/stream-table.ts';
import { Streams, type StreamsView } from './streams/streams.ts';
import { Znodes, type ZnodeView } from './zookeeper/znodes.ts';

const restoreEnds: ErrorInfo = { code: 'STOPPING', message: 'the restore ends' };

/** The error for a small write whose sequence number belongs to another write with a large reply.
 * Repeating many such replies would make the reply to a shared entry too large to be sent. */
const sequenceReused: ErrorInfo = {
  code: 'BAD_REQUEST',
  message: 'the session has used this sequence number for another write',
};

/** The components of the state machine, such as keys, leases and streams: one for each kind of
 * state in `stateRows`. Each component reaches the others through this object. */
export class MachineParts implements Readonly<Record<Kind, StatePart>> {
  readonly rows: Rows;
  readonly storedRows: StoredRows;
  readonly policy = new DataPolicy();
  readonly members = new Members();
  readonly lifecycle = new Lifecycle();
  readonly listings = new MemberListings();
  readonly alarms = new Alarms();
  readonly leases: Leases;
  readonly store: KeyValues;
  readonly keys: KeyTransactions;
  readonly sessions: Sessions;
  readonly streamTable: StreamTable;
  readonly streams: Streams;
  readonly groups: Groups;
  readonly idempotency: Idempotency;
  readonly znodes: Znodes;
  readonly auth: Auth;
  readonly stored: StoredBytes;
  readonly holders: LeaseHolders;
  readonly rates = new WriteRates(this);
  readonly timed: readonly Timed[];
  readonly version = new VersionActive();
  timeMillis = 0;
  /** The key revision at which a point-in-time restore stops applying (`Machine.stopAt`); null: no
   * such restore is running. */
  lastRevision: number | null = null;

  /** @param rows the ordered rows in which the parts keep their data. No part uses them before its
   * first command or its `restored` call. @default in memory */
  constructor(rows = new Rows()) {
    this.rows = rows;
    this.storedRows = new StoredRows(rows);
    this.leases = new Leases(this);
    this.store = new KeyValues(this);
    this.keys = new KeyTransactions(this.store, this);
    this.sessions = new Sessions(rows);
    this.streamTable = new StreamTable(rows);
    this.streams = new Streams(this);
    this.groups = new Groups(this);
    this.idempotency = new Idempotency(this);
    this.znodes = new Znodes(this);
    this.auth = new Auth(this, (name) => this.stored.of(name));
    this.stored = new StoredBytes(this);
    this.holders = new LeaseHolders(this);
    this.leases.listener = this.holders;
    this.timed = [this.streams, this.groups, this.idempotency, this.znodes];
  }

  /** Creates the parts of an empty state, which contains only the Raft configuration of `base`.
   * @param rows where the parts keep their data; must be empty. @default in memory */
  static of(base: LogBase, rows = new Rows()): MachineParts {
    const parts = new MachineParts(rows);
    const meta = { index: base.configurationIndex, term: base.term, timeMillis: 0 };
    parts.members.configure(meta, base.configuration);
    parts.lifecycle.begin(base);
    return parts;
  }
}

/** The state that results from the log, and the queries that readers may run on it. */
export class Machine implements StateMachine<Command, Reply> {
  readonly formats = machineFormats;
  // These fields are read-only views of the parts, because only log entries may change the state.
  readonly keyChanges: KeyStoreView;
  readonly streams: StreamsView;
  readonly groups: Pick<Groups, 'list' | 'state' | 'takeChanged'>;
  readonly leases: LeaseView;
  readonly znodes: ZnodeView;
  readonly auth: AuthView;
  readonly sessions: Pick<Sessions, 'size' | 'callerOf'>;
  readonly members: Pick<Members, 'members' | 'tombstones' | 'history' | 'names'>;
  /** The number and size of the changed rows that are still only in memory, not in the disk
   * store. */
  readonly rows: Pick<Rows, `${'overlay' | 'unwritten'}${'Bytes' | 'Count'}`>;
  readonly #parts: MachineParts;
  /** All parts of the state machine as a list, in the order of their rows in a snapshot. */
  readonly #all: readonly StatePart[];
  #appliedIndex: Index;
  #appliedTerm: Term;

  /**
   * @param base describes the log before the first entry to apply.
   * @param parts the state at that point: empty for a new cluster, else from `restoring.ts`.
   */
  constructor(base: LogBase, parts: MachineParts = MachineParts.of(base)) {
    this.#appliedIndex = base.index;
    this.#appliedTerm = base.term;
    this.#parts = parts;
    this.#all = kinds.map((kind) => parts[kind]);
    this.keyChanges = parts.store;
    this.streams = parts.streams;
    this.groups = parts.groups;
    this.leases = parts.leases;
    this.znodes = parts.znodes;
    this.auth = parts.auth;
    this.sessions = parts.sessions;
    this.members = parts.members;
    this.rows = parts.rows;
  }

  /** Index of the last applied entry. */
  get appliedIndex(): Index {
    return this.#appliedIndex;
  }

  /** Term of the last applied entry. */
  get appliedTerm(): Term {
    return this.#appliedTerm;
  }

  /** Time of the last applied entry, milliseconds since 1970. Only for display: it goes back when a
   * clock is corrected. */
  get timeMillis(): number {
    return this.#parts.timeMillis;
  }

  /** The active state machine version, which selects the rules for applying entries
   * (versions.ts). */
  get version(): number {
    return this.#parts.version.version;
  }

  /** Whether the cluster was never used, is in use, or was given up so that its only server can
   * join another cluster. */
  get stage(): ClusterStage {
    return this.#parts.lifecycle.stage;
  }

  /**
   * Applies a command.
   * @returns the reply, or the error that is the same on every replica.
   * @throws AssertionError when `meta` is not the entry after the last applied one.
   */
  apply(meta: ApplyMeta, command: Command): Reply {
    this.#advance(meta);
    return command.op === 'shared' ? this.#applyShared(meta, command) : this.#once(meta, command);
  }

  #applyShared(meta: ApplyMeta, { writes }: SharedEntry): Reply {
    const { index, term, timeMillis } = meta;
    const recordCounts = new Map<string, number>();
    const replies = writes.map((write) => {
      if (write.op !== 'append') return this.#applySharedWrite(meta, write);
      // The records of a rejected or repeated append stay in the entry. If they were not counted,
      // readers would get them in place of the records of later appends.
      const recordsBefore = recordCounts.get(write.stream) ?? 0;
      recordCounts.set(write.stream, recordsBefore + write.records.length);
      return this.#applySharedWrite({ index, term, timeMillis, recordsBefore }, write);
    });
    return { kind: 'shared', replies, index, term };
  }

  #applySharedWrite(meta: ApplyMeta, write: SharedWrite): SingleReply {
    const { sessions, stored, lastRevision } = this.#parts;
    // The writes after the end of a restore must leave no trace, not even in their sessions.
    if (this.revision === lastRevision) return rejectedWith(meta, restoreEnds);
    if (write.tag !== null && sessions.hasLargeReply(write.tag)) {
      return rejectedWith(meta, sequenceReused);
    }
    stored.flush();
    return this.#once(meta, write) as SingleReply;
  }

  /** Performs a command, unless its session has done so before or does not admit it. */
  #once(meta: ApplyMeta, command: Command): Reply {
    const { tag = null } = command as { readonly tag?: SessionTag | null };
    if (tag === null) return this.#perform(meta, command, tag);
    const { sessions, rates, store } = this.#parts;
    const admission = sessions.admit(tag);
    if (admission.kind === 'repeat') return admission.reply;
    if (admission.kind === 'rejected') return rejectedWith(meta, admission.error);
    const user = this.#callerFor(tag)?.name ?? '';
    // A rejection by the rate limit is not stored in the session and uses up no sequence number.
    // Otherwise the client's retry would get the stored error instead of being applied.
    const error = user === '' ? null : rates.validate(user, command, meta.timeMillis);
    if (error !== null) return rejectedWith(meta, error);
    const { writtenBytes } = store;
    const reply = this.#perform(meta, command, tag);
    if (user !== '') rates.add(user, store.writtenBytes - writtenBytes, meta.timeMillis);
    // An error is stored like any reply: the command has used up its sequence number, and a repeat
    // of the command must get the same error.
    sessions.store(tag, reply);
    return reply;
  }

  /** Returns small steps that do most of the work of a slow command in advance, so that `apply`
   * does not block the event loop; null: the command is fast. The steps change nothing that readers
   * see. The caller either skips them, or runs all of them and then applies this command. */
  prepare(command: Command): Iterator<void> | null {
    const part: StatePart = this.#parts[kindOf.command[command.op]];
    const steps = part.prepare?.(command as never, () => this.#isAdmitted(command));
    return steps ?? this.#parts.store.splitSparse();
  }

  /** Applies a configuration entry. @throws AssertionError as `apply` does. */
  applyConfiguration(meta: ApplyMeta, configuration: Configuration): void {
    this.#advance(meta);
    const before = this.configuration().configuration.replaces?.[0]?.clusterId;
    this.#parts.members.configure(meta, configuration);
    if (configuration.members.length > 1) this.#parts.lifecycle.markUsed();
    // In logs that began in format 9, `force-new-cluster` was an entry that names another replaced
    // cluster. Later entries use the lease ids and revisions that begin here.
    if (configuration.replaces?.[0]?.clusterId !== before) this.beginAnew(floorAt(meta.timeMillis));
  }

  /**
   * Begins a new cluster with this state. Clients may have seen later changes of the old cluster,
   * so revisions, zxids and lease ids continue far above all that the old cluster may have used.
   * The history of keys ends here: a watch or a read that begins at an older revision is rejected
   * with COMPACTED.
   * @param floor where the new numbers should begin (`floorAt` in new-cluster.ts)
   */
  beginAnew(floor: number): void {
    const { store, znodes, leases } = this.#parts;
    store.beginAnew(numbersBehind(store.revision, floor));
    znodes.beginAnew(floor);
    leases.beginAnew(floor);
  }

  /** Sets the key revision at which a point-in-time restore ends. An entry that would create
   * several revisions is applied only up to this revision, and no further entry may be applied. */
  stopAt(revision: number): void {
    this.#parts.lastRevision = revision;
  }

  /**
   * Removes some rows that no reader needs any more, such as compacted versions of keys. A call
   * takes about a millisecond, and changes no result. Call it only between two log entries.
   * @returns whether there is more to remove
   */
  sweep(): boolean {
    return this.#all.some((part) => part.sweep?.() === true);
  }

  /** Applies an entry that changes nothing. @throws AssertionError as `apply` does. */
  applyNoop(meta: ApplyMeta): void {
    this.#advance(meta);
  }

  /** The id of a stream, its first retained sequence number and its next one. Null: the stream does
   * not exist. */
  stream(name: string): Pick<StreamState, 'id' | 'firstSeq' | 'nextSeq'> | null {
    const stream = this.#parts.streams.find(name);
    return stream === undefined
      ? null
      : { id: stream.id, firstSeq: stream.firstSeq, nextSeq: stream.nextSeq };
  }

  /** The sequence number of a stream's first retained record after log entry `index`. Returns the
   * stream's `nextSeq` if there is no such record, and 1 if the stream does not exist. */
  firstSeqAfter(stream: string, index: Index): number {
    return this.#parts.streams.find(stream)?.offsets.seqFrom(index + 1) ?? 1;
  }

  /** The cluster uptime at which the leader should log the next time checkpoint (an entry that
   * records elapsed time), so that old stream records are deleted; null: no checkpoint is
   * needed. */
  get checkpointDueMillis(): number | null {
    const withinMillis = this.#parts.streams.nextCheckpointWithin(this.#appliedIndex);
    return withinMillis === null ? null : this.#parts.leases.time.uptimeMillis + withinMillis;
  }

  /** Begins to check which of these ranges of the log still contain retained stream records. The
   * ranges must be in ascending order. */
  countRecords(ranges: readonly EntryRange[]): RetainedRanges {
    return new RetainedRanges(this.#parts.streams.all(), ranges);
  }

  /** Returns a view of the retained records of all streams, which later entries do not change. The
   * caller must release the view. */
  retainedRecords(): RetainedRecords {
    return new RetainedRecords(this.#parts.streams.view(), this.#appliedIndex);
  }

  /** The estimated size of the whole state: the sum of the running estimates of all parts. */
  get weight(): Weight {
    let [total, heap] = [0, 0];
    for (const { weight } of this.#all) {
      total += weight?.total ?? 0;
      heap += weight?.heap ?? 0;
    }
    return { total, heap };
  }

  /** The part of `weight` that is records of streams, bytes. */
  get recordBytes(): number {
    return this.streams.weight.total;
  }

  /** How an encoded command would help a cluster whose disks are full. */
  reliefOf(encoded: Uint8Array): Relief {
    const command = tryDecodeCommand(encoded);
    if (command instanceof WireError) return 'none';
    // The leader proposes a time checkpoint now only to delete what is overdue (lease-manager.ts).
    if (command.op === 'expireLeases') return 'frees';
    // Without renewals, a client of ZooKeeper would lose its connection while it deletes.
    if (command.op === 'renewLeases') return 'sustains';
    const write = command.op === 'writeOnce' ? { ...command.write, tag: null } : command;
    return weightOf(write, (name) => this.stream(name) !== null) === 'frees' ? 'frees' : 'none';
  }

  /** Whether a write with an idempotency key would not be executed: the key was used before, so the
   * write only gets the stored reply, or the key is invalid. */
  isRepeat(command: WriteOnce): boolean {
    return !this.#parts.idempotency.isNew(command, this.#callerFor(command.tag)?.name);
  }

  /** Estimated bytes of the idempotency keys and their replies. */
  get idempotencyBytes(): number {
    return this.#parts.idempotency.weight.total;
  }

  /** Begins to read a range of keys in steps. Never modify the values in the answer: they share
   * memory with the store. */
  scanKeys(op: RangeOp): KeyScan {
    return new KeyScan(this.#parts.store, op, keyAnswerBytesMax, 'sent');
  }

  /** Runs a read-only transaction at once, without a log entry. */
  readKeys(op: TxnOp): KeyResult | ErrorInfo {
    if (isReadOnly(op)) return this.#parts.keys.evaluate(op);
    return { code: 'BAD_REQUEST', message: 'a transaction that writes is a command' };
  }

  /** The revision of the key-value store; 1 before the first change. */
  get revision(): number {
    return this.#parts.store.revision;
  }

  /** Number of live keys. */
  get keyCount(): number {
    return this.#parts.store.totals.count;
  }

  /** Returns a view of all key versions at this moment, which later entries do not change. The call
   * itself is cheap. */
  freezeKeys(): FrozenKeys {
    return new FrozenKeys(this.#parts.store);
  }

  /** The ids and URLs under which etcd's clients see the members; a new object after every
   * change. */
  get listings(): Listings {
    return this.#parts.listings.state;
  }

  /** The alarms that an operator has raised. */
  get alarms(): readonly Alarm[] {
    return this.#parts.alarms.raised;
  }

  /** The settings of the operator's policy, including those that this version does not know. */
  policy(): PolicyState {
    return this.#parts.policy.state;
  }

  /** The newest applied configuration, with its log index. */
  configuration(): ConfigurationAt {
    const { newest } = this.#parts.members;
    assert(newest !== null, 'a machine begins with a configuration');
    return newest;
  }

  /** Returns the present state, which can be read while more entries are applied: data shared with
   * the machine is copied before it changes. The call itself is cheap. */
  freeze(scope: FreezeScope = 'all'): FrozenState {
    return this.#freeze(this.#all, scope);
  }

  /** Like `freeze`, with only what is equal on all servers with equal states. */
  freezeForHash(): HashedState {
    return hashedState(this.freeze('replicated'), this.freezeKeys());
  }

  /** Like `freeze`, but instead of all rows of the disk store, the result has a batch of the rows
   * that changed since the last call. The caller must write that batch to the store. */
  takeCheckpoint(): FrozenState & { readonly batch: RowBatch } {
    const { rows, storedRows } = this.#parts;
    const heapParts = this.#freeze(
      this.#all.filter((part) => part !== storedRows),
      'all',
    );
    return { ...heapParts, batch: rows.takeBatch() };
  }

  #freeze(wanted: readonly StatePart[], scope: FreezeScope): FrozenState {
    const { index: configurationIndex, configuration } = this.configuration();
    const index = this.#appliedIndex;
    const term = this.#appliedTerm;
    for (const part of this.#all) part.flush?.();
    const parts = wanted.flatMap((part) => part.freeze?.(scope) ?? []);
    return {
      base: { index, term, configuration, configurationIndex },
      timeMillis: this.#parts.timeMillis,
      version: this.version,
      rows: chained(parts.map(({ rows }) => rows)),
      done: () => {
        for (const { done } of parts) done?.();
      },
    };
  }

  #advance(meta: ApplyMeta): void {
    assert(meta.index === this.#appliedIndex + 1, 'entries are applied in order, each once');
    assert(meta.term >= this.#appliedTerm, 'terms never fall along the log');
    this.#appliedIndex = meta.index;
    this.#appliedTerm = meta.term;
    this.#parts.timeMillis = meta.timeMillis;
    this.#parts.stored.flush();
  }

  #perform(meta: ApplyMeta, command: Command | PutOp, tag: SessionTag | null): Reply {
    if (command.op === 'putEach') {
      const replies = command.puts.map((put) => this.#perform(meta, put, tag) as PutReply);
      return { kind: 'putEach', replies, index: meta.index, term: meta.term };
    }
    const caller = this.#callerFor(tag);
    const error = this.#validate(command, caller);
    if (error !== null) return rejectedWith(meta, error);
    const reply = this.#passToPart(meta, command, caller);
    if (reply.kind !== 'rejected') this.#parts.lifecycle.succeeded(command);
    return reply;
  }

  #passToPart(
    meta: ApplyMeta,
    command: Exclude<Command, { op: 'putEach' }> | PutOp,
    caller: Caller | null,
  ): Reply {
    const { idempotency, holders } = this.#parts;
    holders.currentUser = caller?.name;
    if (command.op === 'writeOnce') return idempotency.apply(meta, command, caller?.name);
    if (command.op === 'consume') {
      const { groups, stored } = this.#parts;
      return groups.apply(meta, command, caller !== null && stored.isFull(caller.name));
    }
    const part: StatePart = this.#parts[kindOf.command[command.op]];
    assert(part.apply !== undefined, 'a part applies its commands');
    const reply = part.apply(meta, command as never);
    if (command.op === 'setPolicy') this.#parts.store.limitHistory();
    return reply;
  }

  /** Whether `apply` would execute the command, rather than reject it for its session, permissions
   * or limits, or answer it as a repeat. The check changes nothing. */
  #isAdmitted(command: Command): boolean {
    const { tag = null } = command as { readonly tag?: SessionTag | null };
    const { sessions } = this.#parts;
    const caller = this.#callerFor(tag);
    if (tag !== null && !sessions.isNext(tag)) return false;
    return this.#validate(command, caller) === null;
  }

  #callerFor(tag: SessionTag | null): Caller | null {
    const isChecked = tag !== null && this.#parts.auth.state.tokenKey !== null;
    return isChecked ? this.sessions.callerOf(tag.session) : null;
  }

  /** Returns why permissions, limits, alarms or a given-up cluster forbid a command, or null. The
   * state at the command's position in the log decides, not the state when the command was sent. */
  #validate(command: Command | PutOp, caller: Caller | null): ErrorInfo | null {
    const { auth, stored, alarms, lifecycle, lastRevision } = this.#parts;
    if (this.revision === lastRevision) return restoreEnds;
    const denial =
      caller && (auth.denial(caller, needOf(command)) ?? stored.validate(caller.name, command));
    if (denial !== null) return denial;
    const ended = lifecycle.validate(command);
    if (ended !== null) return ended;
    const alarm = alarms.validate(command);
    // If a transaction is malformed and an alarm is raised, the client must get the first of these
    // errors, as from etcd.
    return alarm && ((command.op === 'txn' && validateKeyOp(command)) || alarm);
  }
}
