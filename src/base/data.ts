/**
 * The data that clients see: keys, results of operations, and the states of streams and groups. The
 * state machine makes it, and the library returns it. It says nothing about the format of the log.
 */

import type { LeaseId } from './lease-id.js';

/** A range of keys, in byte order. */
export interface KeyRange {
  readonly key: Uint8Array;
  /** Null: only `key`. Else the first key after the range; empty: the range has no upper end. */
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
  /** Number of writes since the key was created: 1 for a new one. */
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
  /** Null: there was no such key, or it was not requested. */
  readonly prevKv: KeyValue | null;
}

/** The result of an addition. */
export interface AddResult {
  readonly kind: 'added';
  /** The new number. */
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
  /** By ascending key; empty if not requested. */
  readonly prevKvs: readonly KeyValue[];
}

/** The result of a read. */
export interface RangeResult {
  readonly kind: 'range';
  readonly keys: readonly KeyValue[];
  /** More keys match than `keys` contains. */
  readonly more: boolean;
  /** Number of keys in the range at that revision, regardless of limit and bounds. */
  readonly count: number;
}

/** The result of a transaction, with one result for each operation of the chosen branch. */
export interface TxnResult {
  readonly kind: 'txn';
  /** All comparisons held. */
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

/** How much a stream keeps; null: no such limit. What exceeds a limit is deleted at once; time
 * checkpoints in the log delete what is too old. Bytes are counted in intervals of less than a
 * second and, except for their last entry, less than 64 KiB and 1000 records. */
export interface Retention {
  readonly recordsMax: number | null;
  /** Bytes of record payloads. The newest intervals that fit together are kept, and always the last
   * one. */
  readonly bytesMax: number | null;
  /** Age in uptime. Records are deleted later by up to 2 % or 2 seconds, never earlier. */
  readonly ageMillisMax: number | null;
}

/** Ties a request to the stream that its sender has seen. After a deletion, the name may belong to
 * a new stream, whose sequences, views and fence begin again. */
export interface SameStream {
  /** A log entry after which the stream existed, such as its id. NOT_FOUND if it was deleted since.
   * @default whichever stream has the name */
  readonly existedAt?: number;
}

/** A view of a stream: a range of its sequences, which ends when the view is sealed. */
export interface StreamView {
  /** Counts from 1. */
  readonly view: number;
  readonly firstSeq: number;
  /** The first sequence after the view; null: the view is open. */
  readonly endSeq: number | null;
}

/** The state of a stream. */
export interface StreamState {
  /** The log entry that created it. It tells the stream from others that had its name. */
  readonly id: number;
  /** The first kept record; `nextSeq` when there is none. */
  readonly firstSeq: number;
  readonly nextSeq: number;
  /** Bytes of the kept records. An interval that is partly trimmed counts in full until all of it
   * is deleted. */
  readonly bytes: number;
  /** The greatest fence so far; 0: none. */
  readonly fence: number;
  /** The newest 100 views, the oldest first, without gaps. Views without any kept record are
   * deleted, except the newest. */
  readonly views: readonly StreamView[];
  readonly retention: Retention;
}

/** Identifies a group. */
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
  /** The first record that is neither acknowledged nor deleted. */
  readonly firstOpenSeq: number;
  /** Number of records that wait for a consumer. */
  readonly waiting: number;
  /** Number of records that consumers hold. */
  readonly held: number;
  /** Number of records whose delay has not passed. Those that no consumer has reached yet count as
   * waiting. */
  readonly delayed: number;
  /** Number of records that were trimmed before the group had acknowledged them. */
  readonly trimmed: number;
  /** It delivers no records until it is resumed. */
  readonly isPaused: boolean;
}
