/**
 * The rows of a machine's state in a snapshot, with their formats: plain data in a fixed order.
 * Each row is small, so that creating, writing or restoring one takes a bounded time. Each part of
 * the machine creates and restores its own. Index, term, configuration and time are in the
 * snapshot's header, not in a row.
 */

import type { UnionOf, ValueOf } from '../../base/encoding/format.js';
import {
  bytes,
  flag,
  leaseId,
  list,
  numbers,
  optional,
  record,
  text,
  u8,
  u16,
  u64,
  u64OrNull,
} from '../../base/encoding/format.js';
import { frameBytesMax, streamNameBytesMax } from '../../base/limits.js';
import type { LogBase } from '../../raft/types.js';
import type { RowTable } from '../command-format.js';
import type { Limits } from '../commands/auth-commands.js';
import {
  authName,
  passwordHash,
  permission,
  sessionCaller,
  tokenKey,
} from '../commands/auth-commands.js';
import { alarm, listings, policySettings } from '../commands/cluster-commands.js';
import { groupName } from '../commands/group-commands.js';
import { logTime } from '../commands/lease-commands.js';
import { reply } from '../reply-format.js';
import { retention, streamView } from '../streams/stream-format.js';
import { znodeRows } from '../zookeeper/znode-rows.js';

/** Most views in one row. */
export const streamPartMax = 1024;

/** Longest text in a row, UTF-8 bytes: that of a configuration (storage/codecs/configuration-codec). */
const textBytesMax = 16 * 1024;

const line = text(textBytesMax, 'text');
const memberIds = list(u16, u64, 0xffff, 'members');

const policy = record({
  /** Index of the entry that set it last; 0: it was never set. */
  index: u64,
  /** The settings; others have their defaults. */
  words: policySettings(u16, textBytesMax),
});

/** The operator's policy. */
export type PolicyState = ValueOf<typeof policy>;

const tombstone = record({
  id: u64,
  peerId: line,
  name: line,
  /** Index of the first configuration without it. */
  removedAtIndex: u64,
  /** The planner evicted it, not an operator: it may rejoin by itself, as a new member. */
  mayRejoin: flag,
});

/** A removed member. It is kept for ever, because its id is never used again. */
export type Tombstone = ValueOf<typeof tombstone>;

const history = record({
  index: u64,
  term: u64,
  /** When its leader proposed it, milliseconds since 1970; 0 for the bootstrap. */
  timeMillis: u64,
  reason: line,
  voters: memberIds,
  votersOutgoing: memberIds,
  learners: memberIds,
  learnersNext: memberIds,
});

/** A past configuration. */
export type HistoryRow = ValueOf<typeof history>;

const lease = record({
  id: leaseId,
  ttlMillis: u64,
  /** The last valid moment; null: counted from the next time checkpoint. */
  endMillis: u64OrNull,
  /** It was extended after an outage, and has not been renewed since. */
  isExtended: flag,
});

const leaseRows = {
  leaseTime: {
    code: 20,
    occurs: 'once',
    body: record({
      ...logTime,
      /** The last id that the machine chose for a lease. */
      lastGiven: u64,
      /** The first lease that may have lost its keys in a large deletion; null: none. */
      unchecked: optional(leaseId),
    }),
  },
  /** By ascending id. Its keys are in the stored rows. */
  lease: { code: 21, body: lease },
  /** A lease that was created for a key with a time to live. */
  keyLease: { code: 25, occurs: 'among', body: lease },
} satisfies RowTable;

const revisionGap = record({ after: u64, before: u64 });

/** Revisions that a store skipped when it was imported, without the two ends. The other store may
 * have used them for changes that this one does not have. */
export type RevisionGap = ValueOf<typeof revisionGap>;

/** The data of the key-value store is in the stored rows. */
const keyRows = {
  keys: {
    code: 13,
    occurs: 'once',
    body: record({
      revision: u64,
      compactedRevision: u64,
      historyFrom: u64,
      /** Number of live keys, and of all changes ever made. */
      live: u64,
      changes: u64,
    }),
  },
  /** Only in a store that was imported. */
  revisionGap: { code: 15, body: revisionGap },
} satisfies RowTable;

const sessionRows = {
  /** The least recently used first. `firstKept`: the sequence of the first stored reply. A row for
   * each of these follows. */
  session: { code: 7, body: record({ id: u64, nextSequence: u64, firstKept: u64 }) },
  /** The caller of the last session, if it has one. */
  caller: { code: 55, occurs: 'among', body: record({ caller: sessionCaller }) },
  reply: { code: 8, occurs: 'among', body: record({ reply }) },
  /** A reply that is a row of the store, and the bytes that it counts as. */
  longReply: { code: 24, occurs: 'among', body: record({ bytes: u64 }) },
} satisfies RowTable;

const streamName = text(streamNameBytesMax, 'stream name');

const listState = record({ front: u64, tailAt: u64, tail: numbers });

/** The part of a list that is on the heap (chunked-list.ts). `tail` is column by column. */
export type ListState = ValueOf<typeof listState>;

const trim = record({
  /** The entry of the last trimmed record. */
  recordIndex: u64,
  /** The entry that trimmed it. */
  index: u64,
});

/** A trim of a stream. */
export type Trim = ValueOf<typeof trim>;

const streamRows = {
  /** The numbers of the table of streams in the store (stream-table.ts). */
  streamTable: { code: 11, body: record({ lastOwner: u64, firstGarbage: u64, nextGarbage: u64 }) },
  /** What is known about the deletions of streams (deleted-streams.ts), besides their rows. */
  deletions: {
    code: 12,
    body: record({
      /** How many are listed, and the entry of the newest. */
      count: u64,
      lastIndex: u64,
      /** See `DeletedStreams.forgotten`. */
      index: u64,
      recordIndex: u64,
    }),
  },
  /** The last stream whose age limit was applied, while others have still to follow. */
  aging: { code: 23, body: record({ after: streamName }) },
  /** A time checkpoint (time-checkpoints.ts), by ascending index. */
  reading: { code: 22, body: record({ index: u64, uptimeMillis: u64 }) },
  /** By ascending name. The rows of its views follow. */
  stream: {
    code: 9,
    body: record({
      name: streamName,
      id: u64,
      /** The number of its rows in the store. */
      owner: u64,
      fence: u64,
      retention,
      /** The last record that has a key, and the last one with a delay; 0: none. */
      lastKeyedSeq: u64,
      lastDelayedSeq: u64,
      lastTrim: optional(trim),
      /** The parts of its indexes that are on the heap (offset-index.ts, time-index.ts). */
      offsets: record({ firstSeq: u64, nextSeq: u64, lastIndex: u64, runs: listState }),
      times: record({
        totalBytes: u64,
        frontBytes: u64,
        totalCharged: u64,
        frontCharged: u64,
        /** Time of the last entry with its records, milliseconds since 1970; 0: there is none. */
        lastMillis: u64,
        marks: listState,
      }),
    }),
  },
  /** Views of the last stream, by ascending number. */
  views: {
    code: 10,
    occurs: 'among',
    body: record({ views: list(u16, streamView, streamPartMax, 'views') }),
  },
} satisfies RowTable;

const openSet = record({ size: u64, first: u64OrNull });

/** How many open records of a group are in one state, and the first of them (group.ts). */
export type OpenSetState = ValueOf<typeof openSet>;

const heldRecord = record({ seq: u64, deliveries: u64, lease: u64 });

/** A record that a consumer holds, and how often it was delivered. */
export type HeldRecord = ValueOf<typeof heldRecord>;

const groupRows = {
  /** The records that its consumers hold follow. */
  group: {
    code: 30,
    body: record({
      ...groupName,
      /** The number of its rows in the store. */
      owner: u64,
      nextSeq: u64,
      trimmed: u64,
      ready: openSet,
      delayed: openSet,
    }),
  },
  heldRecord: { code: 31, occurs: 'among', body: heldRecord },
  /** A group that was deleted while a lease held records of it (holders.ts). */
  lostGroup: { code: 32, body: record({ lease: u64, ...groupName }) },
  pausedGroup: { code: 33, body: record(groupName) },
} satisfies RowTable;

const limits = record<Limits>({ requestsPerSecond: u64, storedBytes: u64, watches: u64 });

/** Roles and users, each by ascending name. A state that never had any has no rows. */
const authRows = {
  auth: { code: 50, body: record({ revision: u64, tokenKey: optional(tokenKey) }) },
  role: { code: 51, body: record({ name: authName }) },
  /** A permission of the last role. */
  permission: { code: 52, occurs: 'among', body: permission },
  user: {
    code: 53,
    body: record({ name: authName, hash: optional(passwordHash), passwordIndex: u64 }),
  },
  /** The limits of the last user. */
  userLimits: { code: 95, occurs: 'among', body: limits },
  /** A role of the last user. */
  userRole: { code: 54, occurs: 'among', body: record({ name: authName }) },
} satisfies RowTable;

/** Neighbouring rows of one table, packed (base/encoding/packed-rows.ts). `table`: its letter's code. */
const stored = record({ table: u8, run: bytes(frameBytesMax, 'run of rows') });

/** The rows of each kind of state, in their order. */
export const stateRows = {
  policy: { policy: { code: 1, occurs: 'once', body: policy } },
  members: { tombstone: { code: 2, body: tombstone }, history: { code: 3, body: history } },
  /** No row once the cluster is in use. */
  lifecycle: { unused: { code: 4, body: record({ isGivenUp: flag }) } },
  /** No row while they were never set. */
  listings: { listings: { code: 41, body: record(listings) } },
  /** The oldest first. */
  alarms: { alarm: { code: 40, body: record(alarm) } },
  leases: leaseRows,
  store: keyRows,
  /** Its commands change `store`. */
  keys: {},
  sessions: sessionRows,
  streams: streamRows,
  groups: groupRows,
  /** Its keys are rows of the store. */
  idempotency: {},
  auth: authRows,
  znodes: znodeRows,
  /** It is in the header. */
  version: {},
  /** The rows of the store (store/tables.ts) as they are, by ascending key. */
  storedRows: { stored: { code: 100, body: stored } },
} satisfies Record<string, RowTable>;

/** The name of a kind of state. */
export type Kind = keyof typeof stateRows;

/** The rows of a kind of state. */
export type RowsOf<K extends Kind> = { [Each in K]: UnionOf<'kind', (typeof stateRows)[Each]> }[K];

/** One row. Its arrays are shared with the machine: never write to them. */
export type StateRow = RowsOf<Kind>;

/** The row with this `kind`. */
export type RowOf<Name extends StateRow['kind']> = Extract<StateRow, { readonly kind: Name }>;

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
