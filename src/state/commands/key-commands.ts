/**
 * Commands, queries and results of the key-value store, as plain data. They behave as in etcd's v3
 * API, including the errors: each command that changes anything creates one revision, an empty
 * store has revision 1, and a transaction is applied as a whole or not at all. Keys and values are
 * opaque bytes.
 */

import type { KeyRange, SortTarget } from '../../base/data.js';
import { joinBytes } from '../../base/encoding/join-bytes.js';
import type { LeaseId } from '../../base/lease-id.js';
import type { SessionTag } from '../../base/session-tag.js';
import { utf8Bytes } from '../../base/text/utf8.js';

/** Writes one key. */
export interface PutOp {
  readonly op: 'put';
  readonly key: Uint8Array;
  /** `key` is only a prefix: the number of the new revision is added to it (`sequentialKey`). So
   * the key is new and sorts after all earlier ones. CONFLICT if someone wrote a key with that
   * number by hand. */
  readonly sequential?: true;
  /** Null: keep the current value; NOT_FOUND if the key does not exist. */
  readonly value: Uint8Array | null;
  /** 0: no lease. Null: keep the current one; NOT_FOUND if the key does not exist. LEASE_NOT_FOUND
   * if there is no such lease. */
  readonly lease: LeaseId | null;
  /** Attaches the key to a new lease of this duration, instead of `lease`. That lease also ends
   * when it has no keys any more. */
  readonly ttlMillis?: number;
  /** Return the previous value. */
  readonly prevKv: boolean;
}

/** Adds to the whole number that a key contains as decimal text; a missing key counts as 0. The key
 * keeps its lease. CONFLICT if it contains something else, TOO_LARGE beyond ±(2⁵³−1). */
export interface AddOp {
  readonly op: 'add';
  readonly key: Uint8Array;
  /** May be negative. */
  readonly amount: number;
  /** As in a put, but only if this creates the key. */
  readonly ttlMillis?: number;
}

/**
 * A key that must still be the one created at a revision. The holder of a lock attaches it to a
 * write: once the key is deleted, nothing is written.
 */
export interface Claim {
  readonly key: Uint8Array;
  /** The revision that created the key. */
  readonly createRevision: number;
  /** Only for appends: `key` is the path of a znode, and `createRevision` is its czxid. */
  readonly isZnode?: boolean;
}

/** Appends records to a stream, all or none, with consecutive sequence numbers. In a transaction,
 * the conditions see the streams as they were before it, and all appends to one stream must be in
 * the same branch. */
export interface AppendOp {
  readonly op: 'append';
  /** Name of the stream; `log` is the default one. */
  readonly stream: string;
  readonly records: readonly Uint8Array[];
  /** The key of each of the records. */
  readonly key?: string;
  /** Consumer groups get the records only after this time. */
  readonly delayMillis?: number;
  /** If one of them does not hold, nothing is appended. */
  readonly conditions?: AppendConditions;
}

/** Conditions of an append; null: not checked. */
export interface AppendConditions {
  /** The expected sequence of the first record. CONFLICT, with the actual one, if it differs. */
  readonly expectSeq: number | null;
  /** The writer's fencing token, from 1 on. FENCED if the stream has seen a greater one. A greater
   * one than the stream's becomes active with the append. */
  readonly fence: number | null;
  /** The view that the records are meant for, from 1 on. SEALED, with its end if still known, when
   * it is closed; CONFLICT when it does not exist yet. */
  readonly view: number | null;
  /** A key that must still exist as it was created: a lock that the writer holds. Else FENCED. */
  readonly claim?: Claim;
  /** The last kept record with the key of the append; 0: there is none. CONFLICT, with the actual
   * one, if it differs. */
  readonly lastOfKey?: number;
  /** See `SameStream` (commands.ts). */
  readonly existedAt?: number;
}

/** Acknowledges a record of a consumer group (group-commands.ts). FENCED unless the lease holds
 * it. */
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
  /** Return the deleted keys. */
  readonly prevKv: boolean;
}

/** Reads the keys of a range. */
export interface RangeOp extends KeyRange {
  readonly op: 'range';
  /** The revision to read; 0: the current one. COMPACTED if it is older than the last compaction,
   * FUTURE_REVISION if it is newer than the store. */
  readonly revision: number;
  /** Most keys in the result; 0: only limited by `keysAnsweredMax` and the size of a reply. */
  readonly limit: number;
  readonly sortBy: SortTarget;
  readonly descending: boolean;
  /** Leaves the values empty. */
  readonly keysOnly: boolean;
  /** Returns only `count`. */
  readonly countOnly: boolean;
  /** Inclusive bounds of revisions; 0: no bound. They do not affect `count`. */
  readonly minModRevision: number;
  readonly maxModRevision: number;
  readonly minCreateRevision: number;
  readonly maxCreateRevision: number;
  /** It reads a page of a list. The server keeps the revision of the first page for a while, and
   * answers the next ones even if it is compacted. Transactions ignore this. @default it does
   * not */
  readonly page?: 'first' | 'next';
  /** Only for a server's own reads, because it is not encoded. */
  readonly local?: LocalRange;
}

/** Reads more than a reply can hold, or the store as a range in a transaction has seen it. The
 * reader holds its revision itself. */
export interface LocalRange {
  /** Replace the limits of a reply. */
  readonly keysMax: number;
  readonly bytesMax: number;
  /** So many changes of the revision after `revision` count too. */
  readonly changes: number;
  /** The server holds the revision for the next page. @default the reader holds it itself */
  readonly needsHold?: boolean;
  /** The reader ignores `count`, which in the past costs a step for each change since. */
  readonly noCount?: boolean;
}

/** A condition of a transaction: every key of the range must meet it. If the range has no keys,
 * each number counts as 0, and a comparison with a value fails. */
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
 * deleted; TOO_MANY_OPS; and the errors of the operations themselves. As in etcd, a nested
 * transaction may delete what an earlier nested transaction has put.
 */
export interface TxnOp {
  readonly op: 'txn';
  readonly compares: readonly Compare[];
  readonly success: readonly KeyOp[];
  readonly failure: readonly KeyOp[];
}

/** Operations that a transaction may contain. */
export type KeyOp = WriteOp | RangeOp | AcknowledgeOp;

/** Operations that have a reply of their own. */
export type WriteOp = PutOp | AddOp | DeleteRangeOp | AppendOp | TxnOp;

/** Compacts: reads below `revision` fail with COMPACTED from now on; reads at it still work.
 * COMPACTED if it is not above the last compaction, FUTURE_REVISION if above the store's. */
export interface CompactKeysOp {
  readonly op: 'compactKeys';
  readonly revision: number;
}

/** Continues far above the revision of another store, and compacts all before; nothing happens if
 * the store is there already. BAD_REQUEST above `revisionSkippedMax` (base/limits). The reply is
 * `compacted`, with the store's revision. */
export interface SkipRevisionsOp {
  readonly op: 'skipRevisions';
  readonly revision: number;
}

/** Most puts of a `PutEach`. */
export const putsTogetherMax = 128;

/**
 * Puts that only share a log entry. Each has its own revision, and succeeds or fails by itself.
 * None may keep or ask for the previous value, so the work and the reply are small. Reply:
 * `putEach`.
 */
export interface PutEach {
  readonly op: 'putEach';
  readonly tag: SessionTag | null;
  readonly puts: readonly PutOp[];
}

/** Operations that are also commands. */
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

/** Enough for the largest revision. */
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

/** The operations in all branches, in order, without the transactions around them. */
export function leavesOf(op: KeyOp): readonly Exclude<KeyOp, TxnOp>[] {
  return op.op === 'txn' ? [...op.success, ...op.failure].flatMap(leavesOf) : [op];
}
