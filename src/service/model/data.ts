/**
 * The data that clients see: keys, results of operations, and the states of streams and groups. The
 * state machine produces these types, and the client library returns them. They are independent of
 * the format of the log.
 */

import type { LeaseId } from './lease-id.ts';

/** A range of keys, in byte order. */
export interface KeyRange {
  readonly key: Uint8Array;
  /** The first key after the range. Null: the range is just `key`. Empty: the range has no upper
   * end. */
  readonly end: Uint8Array | null;
}

/** A key with its value, now or at an earlier revision. */
export interface KeyValue {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The revision that created the key. */
  readonly createRevision: number;
  /** The revision of the last write. */
  readonly modRevision: number;
  /** Number of writes since the key was created: 1 for a new key. */
  readonly version: number;
  /** The lease that the key is attached to; 0: none. */
  readonly lease: LeaseId;
}

/** Sort criteria of a result. Ties are sorted by ascending key. */
export type SortTarget = 'key' | 'version' | 'create' | 'mod' | 'value';

/** The result of a put. */
export interface PutResult {
  readonly kind: 'put';
  readonly createRevision: number;
  readonly version: number;
  /** The key and its value before the put. Null: the key did not exist, or the caller did not ask
   * for the previous value. */
  readonly prevKv: KeyValue | null;
}

/** The result of atomically adding to the number that a key holds. */
export interface AddResult {
  readonly kind: 'added';
  /** The key's number after the addition. */
  readonly value: number;
}

/** The result of an append: the sequence numbers of its first and last record. */
export interface AppendOpResult {
  readonly kind: 'appended';
  readonly firstSeq: number;
  readonly lastSeq: number;
}

/** The result of a deletion. */
export interface DeleteRangeResult {
  readonly kind: 'deleted';
  /** Number of deleted keys. */
  readonly count: number;
  /** The deleted keys with their values, in ascending order; empty unless the caller asked for
   * them. */
  readonly prevKvs: readonly KeyValue[];
}

/** The keys of a range, as the bytes of a repeated field of a protobuf message. @internal */
export interface EncodedKeys {
  readonly parts: readonly Uint8Array[];
  readonly count: number;
  /** The last of the keys, after which the next page begins; empty if there is none. */
  readonly lastKey: Uint8Array;
}

/** The result of a read. */
export interface RangeResult {
  readonly kind: 'range';
  readonly keys: readonly KeyValue[];
  /** The keys of a range with `RangeOp.encodeAs`. `keys` is then empty. @internal */
  readonly encoded?: EncodedKeys;
  /** True if more keys match than the result contains. */
  readonly more: boolean;
  /** Number of keys in the range at the revision that was read, regardless of the request's limit
   * and filters. */
  readonly count: number;
}

/** The result of a transaction, with one result for each operation of the chosen branch. */
export interface TxnResult {
  readonly kind: 'txn';
  /** True if all comparisons of the transaction held, so its success branch ran. */
  readonly succeeded: boolean;
  readonly results: readonly KeyResult[];
}

/** The result of an operation. */
export type KeyResult =
  | PutResult
  | AddResult
  | DeleteRangeResult
  | RangeResult
  | AppendOpResult
  | { readonly kind: 'acknowledged' }
  | TxnResult;

/**
 * The limits on what a stream keeps; null: no such limit. Records beyond a limit of count or size
 * are deleted at once. Records that are too old are deleted when a log entry advances the cluster's
 * time. Sizes are tracked per interval of records. An interval spans less than a second and, apart
 * from its last log entry, less than 64 KiB and 1000 records.
 */
export interface Retention {
  readonly recordsMax: number | null;
  /** The most bytes of record payloads to keep. Records are deleted in whole intervals (see
   * `Retention`): the newest intervals that fit together are kept, and always the very newest. */
  readonly bytesMax: number | null;
  /** The greatest age of a record, in milliseconds during which the cluster was running. A record
   * may be deleted up to 2 % or 2 seconds late, but never early. */
  readonly ageMillisMax: number | null;
  /** If true, the limits also delete records that a consumer group has not acknowledged.
   * @default the stream keeps these records, and all later ones */
  readonly force?: boolean | undefined;
}

/** Ties a request to the stream that its sender has seen. After a deletion, the name may belong to
 * a new stream, whose sequence numbers, views and fencing tokens start over. */
export interface SameStream {
  /** The index of a log entry at which the stream existed, such as the stream's id. The request
   * fails with NOT_FOUND if the stream was deleted since.
   * @default whichever stream has the name */
  readonly existedAt?: number;
}

/** A view of a stream: a range of its sequence numbers, which ends when the view is sealed. */
export interface StreamView {
  /** The number of the view within its stream, counted from 1. */
  readonly view: number;
  readonly firstSeq: number;
  /** The first sequence number after the view; null: the view is still open for appends. */
  readonly endSeq: number | null;
}

/** The state of a stream. */
export interface StreamState {
  /** The index of the log entry that created the stream. It distinguishes the stream from deleted
   * streams of the same name. */
  readonly id: number;
  /** The sequence number of the oldest record that is kept; equal to `nextSeq` if the stream is
   * empty. */
  readonly firstSeq: number;
  readonly nextSeq: number;
  /** Bytes of the kept records. Sizes are tracked per interval of records (see `Retention`), so a
   * partly trimmed interval counts in full. */
  readonly bytes: number;
  /** The greatest fencing token that a writer has used on the stream; 0: none. */
  readonly fence: number;
  /** The newest 100 views, the oldest first, without gaps. Views without any kept record are
   * deleted, except the newest. */
  readonly views: readonly StreamView[];
  readonly retention: Retention;
}

/** Identifies a consumer group of a stream. */
export interface GroupName {
  readonly stream: string;
  readonly group: string;
}

/** A record that the consumer could not process. It is delivered again after the delay. */
export interface RecordRetry {
  readonly seq: number;
  readonly delayMillis: number;
}

/** The state of a consumer group. */
export interface GroupState {
  readonly name: string;
  /** The sequence number of the first record that is neither acknowledged nor deleted. */
  readonly firstOpenSeq: number;
  /** Number of records that wait for a consumer. */
  readonly waiting: number;
  /** Number of records that were delivered to consumers, and are not acknowledged yet. */
  readonly held: number;
  /** Number of records whose delay has not passed. Delayed records that no consumer has reached yet
   * count as `waiting` instead. */
  readonly delayed: number;
  /** Number of records that were trimmed before the group had acknowledged them. */
  readonly trimmed: number;
  /** True while the group is paused: it delivers no records until it is resumed. */
  readonly isPaused: boolean;
}
