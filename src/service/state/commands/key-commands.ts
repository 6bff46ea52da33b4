/**
 * Commands, queries and results of the key-value store, as plain data. They behave as in etcd's v3
 * API, including the errors: each command that changes anything creates one revision, an empty
 * store has revision 1, and a transaction is applied as a whole or not at all. Keys and values are
 * opaque bytes.
 */

import { joinBytes } from '../../../core/base/encoding/join-bytes.ts';
import { utf8Bytes } from '../../../core/base/text/utf8.ts';
import type { KeyRange, KeyValue, SortTarget } from '../../model/data.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import type { SessionTag } from '../../model/sessions/session-tag.ts';

/** Writes one key. */
export interface PutOp {
  readonly op: 'put';
  readonly key: Uint8Array;
  /** If set, `key` is only a prefix, to which the number of the new revision is appended
   * (`sequentialKey`). So the key is new, and sorts after all earlier keys with the prefix.
   * CONFLICT if someone has already written that key by hand. */
  readonly sequential?: true;
  /** The new value. Null: keep the current value; NOT_FOUND if the key does not exist. */
  readonly value: Uint8Array | null;
  /** The lease to attach the key to; LEASE_NOT_FOUND if there is no such lease. 0: no lease. Null:
   * keep the key's current lease; NOT_FOUND if the key does not exist. */
  readonly lease: LeaseId | null;
  /** Attaches the key to a new lease of this duration, instead of `lease`. That lease also ends
   * when it has no keys any more. */
  readonly ttlMillis?: number;
  /** If true, the result contains the previous value. */
  readonly prevKv: boolean;
}

/** Adds to the whole number that a key contains as decimal text; a missing key counts as 0. The key
 * keeps its lease. CONFLICT if the value is no such number, TOO_LARGE if the sum is beyond
 * ±(2⁵³−1). */
export interface AddOp {
  readonly op: 'add';
  readonly key: Uint8Array;
  /** The number to add. It may be negative. */
  readonly amount: number;
  /** A time to live for the key, as in a put. It applies only if this operation creates the key. */
  readonly ttlMillis?: number;
}

/**
 * Proof that a writer still holds a lock: the lock's key, which must still exist with the given
 * create revision. The holder attaches the claim to a write. Once the key is deleted, the write
 * fails.
 */
export interface Claim {
  readonly key: Uint8Array;
  /** The revision that created the key. */
  readonly createRevision: number;
  /** Only for appends: `key` is the path of a znode, and `createRevision` is its czxid. */
  readonly isZnode?: boolean;
}

/** Appends records to a stream, all or none, with consecutive sequence numbers. In a transaction,
 * the conditions see the streams as they were before the transaction, and all appends to one stream
 * must be in the same branch. */
export interface AppendOp {
  readonly op: 'append';
  /** The name of the stream. The default stream is called `log`. */
  readonly stream: string;
  readonly records: readonly Uint8Array[];
  /** A key that all these records get, by which they can be looked up. @default no key */
  readonly key?: string;
  /** Consumer groups get the records only after this delay. @default no delay */
  readonly delayMillis?: number;
  /** Conditions of the append. If any condition does not hold, nothing is appended. */
  readonly conditions?: AppendConditions;
}

/** Conditions under which records are appended. A condition that is null is not checked. */
export interface AppendConditions {
  /** The sequence number that the first record must get. Otherwise the append fails with CONFLICT,
   * which reports the actual number. */
  readonly expectSeq: number | null;
  /** The writer's fencing token, from 1 on. FENCED if the stream has seen a greater token.
   * Otherwise the append makes this token the stream's current token. */
  readonly fence: number | null;
  /** The number of the view (range of the stream) that the records are meant for, from 1 on. SEALED
   * if that view is closed, with its end if still known; CONFLICT if the view does not exist
   * yet. */
  readonly view: number | null;
  /** A key that must still exist as it was created: a lock that the writer holds. Else FENCED. */
  readonly claim?: Claim;
  /** The expected sequence number of the last retained record with this append's key; 0: no such
   * record. Otherwise the append fails with CONFLICT, which reports the actual number. */
  readonly lastOfKey?: number;
  /** A log index at which the stream existed. NOT_FOUND if the stream was deleted since, even if a
   * new stream has its name (`SameStream` in model/data.ts). */
  readonly existedAt?: number;
}

/** Acknowledges a record of a consumer group (group-commands.ts). FENCED unless `lease` currently
 * holds the record. */
export interface AcknowledgeOp {
  readonly op: 'acknowledge';
  readonly stream: string;
  readonly group: string;
  readonly lease: number;
  readonly seq: number;
}

/** Deletes the keys of a range. An empty range creates no revision. */
export interface DeleteRangeOp extends KeyRange {
  readonly op: 'deleteRange';
  /** If true, the result contains the deleted keys with their values. */
  readonly prevKv: boolean;
}

/** Reads the keys of a range. */
export interface RangeOp extends KeyRange {
  readonly op: 'range';
  /** The revision to read; 0: the current revision. COMPACTED if the revision is older than the
   * last compaction, FUTURE_REVISION if it is newer than the store. */
  readonly revision: number;
  /** Most keys in the result; 0: only limited by `keysAnsweredMax` and the size of a reply. */
  readonly limit: number;
  readonly sortBy: SortTarget;
  readonly descending: boolean;
  /** If true, the result has the keys with empty values. */
  readonly keysOnly: boolean;
  /** If true, the result has only the number of keys. */
  readonly countOnly: boolean;
  /** Filters keys by their revisions. The bounds are inclusive; 0: no bound. The filters do not
   * affect the result's `count`. */
  readonly minModRevision: number;
  readonly maxModRevision: number;
  readonly minCreateRevision: number;
  readonly maxCreateRevision: number;
  /** Marks the read as one page of a longer listing. The server keeps the revision of the first
   * page readable for a while, so later pages succeed even after a compaction. Transactions ignore
   * this field. @default the read is no page */
  readonly page?: 'first' | 'next';
  /** In a transaction that writes: the limits for all its ranges, instead of those of one reply,
   * because the proposing server completes them from the history (keys/key-answers.ts). */
  readonly whole?: Pick<LocalRange, 'keysMax' | 'bytesMax'>;
  /** Options for reads that a server makes for itself. They are not encoded, so clients cannot set
   * them. */
  readonly local?: LocalRange;
  /** Makes the result have its keys as protobuf (`RangeResult.encoded`), with these fields. Like
   * `local`, it is only for a server's own reads. A read of a single key ignores it, because the
   * encoder's buffer would cost more than it saves. @default the keys are objects */
  readonly encodeAs?: KeyFields;
}

/** The first version of the state machine that knows `RangeOp.whole`, and rejects a write whose
 * range would be cut short. */
export const wholeRangesSince = 3;

/** Asks for the keys of a range as protobuf. */
export function encodedAs(encodeAs: KeyFields, op: RangeOp): RangeOp {
  // A property after the spread would make V8 create a new shape for each request.
  return op.end === null ? op : { encodeAs, ...op };
}

/** The field numbers, each from 1 to 15, of a response's list of keys (`list`), and of the message
 * for one key. */
export type KeyFields = Readonly<Record<'list' | keyof KeyValue, number>>;

/** Options for a server's own range reads: to read more than a reply can hold, or to see the store
 * as an operation in the middle of a transaction saw it. Unless `needsHold` is set, the reader
 * itself must protect the revision from compaction. */
export interface LocalRange {
  /** The most keys and bytes in the result, instead of the usual limits of a reply. */
  readonly keysMax: number;
  readonly bytesMax: number;
  /** The read also sees this many changes of the revision that follows the requested revision. */
  readonly changes: number;
  /** If true, the server protects the revision from compaction until the next page is read.
   * @default the reader does that itself */
  readonly needsHold?: boolean;
  /** If true, the keys need not be counted. At a past revision, counting costs a step for each
   * later change. */
  readonly noCount?: boolean;
}

/** A condition of a transaction: every key of the range must meet the condition. If the range has
 * no keys, each number counts as 0, and a comparison with a value fails. */
export interface Compare extends KeyRange {
  readonly relation: '=' | '!=' | '<' | '>';
  readonly target:
    | { readonly of: 'version' | 'create' | 'mod'; readonly number: number }
    | { readonly of: 'lease'; readonly number: LeaseId }
    | { readonly of: 'value'; readonly value: Uint8Array };
}

/**
 * Runs `success` if all comparisons hold, else `failure`: in order, and in one revision. All
 * comparisons, including those of nested transactions, see the store as it was before. Ranges see
 * the effects of earlier operations.
 *
 * These errors prevent the whole transaction: DUPLICATE_KEY if a key may be put twice, or put and
 * deleted; TOO_MANY_OPS; TOO_LARGE if it writes, and a range does not fit the reply; and the errors
 * of the operations themselves. As in etcd, a nested transaction may delete what an earlier nested
 * transaction has put.
 */
export interface TxnOp {
  readonly op: 'txn';
  readonly compares: readonly Compare[];
  readonly success: readonly KeyOp[];
  readonly failure: readonly KeyOp[];
}

/** Operations that a transaction may contain. */
export type KeyOp = WriteOp | RangeOp | AcknowledgeOp;

/** The write operations. Each can also be a command by itself, with a reply of its own. */
export type WriteOp = PutOp | AddOp | DeleteRangeOp | AppendOp | TxnOp;

/** Compacts the history of keys: from now on, reads below `revision` fail with COMPACTED. The
 * command fails with COMPACTED unless `revision` is above the last compaction, and with
 * FUTURE_REVISION if `revision` is above the store's revision. */
export interface CompactKeysOp {
  readonly op: 'compactKeys';
  readonly revision: number;
}

/** Makes the store's revision jump far above `revision`, which another store has reached, and
 * compacts all earlier history. No effect if the store is that far already. BAD_REQUEST above
 * `revisionSkippedMax` (model/limits). The reply is `compacted`, with the store's revision. */
export interface SkipRevisionsOp {
  readonly op: 'skipRevisions';
  readonly revision: number;
}

/** The most puts that one `PutEach` command may carry. */
export const putsTogetherMax = 128;

/**
 * Independent puts that share a log entry. Each put has its own revision, and succeeds or fails by
 * itself. No put may keep or ask for the previous value, so the work and the reply are small.
 * Only release 0.1.0 makes this command; `SharedEntry` has replaced it. Reply: `putEach`.
 */
export interface PutEach {
  readonly op: 'putEach';
  readonly tag: SessionTag | null;
  readonly puts: readonly PutOp[];
}

/** The operations on keys that are also commands, with their session tag. */
export type KeyCommand = (
  | PutOp
  | AddOp
  | DeleteRangeOp
  | TxnOp
  | CompactKeysOp
  | SkipRevisionsOp
) & {
  readonly tag: SessionTag | null;
};

/** The width of the number in a sequential key: enough decimal digits for the largest revision. */
const sequenceDigits = 16;

/** Returns the key of a sequential put at a revision. The number has a fixed width, so that keys
 * sort by age. */
export function sequentialKey(prefix: Uint8Array, revision: number): Uint8Array {
  return joinBytes([prefix, utf8Bytes(String(revision).padStart(sequenceDigits, '0'))]);
}

/** Whether an operation can change nothing, whichever branch is chosen. */
export function isReadOnly(op: KeyOp): boolean {
  if (op.op !== 'txn') return op.op === 'range';
  return op.success.every(isReadOnly) && op.failure.every(isReadOnly);
}

/** Flattens a transaction: returns the operations of all its branches, at any depth, in order. */
export function leavesOf(op: KeyOp): readonly Exclude<KeyOp, TxnOp>[] {
  const leaves: Exclude<KeyOp, TxnOp>[] = [];
  // `flatMap` would take a tenth of the time of a large transaction.
  const add = (one: KeyOp): void => {
    if (one.op !== 'txn') leaves.push(one);
    else for (const branch of [one.success, one.failure]) for (const each of branch) add(each);
  };
  add(op);
  return leaves;
}
