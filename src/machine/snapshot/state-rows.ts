/**
 * The rows of a machine's state in a snapshot: plain data in a fixed order. Each row is small, so
 * that creating, writing or restoring one takes a bounded time. `wire` encodes them; each part of
 * the machine creates and restores its own. Index, term, configuration and time are in the
 * snapshot's header, not in a row.
 *
 * Order: policy · tombstones · history · listings · alarms · leases · the revisions of keys ·
 * sessions, each with its replies · time checkpoints · streams, each with the rows that belong to
 * it · consumer groups, each with its open records · delays · idempotency keys · roles and users ·
 * znodes · the rows of the store.
 */

import type { LeaseId } from '../../base/lease-id.js';
import type { Index, LogBase, MemberId, Term } from '../../raft/types.js';
import type { Caller, Limits, Permission, User } from '../commands/auth-commands.js';
import type { Alarm, Listings } from '../commands/cluster-commands.js';
import type { PolicySetting, Reply, Retention, StreamView } from '../commands/commands.js';
import type { Deadline } from '../deadlines.js';
import type { ZnodeRow } from '../znodes/znode-rows.js';

/** Most runs, marks or views in one row. */
export const streamPartMax = 1024;

/** The operator's policy. */
export interface PolicyState {
  /** Index of the entry that set it last; 0: it was never set. */
  readonly index: number;
  /** The settings; others have their defaults. */
  readonly words: readonly PolicySetting[];
}

/** A removed member. It is kept for ever, because its id is never used again. */
export interface Tombstone {
  readonly id: MemberId;
  readonly peerId: string;
  readonly name: string;
  /** Index of the first configuration without it. */
  readonly removedAtIndex: Index;
  /** The planner evicted it, not an operator: it may rejoin by itself, as a new member. */
  readonly mayRejoin: boolean;
}

/** A past configuration. */
export interface HistoryRow {
  readonly index: Index;
  readonly term: Term;
  /** When its leader proposed it, milliseconds since 1970; 0 for the bootstrap. */
  readonly timeMillis: number;
  readonly reason: string;
  readonly voters: readonly MemberId[];
  readonly votersOutgoing: readonly MemberId[];
  readonly learners: readonly MemberId[];
  readonly learnersNext: readonly MemberId[];
}

/** A stream. The rows of its views, marks and runs follow. */
export interface StreamRow {
  readonly kind: 'stream';
  readonly name: string;
  readonly firstSeq: number;
  readonly nextSeq: number;
  readonly fence: number;
  /** Bytes of all records ever appended. */
  readonly totalBytes: number;
  /** Time of the last entry with its records, milliseconds since 1970; 0: there is none. */
  readonly lastMillis: number;
  readonly retention: Retention;
}

/** Views of a stream, by ascending number. */
export interface ViewsRow {
  readonly kind: 'views';
  readonly views: readonly StreamView[];
}

/** A time checkpoint (time-checkpoints.ts), by ascending index. */
export interface TimeCheckpointRow {
  readonly kind: 'reading';
  readonly index: Index;
  readonly uptimeMillis: number;
}

/** Marks of a stream (time-index.ts), beginning with the one at or before the first kept record. */
export interface TimeIndexRow {
  readonly kind: 'marks';
  readonly baseSeq: number;
  readonly baseMillis: number;
  readonly baseBytes: number;
  /** Sequence, time and bytes of each mark in turn, as offsets from the bases. */
  readonly offsets: Uint32Array;
}

/** Runs of a stream (offset-index.ts), from that of the first kept record on. */
export interface OffsetIndexRow {
  readonly kind: 'runs';
  readonly baseSeq: number;
  readonly baseIndex: Index;
  readonly seqOffsets: Uint32Array;
  readonly indexOffsets: Uint32Array;
  readonly recordsPerEntry: Uint16Array;
}

/** The last trim of a stream. A stream that was never trimmed has no such row. */
export interface TrimRow {
  readonly kind: 'trim';
  /** The entry of the last trimmed record. */
  readonly recordIndex: Index;
  /** The entry that trimmed it. */
  readonly index: Index;
}

/** Kept records of a stream that have this key, ascending. More rows of the key may follow. */
export interface RecordKeyRow {
  readonly kind: 'recordKey';
  readonly key: string;
  readonly seqs: readonly number[];
}

/** A record that a consumer group has reached, but not acknowledged. */
export interface OpenRecord {
  readonly seq: number;
  /** How often it was delivered. */
  readonly deliveries: number;
  /** The lease that holds it; 0: none. */
  readonly lease: number;
  readonly isDelayed: boolean;
}

/** Rows of a consumer group: the group, then its open records. */
export type GroupRow =
  | {
      readonly kind: 'group';
      readonly stream: string;
      readonly group: string;
      readonly nextSeq: number;
      readonly trimmed: number;
    }
  | ({ readonly kind: 'openRecord' } & OpenRecord);

/** The delay of a record, by ascending id. */
export interface DelayRow extends Deadline<string> {
  readonly kind: 'delay';
  readonly stream: string;
  /** Empty: all groups of the stream. */
  readonly group: string;
  readonly seq: number;
}

/** An idempotency key with the reply of its write, by ascending key. */
export interface IdempotencyRow extends Omit<Deadline<string>, 'id'> {
  readonly kind: 'idempotencyKey';
  readonly key: Uint8Array;
  readonly reply: Reply;
}

/** The policy: always exactly one row, the first. */
export type PolicyRow = { readonly kind: 'policy' } & PolicyState;

/** Rows of members. */
export type MemberRow =
  | ({ readonly kind: 'tombstone' } & Tombstone)
  | ({ readonly kind: 'history' } & HistoryRow);

/** The listings of members; no row while they were never set. */
export type ListingsRow = { readonly kind: 'listings' } & Listings;

/** A raised alarm, the oldest first. */
export type AlarmRow = { readonly kind: 'alarm' } & Alarm;

/** Rows of leases. */
export type LeaseRow =
  /** Always there, before the leases. */
  | {
      readonly kind: 'leaseTime';
      readonly uptimeMillis: number;
      readonly leaseMillis: number;
      /** The last id that the machine chose for a lease. */
      readonly lastGiven: number;
      /** The first lease that may have lost its keys in a large deletion; null: none. */
      readonly unchecked: LeaseId | null;
    }
  /** A lease, by ascending id. Its keys are in the stored rows. A
   * `keyLease` was created for a key with a time to live. */
  | ({ readonly kind: 'lease' } & LeaseDeadline)
  | ({ readonly kind: 'keyLease' } & LeaseDeadline);

interface LeaseDeadline extends Deadline<LeaseId> {
  /** It was extended after an outage, and has not been renewed since. */
  readonly isExtended: boolean;
}

/** Revisions that a store skipped when it was imported, without the two ends. The other store may
 * have used them for changes that this one does not have. */
export interface RevisionGap {
  readonly after: number;
  readonly before: number;
}

/** Rows of the key-value store. Its data is in the stored rows. */
export type KeyRow =
  /** Always there. */
  | {
      readonly kind: 'keys';
      readonly revision: number;
      readonly compactedRevision: number;
      /** Number of live keys, and of all changes ever made. */
      readonly live: number;
      readonly changes: number;
    }
  /** Only in a store that was imported. */
  | ({ readonly kind: 'revisionGap' } & RevisionGap);

/** A session, the least recently used first. A row for each of its stored replies follows. */
export interface SessionRow {
  readonly kind: 'session';
  readonly id: number;
  readonly nextSequence: number;
  /** Sequence of the first stored reply. */
  readonly firstKept: number;
}

/** The caller of the last session, if it has one. */
export interface CallerRow {
  readonly kind: 'caller';
  readonly caller: Caller;
}

/** Rows of users and roles, each by ascending name. A state that never had any has none. */
export type AuthRow =
  | { readonly kind: 'auth'; readonly revision: number; readonly tokenKey: Uint8Array | null }
  | { readonly kind: 'role'; readonly name: string }
  /** A permission of the last role. */
  | ({ readonly kind: 'permission' } & Permission)
  | ({ readonly kind: 'user'; readonly name: string } & Omit<User, 'roles'>)
  /** The limits of the last user. */
  | ({ readonly kind: 'userLimits' } & Limits)
  /** A role of the last user. */
  | { readonly kind: 'userRole'; readonly name: string };

/** A reply that a session stores. */
export interface ReplyRow {
  readonly kind: 'reply';
  readonly reply: Reply;
}

/** Rows of time checkpoints and streams; streams come by ascending name. */
export type StreamRows =
  | TimeCheckpointRow
  | StreamRow
  | ViewsRow
  | TimeIndexRow
  | OffsetIndexRow
  | TrimRow
  | RecordKeyRow;

/** A row of the store (store/tables.ts), by ascending key. */
export interface StoredRow {
  readonly kind: 'stored';
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** One row. Its arrays are shared with the machine: never write to them. */
export type StateRow =
  | PolicyRow
  | MemberRow
  | ListingsRow
  | AlarmRow
  | LeaseRow
  | KeyRow
  | SessionRow
  | CallerRow
  | ReplyRow
  | StreamRows
  | GroupRow
  | DelayRow
  | AuthRow
  | ZnodeRow
  | IdempotencyRow
  | StoredRow;

/** The state of a machine at one moment. It stays the same, whatever is applied later. */
export interface FrozenState {
  /** The last applied entry, and the newest applied configuration with its index. */
  readonly base: LogBase;
  /** The machine's time, milliseconds since 1970. */
  readonly timeMillis: number;
  /** The active version (versions.ts). */
  readonly version: number;
  /** Creates the rows on demand. Can be iterated only once. */
  readonly rows: Iterator<StateRow>;
  /** Must be called when the rows are not needed any more. Until then the machine does not reuse
   * the memory of deleted values. */
  readonly done: () => void;
}

/** The rows contradict each other or are out of order, so they are not the state of a machine. */
export class StateRowError extends Error {
  override readonly name = 'StateRowError';
}
