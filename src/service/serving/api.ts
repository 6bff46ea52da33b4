/**
 * The replica's interface for the front ends, which serve the client protocols (Quorate's, etcd's,
 * ZooKeeper's). It has types only, so that front ends depend on no class. Every server accepts
 * every call, and forwards to the leader what only the leader can do. Callbacks are called once.
 * Errors and `stale` reads may be answered within the call; everything else later, from the event
 * loop.
 */

import type { ErrorInfo } from '../../core/base/errors.ts';
import type { Usage } from '../../core/base/metrics/usage.ts';
import type { Outcome } from '../../core/base/outcome.ts';
import type { Executed } from '../../core/machine/state-machine.ts';
import type { Entry, Index, MemberId, Term } from '../../core/raft/types.ts';
import type { BackupAsked } from '../../core/transport/messages/transfer-position.ts';
import type {
  OperatorAnswer,
  OperatorMethod,
  OperatorRequest,
} from '../../core/wire/operator-methods.ts';
import type { GroupName, GroupState, RangeResult, StreamState, TxnResult } from '../model/data.ts';
import type { LeaseId } from '../model/lease-id.ts';
import type {
  ClusterStatus,
  Consistency,
  LeaseStatus,
  NamedRecord,
  NamedStream,
  PrefixPosition,
  ReadRange,
  ServerHello,
  StreamRecord,
  WatchRequest,
  WatchRow,
} from '../proto/client/client-messages.ts';
import type { ClusterMember } from '../proto/client/member-events.ts';
import type { AuthView } from '../state/commands/auth-commands.ts';
import type { Reply } from '../state/commands/commands.ts';
import type { RangeOp, TxnOp } from '../state/commands/key-commands.ts';
import type { Machine } from '../state/machine.ts';
import type { ZnodeView } from '../state/zookeeper/znodes.ts';
import type { ProgramsApi } from './programs.ts';

export type { BackupAsked, OperatorAnswer, Outcome };

/** The result of a command. */
export type CommandOutcome = Executed<Reply>;

/** Records read from a stream. */
export interface RecordsRead {
  readonly records: readonly StreamRecord[];
  /** The stream's id; 0 if the stream does not exist. */
  readonly streamId: number;
  /** The stream's next sequence number at the time of the read. */
  readonly nextSeq: number;
  /** The sequence number of the stream's first available record at the time of the read. */
  readonly firstSeq: number;
  /** False when a size limit made the answer shorter than requested. */
  readonly complete: boolean;
}

/** The next records of the streams with a prefix. */
export interface PrefixRead {
  readonly records: readonly NamedRecord[];
  /** The log index to continue with as `PrefixPosition.beganAt`: records that were trimmed up to
   * this entry do not count as missed. */
  readonly beganAt: number;
  /** Whether more records can be read right now. */
  readonly more: boolean;
}

/** Reads the records of all streams with a prefix, in the order of the log. */
export interface PrefixCursor {
  /** Reads the next records that this server has applied. Only one read may be in progress. Fails
   * with TRIMMED if an unread record was trimmed. */
  read(limit: number, answer: (outcome: Outcome<PrefixRead>) => void, isWanted?: IsWanted): void;
  /**
   * The cursor's estimated memory in bytes, which grows with the number of streams that have unread
   * records.
   */
  heldBytes(): number;
  stop(): void;
}

/** Where a given log entry falls among the records of a stream. */
export interface StreamSplit {
  /** The sequence number of the stream's first available record. */
  readonly firstSeq: number;
  /** The sequence number of the first available record after the log entry; the stream's next
   * sequence number if there is no such record. */
  readonly nextSeq: number;
}

/** Streams, sorted by name. */
export interface StreamsListed {
  readonly streams: readonly NamedStream[];
  /** Whether more streams follow after this page. */
  readonly more: boolean;
}

/** The result of a read of the key-value store, and the revision at that time. */
export interface KeysRead {
  readonly revision: number;
  readonly result: RangeResult | TxnResult;
}

/** Lease ids in rising order. */
export interface LeasesListed {
  readonly leases: readonly LeaseId[];
  /** Whether more leases follow after this page. */
  readonly more: boolean;
}

/** Consecutive committed entries. */
export interface LogRead {
  readonly entries: readonly Entry[];
  /** The last entry that the server has applied, and the revision there. */
  readonly appliedIndex: Index;
  readonly revision: number;
}

/** Receives the events of a client's watches. The listener may begin and cancel watches within
 * `reported` and `ended`. Neither is called for a watch that was cancelled. */
export interface WatchListener {
  /** Whether events can be sent to a watch now. After returning false, the listener must call
   * `ClientWatches.resume` or `drained` when it can take events again. */
  mayReport(id: number): boolean;
  /** Changes of one revision for a watch. `more`: the next call continues this revision. */
  reported(
    id: number,
    changes: {
      readonly revision: number;
      readonly rows: readonly WatchRow[];
      readonly more: boolean;
    },
  ): void;
  /** The watch has ended with COMPACTED: its next revision was compacted. */
  lost(id: number, error: ErrorInfo): void;
}

/** The watches of one client, by the client's ids. */
export interface ClientWatches {
  readonly size: number;
  /** Begins a watch. @returns null, or the reason why the watch cannot begin. */
  watch(id: number, request: WatchRequest): ErrorInfo | null;
  /** Continues a watch that paused because the listener could not take its events. */
  resume(id: number): void;
  cancel(id: number): void;
  /** Continues all watches that paused because the listener could not take their events. */
  drained(): void;
  /** All watches have received everything up to `revision`, except those in `behind`. */
  progress(): { readonly revision: number; readonly behind: readonly number[] };
  /** Ends all watches. */
  stop(): void;
}

/** What the metrics and the console show besides the status. */
export interface ReplicaDetails {
  /** The number of keys, and of streams, in this server's state. */
  readonly keys: number;
  readonly streams: number;
  /** The number of key watches at this server. */
  readonly watches: number;
  /** How full the disk of this server is; null: unknown. */
  readonly diskPercent: number | null;
  /** The other members. */
  readonly peers: readonly {
    readonly memberId: MemberId;
    readonly name: string;
    /** The round-trip time to the member in whole milliseconds; null if there is no link. */
    readonly roundTripMillis: number | null;
    /** Names of the first few members that suspect this member of having failed (SWIM), or that did
     * before it was declared dead. */
    readonly suspectedBy: readonly string[];
    readonly diskPercent: number | null;
  }[];
}

/** Tells whether the caller still wants a read. Called between the steps of the read, and while it
 * waits for other reads. If it returns false, the read ends with `readNotWanted` (base/errors). */
export type IsWanted = () => boolean;

/** The parts of the applied state that the protocol front ends may read synchronously. The version
 * of the state machine is left out: only consensus/version-gate.ts can tell whether a newer one is
 * about to become active. */
export type StateView = Pick<
  Machine,
  | 'stage'
  | 'revision'
  | 'keyChanges'
  | 'freezeKeys'
  | 'streams'
  | 'znodes'
  | 'leases'
  | 'alarms'
  | 'listings'
  | 'policy'
  | 'auth'
  | 'sessions'
  | 'members'
>;

/** The replica as the protocol front ends (Quorate's, etcd's, ZooKeeper's) see it. */
export interface ReplicaApi {
  /** The id of this server's cluster; null while it is in none. */
  readonly clusterId: string | null;
  /** This server's member id; null while it is in no cluster. */
  readonly memberId: MemberId | null;
  /** The newest Raft term on this server's disk. It never falls, not even after a crash. */
  readonly term: Term;
  /** The newest revision of the key-value store that this server has applied. */
  readonly revision: number;
  /** ZooKeeper's tree as this server has applied it; null while the server is in no cluster, or its
   * store is closed. After a snapshot is installed this is another object, and the former one
   * cannot be read any more. */
  readonly znodes: ZnodeView | null;
  /** Whether the state has reached this server's memory limit. */
  readonly isStateFull: boolean;
  /** Whether an operator has drained this server for maintenance. A drained server still serves. */
  readonly isDrained: boolean;
  /** Whether this server is handing over before it stops. It still serves. */
  readonly isStopping: boolean;
  /** Whether this server has accepted a snapshot from a leader, and has not applied that far. */
  readonly isBehindSnapshot: boolean;
  /**
   * Whether this server has not yet applied the log up to the entry that added it to the cluster.
   */
  readonly isBehindJoin: boolean;
  /** Whether more entries are committed than can be applied in this turn of the event loop. */
  readonly isApplying: boolean;
  /**
   * The state that this server has applied; null while the server is in no cluster. Do not keep the
   * object: installing a snapshot replaces it.
   */
  readonly state: StateView | null;
  /** The first message to a client. */
  serverHello(): ServerHello;
  /**
   * Writes an encoded command (state/commands/command-codec) to the log, here or through the
   * leader. Answers with the state machine's reply once this server has applied the entry. A reply
   * of kind `rejected` comes from the machine. After an error the command may have been applied or
   * not: the error code says whether it may be retried (base/errors). If this server cannot apply
   * the entry soon, the call answers anyway: then `entry` is beyond `appliedIndex`.
   */
  execute(command: Uint8Array, answer: (outcome: CommandOutcome) => void): void;
  /** The last entry that this server has applied. */
  readonly appliedIndex: Index;
  /** Answers null once this server has applied entry `index`, or BEHIND when that takes too long.
   * So a read can be as new as one that the caller made elsewhere. */
  whenApplied(index: Index, answer: (error: ErrorInfo | null) => void): void;
  /** Answers null once a server without a leader has applied all that it knows to be committed, or
   * can apply no more. After a crash, its state is older until then. */
  afterReplay(answer: (error: ErrorInfo | null) => void): void;
  /** Users and roles as this server has applied them; null while it is in no cluster. */
  readonly auth: AuthView | null;
  /** Whether `auth` may be outdated: the log that this server had at its start, or that it needs in
   * order to join, may have changes of permissions that are not applied yet. Also true while
   * `isAuthDue`. */
  isAuthPending(): boolean;
  /** Whether `auth` is that of older data, for which the servers are about to turn authentication
   * on (users/auth-upgrade.ts). */
  readonly isAuthDue: boolean;
  /** Whether this version of the state machine is active, as far as this server has applied. */
  hasVersion(version: number): boolean;
  /** Whether this version is not active yet, but will be in a moment, so that it is worth a wait.
   * False while a member is too old, and after a few seconds in any case. */
  awaitsVersion(version: number): boolean;
  /** Calls `changed` when users, roles or the active version have changed, also by a snapshot. The
   * call comes before watches and stream subscriptions get anything that was applied later.
   * @returns a function that unsubscribes */
  onAuthChanged(changed: () => void): () => void;
  /** Reads records of a stream, as many as exist and fit in one answer (10,000 records, 2 MiB). A
   * stream that does not exist has none. TRIMMED: the range begins at a trimmed record. */
  readRecords(
    stream: string,
    range: ReadRange,
    consistency: Consistency,
    answer: (outcome: Outcome<RecordsRead>) => void,
    isWanted?: IsWanted,
  ): void;
  /** Finds the first record of a stream that comes after log entry `index`, as of a linearizable
   * read. */
  splitAt(stream: string, index: Index, answer: (outcome: Outcome<StreamSplit>) => void): void;
  /** The state of a stream; NOT_FOUND when it does not exist. */
  tail(
    stream: string,
    consistency: Consistency,
    answer: (outcome: Outcome<StreamState>) => void,
  ): void;
  /** Streams whose names begin with `prefix` and follow `after`, at most `limit` and at most
   * `streamsListedMax` (model/limits). */
  streams(
    page: { readonly prefix: string; readonly after: string; readonly limit: number },
    consistency: Consistency,
    answer: (outcome: Outcome<StreamsListed>) => void,
    isWanted?: IsWanted,
  ): void;
  /** Reads a range of keys, or executes a transaction that writes nothing. */
  readKeys(
    op: RangeOp | TxnOp,
    consistency: Consistency,
    answer: (outcome: Outcome<KeysRead>) => void,
    isWanted?: IsWanted,
  ): void;
  /** A linearizable read of the whole state, for callers that build a long list in `answer`. Many
   * such reads are spread over several turns of the event loop. */
  readState(answer: (outcome: Outcome<StateView>) => void, isWanted: IsWanted): void;
  /** The state of a lease; LEASE_NOT_FOUND when it does not exist. `withKeys` adds its keys. */
  lease(
    asked: { readonly lease: LeaseId; readonly withKeys: boolean },
    consistency: Consistency,
    answer: (outcome: Outcome<LeaseStatus>) => void,
    isWanted?: IsWanted,
  ): void;
  /** Lease ids above `after` in rising order, at most `leasesPerCommandMax` (model/limits). */
  leases(
    page: { readonly after: LeaseId; readonly limit: number },
    consistency: Consistency,
    answer: (outcome: Outcome<LeasesListed>) => void,
    isWanted?: IsWanted,
  ): void;
  /** The next frame of a backup (transport/messages/transfer-codec.ts): first the offer, which
   * describes the backup, then the content. `consistency` applies to the first request, which fixes
   * the content. */
  backup(
    asked: BackupAsked,
    consistency: Consistency,
    answer: (outcome: Outcome<Uint8Array>) => void,
  ): void;
  /** Reads about 1 MiB of committed entries, linearizably. TRIMMED: the log begins after `from`. */
  readLog(from: Index, answer: (outcome: Outcome<LogRead>) => void, isWanted?: IsWanted): void;
  /** Calls `changed` whenever this server has applied new records of the stream.
   * @returns a function that unsubscribes */
  onAppended(stream: string, changed: () => void): () => void;
  /** Begins to read the streams with a prefix. Calls `changed` when there may be more to read. */
  readPrefix(prefix: string, position: PrefixPosition, changed: () => void): PrefixCursor;
  /** Calls `wake` once, when the consumer group has a record for one more consumer or does not
   * exist; perhaps within this call.
   * @returns a function that ends the wait */
  onDeliverable(group: GroupName, wake: () => void): () => void;
  /** The consumer groups of a stream, by name. */
  groups(
    stream: string,
    consistency: Consistency,
    answer: (outcome: Outcome<readonly GroupState[]>) => void,
    isWanted?: IsWanted,
  ): void;
  /** Creates the key watches of one client. They report changes as this server applies them. */
  watches(listener: WatchListener): ClientWatches;
  status(): ClusterStatus;
  /** The servers as gossip knows them. */
  readonly roster: { readonly members: Outcome<readonly ClusterMember[]> };
  readonly programs: ProgramsApi;
  details(): ReplicaDetails;
  /** How much of each limit of this member is used. */
  usages(): readonly Usage[];
  /** True while this server is in no cluster, and only waits for bootstrap members that are not
   * started yet. Tools that start servers one after the other must then start the next server. */
  readonly isEarly: boolean;
  /** How long this server has seen no leader, and who led last; null while there is a leader. */
  leaderless(): ClusterStatus['self']['leaderless'];
  /** How often this server has had no leader for ten seconds, including the present outage. */
  readonly longOutages: number;
  /** The error for requests that need a leader while there is none. */
  noLeader(): ErrorInfo;
  /** Executes or answers an operator's request, here or through the leader. Answers when it is
   * complete: leadership transferred, change committed, policy applied. */
  operate<Method extends OperatorMethod>(
    request: OperatorRequest<Method>,
    answer: OperatorAnswer<Method>,
  ): void;
  /** Registers the handler for requests of this name that other members send by `askMember`.
   * @param serve returns at most 250 KiB, and may throw WireError */
  onMemberRequest(name: string, serve: (request: Uint8Array) => Uint8Array): void;
  /** Sends a request to another member's `onMemberRequest` handler. Needs no leader. Fails if no
   * answer comes within two seconds. */
  askMember(
    member: MemberId,
    name: string,
    request: Uint8Array,
    answer: (outcome: Outcome<Uint8Array>) => void,
  ): void;
  /** Addresses of the other members, to which a client can switch. */
  otherAddresses(): readonly string[];
}
