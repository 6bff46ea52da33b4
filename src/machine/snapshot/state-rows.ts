/**
 * The rows of a machine's state in a snapshot: plain data in a fixed order. Each row is small, so
 * that creating, writing or restoring one takes a bounded time. `wire` encodes them; each part of
 * the machine creates and restores its own. Index, term, configuration and time are in the
 * snapshot's header, not in a row.
 *
 * Order: policy · tombstones · history · listings · alarms · leases · the revisions of keys ·
 * sessions, each with its replies · time checkpoints · streams, each with the rows that belong to
 * it · consumer groups, each with its held records · lost groups · roles and users ·
 * ZooKeeper's sessions · the rows of the store.
 */

import type { LeaseId } from '../../base/lease-id.js';
import type { Index, LogBase, MemberId, Term } from '../../raft/types.js';
import type { Caller, Limits, Permission, User } from '../commands/auth-commands.js';
import type { Alarm, Listings } from '../commands/cluster-commands.js';
import type { PolicySetting, Reply, Retention, StreamView } from '../commands/commands.js';
import type { Deadline } from '../deadlines.js';
import type { ZnodeRow } from '../znodes/znode-rows.js';

/** Most views in one row. */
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

/** The numbers of the table of streams in the store (stream-table.ts). */
export interface StreamTableRow {
  readonly kind: 'streamTable';
  readonly lastOwner: number;
  readonly firstGarbage: number;
  readonly nextGarbage: number;
}

/** What is known about the deletions of streams (deleted-streams.ts), besides their rows. */
export interface DeletionsRow {
  readonly kind: 'deletions';
  /** How many are listed, and the entry of the newest. */
  readonly count: number;
  readonly lastIndex: Index;
  /** See `DeletedStreams.forgotten`. */
  readonly index: Index;
  readonly recordIndex: Index;
}

/** The last stream whose age limit was applied, while others have still to follow. */
export interface AgingRow {
  readonly kind: 'aging';
  readonly after: string;
}

/** The part of a list that is on the heap (chunked-list.ts). `tail` is column by column. */
export interface ListState {
  readonly front: number;
  readonly tailAt: number;
  readonly tail: readonly number[];
}

/** The part of a stream's offset index that is on the heap (offset-index.ts). */
export interface OffsetIndexState {
  readonly firstSeq: number;
  readonly nextSeq: number;
  readonly lastIndex: Index;
  readonly runs: ListState;
}

/** The same for its time index (time-index.ts). */
export interface TimeIndexState {
  readonly totalBytes: number;
  readonly frontBytes: number;
  readonly totalCharged: number;
  readonly frontCharged: number;
  /** Time of the last entry with its records, milliseconds since 1970; 0: there is none. */
  readonly lastMillis: number;
  readonly marks: ListState;
}

/** A stream. The rows of its views follow. */
export interface StreamRow {
  readonly kind: 'stream';
  readonly name: string;
  readonly id: Index;
  /** The number of its rows in the store. */
  readonly owner: number;
  readonly fence: number;
  readonly retention: Retention;
  /** The last record that has a key, and the last one with a delay; 0: none. */
  readonly lastKeyedSeq: number;
  readonly lastDelayedSeq: number;
  readonly lastTrim: Trim | null;
  readonly offsets: OffsetIndexState;
  readonly times: TimeIndexState;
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

/** A trim of a stream. */
export interface Trim {
  /** The entry of the last trimmed record. */
  readonly recordIndex: Index;
  /** The entry that trimmed it. */
  readonly index: Index;
}

/** A record that a consumer holds. */
export interface HeldRecord {
  readonly seq: number;
  /** How often it was delivered. */
  readonly deliveries: number;
  readonly lease: number;
}

/** How many open records of a group are in one state, and the first of them (group.ts). */
export interface OpenSetState {
  readonly size: number;
  readonly first: number | null;
}

/** A consumer group. */
export interface GroupHeadRow {
  readonly kind: 'group';
  readonly stream: string;
  readonly group: string;
  /** The number of its rows in the store. */
  readonly owner: number;
  readonly nextSeq: number;
  readonly trimmed: number;
  readonly ready: OpenSetState;
  readonly delayed: OpenSetState;
}

/** Rows of a consumer group: the group, then the records that its consumers hold. */
export type GroupRow = GroupHeadRow | ({ readonly kind: 'heldRecord' } & HeldRecord);

/** A group that was deleted while a lease held records of it (holders.ts). */
export interface LostGroupRow {
  readonly kind: 'lostGroup';
  readonly lease: number;
  readonly stream: string;
  readonly group: string;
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
      readonly historyFrom: number;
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

/** Such a reply that is a row of the store, and the bytes that it counts as. */
export interface LongReplyRow {
  readonly kind: 'longReply';
  readonly bytes: number;
}

/** Rows of time checkpoints and streams; streams come by ascending name. */
export type StreamRows =
  | StreamTableRow
  | DeletionsRow
  | AgingRow
  | TimeCheckpointRow
  | StreamRow
  | ViewsRow;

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
  | LongReplyRow
  | StreamRows
  | GroupRow
  | LostGroupRow
  | AuthRow
  | ZnodeRow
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
