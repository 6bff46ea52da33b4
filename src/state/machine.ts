/**
 * The replicated state machine. It applies every committed entry in log order and answers each
 * command with a reply or an error. It never throws because of a command's content: such an error
 * is a result like any other, equal on every replica. It reads no clock: time comes with the
 * entries. An entry that cannot be decoded never gets here, because the runner halts.
 *
 * Invariant: equal sequences of entries, applied to equal states, give equal states and replies.
 */

import { assert } from '../base/assert.js';
import type { KeyResult, StreamState } from '../base/data.js';
import type { ErrorInfo } from '../base/errors.js';
import { keyAnswerBytesMax } from '../base/limits.js';
import type { SessionTag } from '../base/session-tag.js';
import type { Configuration, ConfigurationAt, Index, LogBase, Term } from '../raft/types.js';
import { Auth } from './auth/auth.js';
import { LeaseHolders } from './auth/lease-holders.js';
import { StoredBytes } from './auth/stored-bytes.js';
import { WriteRates } from './auth/write-rates.js';
import { Alarms } from './cluster/alarms.js';
import { type ClusterStage, Lifecycle } from './cluster/lifecycle.js';
import { MemberListings } from './cluster/member-listings.js';
import { Members } from './cluster/members.js';
import { PolicySettings } from './cluster/policy-settings.js';
import type { AuthView, Caller } from './commands/auth-commands.js';
import { needOf } from './commands/built-commands.js';
import type { Alarm, Listings } from './commands/cluster-commands.js';
import type { ApplyMeta, Command, PutReply, Reply, WriteOnce } from './commands/commands.js';
import { isReadOnly, type PutOp, type RangeOp, type TxnOp } from './commands/key-commands.js';
import { rejectedWith } from './commands/rejected.js';
import { kindOf, kinds } from './formats.js';
import { Idempotency } from './idempotency/idempotency.js';
import { FrozenKeys } from './keys/frozen-keys.js';
import { KeyScan } from './keys/key-scan.js';
import { KeyTransactions } from './keys/key-transaction.js';
import { validateKeyOp } from './keys/key-validation.js';
import { type KeyStoreView, KeyValues } from './keys/key-values.js';
import { Leases, type LeaseView } from './leases/leases.js';
import { numbersBehind } from './new-cluster.js';
import { Groups } from './queues/groups.js';
import { type RowBatch, Rows } from './rows/rows.js';
import { StoredRows } from './rows/stored-rows.js';
import { Sessions } from './sessions/sessions.js';
import type { FrozenState, Kind, PolicyState } from './snapshots/state-rows.js';
import {
  chained,
  type FreezeScope,
  type StatePart,
  type Timed,
  type Weight,
} from './state-part.js';
import { type EntryRange, RetainedRanges } from './streams/retained-ranges.js';
import { RetainedRecords } from './streams/retained-records.js';
import { StreamTable } from './streams/stream-table.js';
import { Streams, type StreamsView } from './streams/streams.js';
import { VersionActive } from './versions.js';
import { Znodes, type ZnodeView } from './zookeeper/znodes.js';

/** The parts of a machine: one for each kind of state in `stateRows`. */
export class MachineParts implements Readonly<Record<Kind, StatePart>> {
  readonly rows: Rows;
  readonly storedRows: StoredRows;
  readonly policy = new PolicySettings();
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
  /** See `Machine.stopAt`. */
  lastRevision: number | null = null;

  /** @param rows no part uses them before its first command, or `restored`. @default in memory */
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

  /** The parts of an empty state: they contain only the configuration of `base`.
   * @param rows must be empty. @default they stay in memory */
  static of(base: LogBase, rows = new Rows()): MachineParts {
    const parts = new MachineParts(rows);
    const meta = { index: base.configurationIndex, term: base.term, timeMillis: 0 };
    parts.members.configure(meta, base.configuration);
    parts.lifecycle.begin(base);
    return parts;
  }
}

/** The state that results from the log, and the queries that readers may run on it. */
export class Machine {
  // What readers may use of the parts. Only entries change the state.
  readonly keyChanges: KeyStoreView;
  readonly streams: StreamsView;
  readonly groups: Pick<Groups, 'list' | 'state'>;
  readonly leases: LeaseView;
  readonly znodes: ZnodeView;
  readonly auth: AuthView;
  readonly sessions: Pick<Sessions, 'size' | 'callerOf'>;
  readonly members: Pick<Members, 'members' | 'tombstones' | 'history' | 'names'>;
  /** The size of the changed rows that the store does not have yet. */
  readonly rows: Pick<Rows, `${'overlay' | 'unwritten'}${'Bytes' | 'Count'}`>;
  readonly #parts: MachineParts;
  /** The same, in the order of their rows. */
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

  /** The active version (versions.ts). */
  get version(): number {
    return this.#parts.version.version;
  }

  /** Whether the cluster is unused, in use, or given up. */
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
    const { tag = null } = command as { readonly tag?: SessionTag | null };
    if (tag === null) return this.#perform(meta, command, tag);
    const { sessions, rates, store } = this.#parts;
    const admission = sessions.admit(tag);
    if (admission.kind === 'repeat') return admission.reply;
    if (admission.kind === 'rejected') return rejectedWith(meta, admission.error);
    const user = this.#callerFor(tag)?.name ?? '';
    // Like those of the session, this error does not use up the sequence: the client repeats it.
    const error = user === '' ? null : rates.validate(user, command, meta.timeMillis);
    if (error !== null) return rejectedWith(meta, error);
    const { writtenBytes } = store;
    const reply = this.#perform(meta, command, tag);
    if (user !== '') rates.add(user, store.writtenBytes - writtenBytes, meta.timeMillis);
    // An error is stored like any reply: it uses up the sequence, and a repeat must get it too.
    sessions.store(tag, reply);
    return reply;
  }

  /** Steps that do most of the work of a long command in advance; null: it is short. Readers see
   * nothing of them. The caller may skip them, or must run all and then apply this command. */
  prepare(command: Command): Iterator<void> | null {
    const part: StatePart = this.#parts[kindOf.command[command.op]];
    const steps = part.prepare?.(command as never, () => this.#isAdmitted(command));
    return steps ?? this.#parts.store.splitSparse();
  }

  /** Applies a configuration entry. @throws AssertionError as `apply` does. */
  applyConfiguration(meta: ApplyMeta, configuration: Configuration): void {
    this.#advance(meta);
    this.#parts.members.configure(meta, configuration);
    if (configuration.members.length > 1) this.#parts.lifecycle.markUsed();
  }

  /**
   * Begins a new cluster with this state. Clients may have seen later changes of the old cluster,
   * so revisions, zxids and lease ids continue far above all that it may have used. The history of
   * keys ends here: a watch or a read that begins at an older revision is rejected with COMPACTED.
   * @param floor see `numbersBehind`
   */
  beginAnew(floor: number): void {
    const { store, znodes, leases } = this.#parts;
    store.beginAnew(numbersBehind(store.revision, floor));
    znodes.beginAnew(floor);
    leases.beginAnew(floor);
  }

  /** For a restore: an entry that makes several revisions is applied only up to this one. No
   * entry may follow it. */
  stopAt(revision: number): void {
    this.#parts.lastRevision = revision;
  }

  /**
   * Removes some rows that no reader needs any more, such as compacted versions of keys. It takes
   * about a millisecond, and changes no result. Call it between two entries.
   * @returns whether there is more to remove
   */
  sweep(): boolean {
    return this.#all.some((part) => part.sweep?.() === true);
  }

  /** Applies an entry that changes nothing. @throws AssertionError as `apply` does. */
  applyNoop(meta: ApplyMeta): void {
    this.#advance(meta);
  }

  /** The id and the bounds of a stream. Null: it does not exist. */
  stream(name: string): Pick<StreamState, 'id' | 'firstSeq' | 'nextSeq'> | null {
    const stream = this.#parts.streams.find(name);
    return stream === undefined
      ? null
      : { id: stream.id, firstSeq: stream.firstSeq, nextSeq: stream.nextSeq };
  }

  /** The first kept record after a log entry; `nextSeq` when there is none; 1 when the stream does
   * not exist. */
  firstSeqAfter(stream: string, index: Index): number {
    return this.#parts.streams.find(stream)?.offsets.seqFrom(index + 1) ?? 1;
  }

  /** Uptime at which the log needs the next time checkpoint, so that old records are deleted;
   * null: it needs none. */
  get checkpointDueMillis(): number | null {
    const withinMillis = this.#parts.streams.nextCheckpointWithin(this.#appliedIndex);
    return withinMillis === null ? null : this.#parts.leases.time.uptimeMillis + withinMillis;
  }

  /** Begins to check which of these ranges of the log, in ascending order, contain kept records. */
  countRecords(ranges: readonly EntryRange[]): RetainedRanges {
    return new RetainedRanges(this.#parts.streams.all(), ranges);
  }

  /** The kept records as they are now, whatever is applied later. The caller must release them. */
  retainedRecords(): RetainedRecords {
    return new RetainedRecords(this.#parts.streams.view(), this.#appliedIndex);
  }

  /** The estimated size of the state. Each part counts its own as it changes. */
  get weight(): Weight {
    let [total, heap] = [0, 0];
    for (const { weight } of this.#all) {
      total += weight?.total ?? 0;
      heap += weight?.heap ?? 0;
    }
    return { total, heap };
  }

  /** Whether an idempotent write would only get the reply of an earlier one. */
  isRepeat(command: WriteOnce): boolean {
    return !this.#parts.idempotency.isNew(command, this.#callerFor(command.tag)?.name);
  }

  /** Estimated bytes of the idempotency keys and their replies. */
  get idempotencyBytes(): number {
    return this.#parts.idempotency.weight.total;
  }

  /** Begins to read a range of keys. Never write to the values of its answer. */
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

  /** Returns all versions of keys at this moment. The call itself is cheap. */
  freezeKeys(): FrozenKeys {
    return new FrozenKeys(this.#parts.store);
  }

  /** How etcd's clients see the members; a new object after every change. */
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

  /** Like `freeze`, but in place of the stored rows it returns their changes since the last call.
   * The caller must write that batch to the store. */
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

  /** Whether `apply` would pass the command on to be executed. It changes nothing. */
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

  /** Why permissions, limits, alarms or the end of the cluster forbid a command, or null. They
   * count as they are at the command's place in the log, not when it was sent. */
  #validate(command: Command | PutOp, caller: Caller | null): ErrorInfo | null {
    const { auth, stored, alarms, lifecycle, lastRevision } = this.#parts;
    if (this.revision === lastRevision) return { code: 'STOPPING', message: 'the restore ends' };
    const denial =
      caller && (auth.denial(caller, needOf(command)) ?? stored.validate(caller.name, command));
    if (denial !== null) return denial;
    const ended = lifecycle.validate(command);
    if (ended !== null) return ended;
    const alarm = alarms.validate(command);
    // What is wrong with a transaction itself is reported first, as in etcd.
    return alarm && ((command.op === 'txn' && validateKeyOp(command)) || alarm);
  }
}
