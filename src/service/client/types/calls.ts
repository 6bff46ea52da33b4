/**
 * Options and results of the client's calls: plain shapes, part of the public API. The calls
 * themselves are in calls/*-calls.ts.
 */

import type { Retention, StreamState } from '../../model/data.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import type {
  Consistency,
  LeaseStatus as LeaseReport,
  NamedStream,
  StreamRecord,
} from '../../proto/client/client-messages.ts';

/** Bytes, or text that is sent as UTF-8. A program may reuse its buffer as soon as the call has
 * returned. */
export type Data = Uint8Array | string;

/** Options of every call. */
export interface CallOptions {
  /** Time limit of the call, milliseconds. @default the client's `timeoutMillis` */
  readonly timeoutMillis?: number | undefined;
  /** Aborts the call. A write that was already sent may still take effect. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * The fencing token that protects a write: a lock or leadership that is held, or its key and token.
 * Any other key works too: its token is its create revision.
 */
export interface Fence {
  readonly key: Data;
  readonly token: number;
}

/** The fencing token that protects an append: a lock or leadership of a ZooKeeper client. */
export interface ZnodeFence {
  /** The path of the znode that represents the lock or leadership. */
  readonly znode: string;
  /** The czxid of the znode: the zxid at which it was created. */
  readonly token: number;
}

/** Options of calls about a stream. */
export interface StreamOptions extends CallOptions {
  /** Name of the stream. @default 'log' */
  readonly stream?: string | undefined;
}

/** Ties a call to one stream. After a deletion, its name may belong to a new stream, whose
 * sequences, views and fence begin again. */
export interface SameStreamOptions {
  /** The `streamId` of a read, or the `id` of a stream's state. NOT_FOUND if that stream was
   * deleted. Store it with each sequence, view or fence that you store. @default any stream */
  readonly streamId?: number;
}

/** Options of calls that change or delete a stream. */
export interface StreamChangeOptions extends StreamOptions, SameStreamOptions {}

/** Options of `trim`. */
export interface TrimOptions extends StreamChangeOptions {
  /** Also delete records that a consumer group has not acknowledged. @default false */
  readonly force?: boolean | undefined;
}

/** What was deleted with a stream: the numbers of kept records and of groups. */
export interface StreamDeleted {
  readonly records: number;
  readonly groups: number;
}

/** Options that make a write safe to repeat, also by another process or after a restart. */
export interface IdempotencyOptions {
  /** Text of 1 to 255 bytes. If the same kind of write to the same stream or key has succeeded with
   * it before, nothing is written, and the call returns the result of that write. */
  readonly idempotencyKey?: string;
  /**
   * How long the cluster remembers the idempotency key, in milliseconds; at most a week.
   * @default 24 hours
   */
  readonly idempotencyMillis?: number | undefined;
}

/** Options of `append` and `appendBatch`. */
export interface AppendOptions extends CallOptions, AppendOpOptions, IdempotencyOptions {}

/** Options of an append, also within a transaction. If a condition does not hold, nothing is
 * appended. */
export interface AppendOpOptions extends SameStreamOptions {
  /** Name of the stream. @default 'log' */
  readonly stream?: string | undefined;
  /** The entity that the records belong to: text of 1 to 255 bytes. You can read and follow the
   * records of one key. */
  readonly key?: string;
  /** Consumer groups get the records only after this time, milliseconds. Reads and follows see them
   * at once. @default 0 */
  readonly delayMillis?: number | undefined;
  /** The sequence that the (first) record must get. Or `{ lastOfKey }`: the sequence of the last
   * kept record with this `key`, 0 if there is none. Otherwise CONFLICT; `hints.expected` is the
   * number that would have been right. */
  readonly expectSeq?: number | { readonly lastOfKey: number };
  /** A lock or leadership that the writer holds: FENCED after it is lost. Or a number chosen by the
   * writer, at least 1: FENCED after a greater one was used on the stream; `hints.expected` is the
   * greatest. Or a znode: FENCED after it is deleted. */
  readonly fence?: number | Fence | ZnodeFence;
  /** The view that the records belong to. SEALED if it is sealed; `hints.expected` is where it
   * ended. CONFLICT if it is not open yet. */
  readonly view?: number;
}

/** Position of an appended record. */
export interface AppendResult {
  readonly seq: number;
  readonly index: number;
  readonly term: number;
}

/** Position of an appended batch. Its records have consecutive sequence numbers. */
export interface BatchResult {
  readonly firstSeq: number;
  readonly lastSeq: number;
  readonly index: number;
  readonly term: number;
}

/** Options of calls that read a stream. */
export interface StreamReadOptions extends StreamOptions {
  /** How fresh the data must be. @default 'linearizable' */
  readonly consistency?: Consistency | undefined;
}

/** Options of `read`. */
export interface ReadOptions extends StreamReadOptions, SameStreamOptions {
  /**
   * First sequence to read; streams start at 1. TRIMMED if it was trimmed; `hints.expected` is the
   * first that is kept.
   * @default the first that is kept; with `backwards`, the last
   */
  readonly from?: number | undefined;
  /** Instead of `from`: start at the first record appended at or after this time (the leader's
   * clock, milliseconds since 1970), or with `backwards` at the last one before it. */
  readonly since?: Date | number | undefined;
  /** Read only the records with this key. @default all */
  readonly key?: string;
  /** Read towards the first record, in descending order. @default false */
  readonly backwards?: boolean | undefined;
  /** Maximum number of records. @default 1000 */
  readonly limit?: number | undefined;
  /** Maximum bytes of records, but at least one record. @default the limit of an answer, 2 MiB */
  readonly bytesMax?: number | undefined;
}

/** Result of `read`. */
export interface ReadResult {
  readonly records: readonly StreamRecord[];
  /** The stream's id; 0: the stream does not exist. */
  readonly streamId: number;
  /** The stream's next sequence at the time of the read. */
  readonly nextSeq: number;
  /**
   * The sequence of the first record kept at the time of the read. The stream has nextSeq −
   * firstSeq records.
   */
  readonly firstSeq: number;
  /** False if a size limit, or the default of `limit`, cut the result short: continue after the
   * last record. */
  readonly complete: boolean;
}

/** Options of `follow`. */
export interface FollowOptions extends SameStreamOptions {
  /** Name of the stream. @default 'log' */
  readonly stream?: string | undefined;
  /** First sequence to read. @default the first that is kept */
  readonly from?: number | undefined;
  /** Follow only the records with this key. @default all */
  readonly key?: string;
  /** Follow all streams whose names begin with this text, instead of one `stream`. */
  readonly prefix?: string;
  /** With `prefix`: the `position` of the last record that you have.
   * @default begin with the first that are kept */
  readonly after?: string | undefined;
  /** Ends the iteration with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** A record that a follow with a prefix gives. */
export interface PrefixRecord extends StreamRecord {
  readonly stream: string;
  /** Pass this text as `after` to continue with the next record. */
  readonly position: string;
}

/** The records of a stream as an async iterator: in order, each once, until the loop ends.
 * `return`, or the end of an `await using` block, ends it too. */
export interface StreamFollow<Item = StreamRecord>
  extends AsyncIterableIterator<Item, undefined>,
    AsyncDisposable {
  /** Ends the iteration; a pending `next` resolves as done. */
  return(): Promise<IteratorResult<Item, undefined>>;
}

/** Options of `streams`. */
export interface StreamsOptions extends CallOptions {
  /** List only streams whose names begin with this text. @default '' */
  readonly prefix?: string | undefined;
  /** List only names after this one: the last name of the previous answer. @default '' */
  readonly after?: string | undefined;
  /** Maximum number of streams; an answer has at most 1000. @default 1000 */
  readonly limit?: number | undefined;
  /** How fresh the data must be. @default 'linearizable' */
  readonly consistency?: Consistency | undefined;
}

/** Streams, sorted by name. */
export interface StreamsResult {
  readonly streams: readonly NamedStream[];
  /** True if there are more streams: pass the last name as `after` to list them. */
  readonly more: boolean;
}

/** Options of `seal`. */
export interface SealOptions extends StreamChangeOptions {
  /**
   * Seal the stream only if its newest view has this number. Otherwise CONFLICT.
   * @default the newest view
   */
  readonly view?: number;
}

/** What a stream keeps. A limit that is left out does not apply. */
export type RetentionLimits = {
  readonly [Limit in keyof Retention]?: NonNullable<Retention[Limit]>;
};

/** The state of a stream right after a change, and the log entry of the change. */
export interface StreamChanged {
  readonly state: StreamState;
  readonly index: number;
  readonly term: number;
}

/** Options of a new lease. */
export interface LeaseOptions extends CallOptions {
  /** Time to live without a keepalive, milliseconds; at least 1000. @default 10000 */
  readonly ttlMillis?: number | undefined;
  /** Number of the lease, at least 1. CONFLICT if a lease already has it. @default any */
  readonly id?: number | undefined;
}

/** A lease that was granted. */
export interface LeaseGranted {
  readonly id: number;
  readonly ttlMillis: number;
}

/** Result of `leaseStatus`. */
export interface LeaseStatus extends Omit<LeaseReport, 'lease'> {
  readonly id: LeaseId;
}

/** Result of revoking a lease. */
export interface LeaseRevoked {
  /** How many keys were deleted with the lease. */
  readonly keys: number;
  readonly revision: number;
}

/** Options of `leaseStatus`. */
export interface LeaseReadOptions extends CallOptions {
  /** Also return the keys attached to the lease. @default false */
  readonly withKeys?: boolean | undefined;
  /** How fresh the data must be. @default 'linearizable' */
  readonly consistency?: Consistency | undefined;
}

/** Options of `leases`. */
export interface LeaseListOptions extends CallOptions {
  /**
   * List only leases with a greater id: pass the last id of the previous answer.
   * @default 0: from the lowest
   */
  readonly after?: LeaseId | undefined;
  /** Maximum number of leases; an answer has at most 10,000. @default 10000 */
  readonly limit?: number | undefined;
  /** How fresh the data must be. @default 'linearizable' */
  readonly consistency?: Consistency | undefined;
}

/** Ids of leases, in ascending order. */
export interface LeasesResult {
  readonly leases: readonly LeaseId[];
  /** True if there are more leases: pass the last id as `after` to list them. */
  readonly more: boolean;
}

/** Options of `removeMember`. */
export interface RemoveOptions extends CallOptions {
  /** Remove the member even if only one voter would be left. @default false */
  readonly force?: boolean | undefined;
}

/** Options of `canStop`. */
export interface CanStopOptions extends CallOptions {
  /** All members in this zone stop too. @default only the named ones */
  readonly zone?: string | undefined;
}

/** Options of a backup. */
export interface BackupOptions extends CallOptions {
  /**
   * Which writes the backup must contain. `linearizable`: every write acknowledged before the call.
   * @default 'linearizable'
   */
  readonly consistency?: Consistency | undefined;
}

/** Options of `elect`. */
export interface ElectOptions extends CallOptions {
  /**
   * How long the lock or leadership outlives its holder at most, milliseconds: a program that died
   * or is cut off loses it after this time. At least 1000.
   * @default 10000
   */
  readonly ttlMillis?: number | undefined;
  /**
   * How long to wait for the lock or leadership, milliseconds; then the call rejects with LOCKED.
   * 0: do not wait.
   * @default forever
   */
  readonly waitMillis?: number | undefined;
}

/** Options of `lock`. */
export interface LockOptions extends ElectOptions {
  /** Describes the holder to others. @default the host name and the process id, `web-3:4711` */
  readonly value?: Data | undefined;
  /**
   * How many clients may hold the lock at once, at most 1000. CONFLICT while others hold the lock
   * or wait for it with another number.
   * @default 1
   */
  readonly holders?: number | undefined;
}

/**
 * Runs while a program holds a lock or leads.
 * @param holder the lock or leadership; use it as `fence` of writes
 * @param signal aborted when the handler must end: the lock is lost, or may be lost, or the call is
 *   stopped
 */
export type HolderHandler<Holder> = (holder: Holder, signal: AbortSignal) => unknown;

/** Options of `whileLeading`. */
export interface WhileLeadingOptions extends Pick<ElectOptions, 'ttlMillis'> {
  /** Ends the call, and aborts the signal of its handler. */
  readonly signal?: AbortSignal | undefined;
  /** Gets each error after which the call goes on, such as the loss of the leadership.
   * @default none */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/** Options of `whileLocked`. */
export interface WhileLockedOptions
  extends WhileLeadingOptions,
    Pick<LockOptions, 'value' | 'holders'> {}

/** The elected leader. In a `LockStatus`, any client that holds a lock or waits for it. */
export interface Leader {
  /** The value given to `elect`, or proclaimed last. */
  readonly value: Uint8Array;
  /** The fencing token: greater for every new leader. */
  readonly token: number;
  /** The key that represents the leadership. With `token`, it is a fence. */
  readonly key: string;
  /** The leadership ends with this lease. */
  readonly lease: LeaseId;
}

/** Options of `lockStatus`. */
export interface LockKindOptions extends CallOptions {
  /** What the name belongs to. `etcd` is a lock or an election of etcd's clients.
   * @default 'lock' */
  readonly kind?: 'lock' | 'election' | 'etcd' | undefined;
}

/** Options of `releaseLock`. */
export interface ReleaseOptions extends LockKindOptions {
  /**
   * Release the lock only if its holder has this fencing token. Required if it has several holders.
   * @default whoever holds it
   */
  readonly token?: number;
}

/** The queue of a lock or an election, the oldest first. */
export interface LockStatus {
  readonly holders: readonly Leader[];
  readonly waiters: readonly Leader[];
  /** True if the queue is longer than these lists, which have at most 2,000 entries together. */
  readonly more: boolean;
}

/** Options of `observe`. */
export interface ObserveOptions {
  /** Ends the iteration with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}
