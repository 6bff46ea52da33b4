/**
 * Options and results of the calls about keys: plain shapes, part of the public API. key-ops.ts
 * turns them into operations of the state machine.
 */

import type { KeyResult, KeyValue, SortTarget } from '../../model/data.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import type { Consistency } from '../../proto/client/client-messages.ts';
import type {
  AppendOpOptions,
  CallOptions,
  Data,
  Fence,
  IdempotencyOptions,
  LeaseGranted,
} from './calls.ts';

/** Selects keys: one key; all keys with `prefix`; the keys from `from` up to `to`, without `to`
 * itself (omitted: up to the last key); or `all` keys. Results are in byte order. */
export type Keys =
  | Data
  | { readonly prefix: Data }
  | { readonly from: Data; readonly to?: Data }
  | { readonly all: true };

/** Options of a put, also within a transaction. */
export interface PutOpOptions {
  /** The lease to attach the key to, or its number: the key is deleted with the lease. 'keep' keeps
   * the current one; NOT_FOUND if the key does not exist. @default 0: the key loses its lease */
  readonly lease?: LeaseGranted | LeaseId | 'keep';
  /** Instead of `lease`: the key is deleted after this time, milliseconds, unless it is written
   * again. */
  readonly ttlMillis?: number;
  /** Also return the previous key and value. @default false */
  readonly prevKv?: boolean | undefined;
}

/** Option of writes that a lock or leadership protects. */
export interface FenceOption {
  /**
   * Write only while this lock or leadership is held. After it is lost, the call rejects with
   * FENCED and does nothing, even if the holder has not noticed the loss yet.
   */
  readonly fence?: Fence;
}

/** Options of a deletion, also within a transaction. */
export interface DeleteOpOptions {
  /** Also return what was deleted. @default false */
  readonly prevKv?: boolean | undefined;
}

/** Options of a range read, also within a transaction. */
export interface RangeOpOptions {
  /** Read the store as of this revision. COMPACTED if it was compacted, FUTURE_REVISION if it does
   * not exist yet. @default the current revision */
  readonly revision?: number | undefined;
  /** Maximum number of keys. @default the limit of an answer: 10,000 keys and about 4 MiB */
  readonly limit?: number | undefined;
  /** The field by which the keys are sorted. @default 'key' */
  readonly sortBy?: SortTarget | undefined;
  /** Sort in descending order. @default false */
  readonly descending?: boolean | undefined;
  /** Return keys without values. @default false */
  readonly keysOnly?: boolean | undefined;
  /** Return only `count`. @default false */
  readonly countOnly?: boolean | undefined;
  /** Return only keys last written, or created, at these revisions. The bounds are inclusive. */
  readonly minModRevision?: number | undefined;
  readonly maxModRevision?: number | undefined;
  readonly minCreateRevision?: number | undefined;
  readonly maxCreateRevision?: number | undefined;
}

/** Write only if the key's mod revision is this one; 0: only if the key does not exist. Otherwise
 * the call rejects with CONFLICT; `hints.expected` is the actual one. */
export interface KeyConditionOption {
  readonly expectedModRevision?: number;
}

/** Options of `put`. */
export interface PutOptions
  extends CallOptions,
    PutOpOptions,
    KeyConditionOption,
    FenceOption,
    IdempotencyOptions {}

/** Options of `add`. */
export interface AddOptions extends CallOptions, FenceOption, IdempotencyOptions {
  /** If this call creates the key, the key is deleted after this time, milliseconds. Later
   * additions do not extend it. */
  readonly ttlMillis?: number;
}

/** Options of `putSequential`. */
export interface SequentialOptions extends CallOptions, FenceOption, IdempotencyOptions {
  /** The lease that the key is deleted with, or its number. @default 0, none */
  readonly lease?: LeaseGranted | LeaseId;
  /** Instead of `lease`: the key is deleted after this time, milliseconds. */
  readonly ttlMillis?: number;
}

/** Options of `delete`. `expectedModRevision` is for a single key. */
export interface DeleteOptions
  extends CallOptions,
    DeleteOpOptions,
    KeyConditionOption,
    FenceOption {}

/** Options of `get`. */
export interface GetOptions extends CallOptions {
  /** How fresh the data must be. @default 'linearizable' */
  readonly consistency?: Consistency | undefined;
  /** Read the store as of this revision. @default the current revision */
  readonly revision?: number | undefined;
}

/** Options of `range` and `rangeAll`. */
export interface RangeOptions extends GetOptions, RangeOpOptions {}

/** Result of `put`. */
export interface PutResult {
  readonly revision: number;
  readonly createRevision: number;
  readonly version: number;
  /** The key and value before the put. Null if the key did not exist, or `prevKv` was not set. */
  readonly prevKv: KeyValue | null;
  readonly index: number;
  readonly term: number;
}

/** Result of `putSequential`. */
export interface SequentialResult {
  /** The prefix, followed by the revision in 16 digits. */
  readonly key: Uint8Array;
  /** The number at the end of the key, and its create revision. No other key has it. */
  readonly revision: number;
  readonly index: number;
  readonly term: number;
}

/** Result of `delete`. */
export interface DeleteResult {
  /** How many keys were deleted. */
  readonly count: number;
  /** The revision of the deletion, or the store's if nothing was deleted. */
  readonly revision: number;
  /** The deleted keys with their values. Empty if the option `prevKv` was not set. */
  readonly prevKvs: readonly KeyValue[];
  readonly index: number;
  readonly term: number;
}

/** Result of `range`, with the keys in order. */
export interface RangeRead {
  readonly keys: readonly KeyValue[];
  /** True if the range has more keys than this answer. */
  readonly more: boolean;
  /** Number of all keys in the range, regardless of `limit` and the revision bounds. */
  readonly count: number;
  /** The store's revision at the time of the read. */
  readonly revision: number;
}

/** What a number or a value is compared with: equal, or as the field name says. */
export type ValueCondition<T> =
  T | { readonly not: T } | { readonly above: T } | { readonly below: T };

/** A condition: everything given must hold for each of the keys. For a key that does not exist, the
 * numbers are 0, and no condition on `value` holds. */
export interface KeyCondition {
  readonly keys: Keys;
  readonly value?: ValueCondition<Data>;
  /** Writes since the key was created; 0: the key does not exist. */
  readonly version?: ValueCondition<number>;
  readonly createRevision?: ValueCondition<number>;
  readonly modRevision?: ValueCondition<number>;
  readonly lease?: ValueCondition<LeaseId>;
}

/** An operation of a transaction. `value: null` keeps the value. A `sequential` put creates a key
 * like `putSequential`; the key ends in the revision of the transaction. The conditions of an
 * `append` see the streams as they were before the transaction; if one does not hold, the whole
 * transaction fails. All appends to one stream must be in the same branch. */
export type KeyAction =
  | ({
      readonly put: Data;
      readonly value: Data | null;
      readonly sequential?: boolean | undefined;
    } & PutOpOptions)
  | { readonly add: Data; readonly amount: number; readonly ttlMillis?: number }
  | ({ readonly append: Data } & AppendOpOptions)
  | ({ readonly delete: Keys } & DeleteOpOptions)
  | ({ readonly range: Keys } & RangeOpOptions)
  | { readonly txn: Transaction };

/** Executes `do` if all conditions hold, else `else`: all in one revision, or nothing. */
export interface Transaction {
  readonly if?: readonly KeyCondition[];
  readonly do?: readonly KeyAction[] | undefined;
  readonly else?: readonly KeyAction[] | undefined;
}

/** Options of `txn`. */
export interface TransactionOptions extends CallOptions, FenceOption, IdempotencyOptions {
  /**
   * How fresh the data must be. Applies only to a transaction that only reads.
   * @default 'linearizable'
   */
  readonly consistency?: Consistency | undefined;
}

/** Result of `txn`. */
export interface TransactionResult {
  /** Whether all conditions held. */
  readonly succeeded: boolean;
  /** One result for each operation of the branch that was executed. */
  readonly results: readonly KeyResult[];
  readonly revision: number;
}

/** Result of `compact`. */
export interface CompactResult {
  /** The first revision that can still be read. */
  readonly revision: number;
  readonly index: number;
  readonly term: number;
}

/** What to watch: `key`, `prefix`, or `from` and `to` as in `Keys`; and how. */
export interface WatchOptions {
  readonly key?: Data | undefined;
  readonly prefix?: Data | undefined;
  readonly from?: Data | undefined;
  readonly to?: Data;
  /** The first revision to report; a future one is waited for. COMPACTED if it was compacted.
   * @default the next revision */
  readonly revision?: number | undefined;
  /** Begin with one item that has a put for each existing key. The watch then never fails with
   * COMPACTED: it reads the keys again and gives the difference as one item. Not together with
   * `revision` or `only`. @default false */
  readonly initial?: boolean | undefined;
  /** Report only changes of this type. @default both */
  readonly only?: 'put' | 'delete' | undefined;
  /** Also report the key and value before each change. @default false */
  readonly previous?: boolean | undefined;
  /** While nothing happens, give an item without events at this interval, milliseconds; at least
   * 50. @default never */
  readonly progressMillis?: number | undefined;
  /** Ends the watch with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** A change of a key. For a deletion, only `key` and `modRevision` have a meaning. */
export interface KeyEvent extends KeyValue {
  readonly type: 'put' | 'delete';
  /** The key and value before the change. Missing if `previous` was not set, if the key did not
   * exist, or if they were compacted (possible at the revision of the last compaction). */
  readonly previous?: KeyValue;
}

/** All changes of one revision that the watch covers, in order. Without events, it reports
 * progress: everything up to this revision has been given. */
export interface WatchedRevision {
  readonly revision: number;
  readonly events: readonly KeyEvent[];
}

/** Changes of keys as an async iterator of whole revisions, until the loop ends. */
export interface Watch extends AsyncIterableIterator<WatchedRevision, undefined>, AsyncDisposable {
  /** Ends the watch; a pending `next` resolves as done. */
  close(): void;
  /** Ends the watch, like `close`. */
  return(): Promise<IteratorResult<WatchedRevision, undefined>>;
}

/** Options of `liveMap`. `timeoutMillis` limits the first read; `signal` also ends the map. */
export interface LiveMapOptions extends CallOptions {
  /** The map has all keys that begin with this prefix. */
  readonly prefix: Data;
}

/** A copy of keys that follows every change, until it or its client is closed. Its keys are whole
 * keys as text; keys that are not UTF-8 are left out. */
export interface LiveMap extends ReadonlyMap<string, Uint8Array>, AsyncDisposable {
  /** The revision of the last change that the map contains. */
  readonly revision: number;
  /** Aborted when the map cannot follow any more. The reason is the error. */
  readonly signal: AbortSignal;
  /** Gives the map now, and again after each change; a slow loop gets several changes at once. Ends
   * when the map is closed. Throws the reason of `signal`. */
  changes(): AsyncIterable<LiveMap>;
  /**
   * Waits until the map has the write with this revision, which must have changed one of its keys.
   */
  reached(revision: number): Promise<void>;
  /** Stops following. The map keeps its content. */
  close(): void;
}
