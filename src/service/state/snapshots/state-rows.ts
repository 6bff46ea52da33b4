/**
 * The rows of a machine's state in a snapshot, with their formats: plain data in a fixed order.
 * Each row is small, so that creating, writing or restoring a row takes a bounded time. Each part
 * of the machine creates and restores its own rows. Index, term, configuration and time are in the
 * snapshot's header, not in a row.
 */

import type { UnionOf, ValueOf } from '../../../core/base/encoding/format.ts';
import {
  bytes,
  flag,
  list,
  numbers,
  optional,
  record,
  text,
  u8,
  u16,
  u64,
  u64OrNull,
} from '../../../core/base/encoding/format.ts';
import { frameBytesMax } from '../../../core/base/limits.ts';
import { memberRows, policyRows } from '../../../core/machine/core-rows.ts';
import type { FrozenRows } from '../../../core/machine/state-machine.ts';
import { leaseId } from '../../model/lease-formats.ts';
import { streamNameBytesMax } from '../../model/limits.ts';
import type { RowTable } from '../command-format.ts';
import type { Limits } from '../commands/auth-commands.ts';
import {
  authName,
  passwordHash,
  permission,
  sessionCaller,
  tokenKey,
} from '../commands/auth-commands.ts';
import { alarm, listings } from '../commands/cluster-commands.ts';
import { groupName } from '../commands/group-commands.ts';
import { logTime } from '../commands/lease-commands.ts';
import { reply } from '../reply-format.ts';
import { retention, streamView } from '../streams/stream-format.ts';
import { znodeRows } from '../zookeeper/znode-rows.ts';

/** The most views (ranges of a stream's records) in one snapshot row. */
export const streamPartMax = 1024;

const lease = record({
  id: leaseId,
  ttlMillis: u64,
  /** The last moment at which the lease is valid, in lease time; null: the duration begins with the
   * next log entry that advances time. */
  endMillis: u64OrNull,
  /** True if the lease was extended after an outage, and has not been renewed since. */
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
      /** After a large deletion of keys: the id from which leases must still be checked for having
       * lost all their keys; null: no check is pending. */
      unchecked: optional(leaseId),
    }),
  },
  /** One row for each lease, by ascending id. The keys of a lease are in the rows of the disk
   * store. */
  lease: { code: 21, body: lease },
  /** A lease that was created for a key with a time to live. */
  keyLease: { code: 25, occurs: 'among', body: lease },
} satisfies RowTable;

const revisionGap = record({ after: u64, before: u64 });

/** The revisions that were skipped by an import from etcd: all between `after` and `before`,
 * exclusive. The source may have used these revisions for changes that the import does not have. */
export type RevisionGap = ValueOf<typeof revisionGap>;

/** The snapshot rows of the key-value store. They hold only counters: the keys themselves are in
 * the rows of the disk store. */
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
  /** The revisions that an import has skipped. Only an imported store has this row. */
  revisionGap: { code: 15, body: revisionGap },
} satisfies RowTable;

const sessionRows = {
  /** One row for each client session, the least recently used first. `firstKept` is the sequence
   * number of the first stored reply. A row for each stored reply follows. */
  session: { code: 7, body: record({ id: u64, nextSequence: u64, firstKept: u64 }) },
  /** The user who opened the session in the preceding row, if the session has a user. */
  caller: { code: 55, occurs: 'among', body: record({ caller: sessionCaller }) },
  reply: { code: 8, occurs: 'among', body: record({ reply }) },
  /** Stands for a session's reply that is kept in the disk store. `bytes`: its estimated size. */
  longReply: { code: 24, occurs: 'among', body: record({ bytes: u64 }) },
} satisfies RowTable;

const streamName = text(streamNameBytesMax, 'stream name');

const listState = record({ front: u64, tailAt: u64, tail: numbers });

/** The part of a `ChunkedList` that is on the heap, as a snapshot has it. `tail` holds the newest
 * items, column by column. */
export type ListState = ValueOf<typeof listState>;

const trim = record({
  /** Index of the log entry that contains the last trimmed record. */
  recordIndex: u64,
  /** Index of the log entry that caused the trim. */
  index: u64,
});

/** Describes a trim (a deletion of a stream's oldest records) by two log indexes. */
export type Trim = ValueOf<typeof trim>;

const streamRows = {
  /** The counters of `StreamTable`: the last id given to a stream or group, and the bounds of the
   * queue of row ranges that wait for deletion. */
  streamTable: { code: 11, body: record({ lastOwner: u64, firstGarbage: u64, nextGarbage: u64 }) },
  /** The counters of the list of deleted streams (deleted-streams.ts). The list is in the disk
   * store. */
  deletions: {
    code: 12,
    body: record({
      /** How many deletions are listed, and the log index of the newest deletion. */
      count: u64,
      lastIndex: u64,
      /** The highest log indexes of the deletions that were dropped from the list: of a deletion
       * itself, and of a deleted record (`DeletedStreams.forgotten`). */
      index: u64,
      recordIndex: u64,
    }),
  },
  /** Where an unfinished pass over the streams with an age limit continues: after this stream
   * name. */
  aging: { code: 23, body: record({ after: streamName }) },
  /** A time checkpoint: the cluster uptime at a log index (time-checkpoints.ts). Sorted by
   * index. */
  reading: { code: 22, body: record({ index: u64, uptimeMillis: u64 }) },
  /** One row for each stream, by ascending name. The rows with the stream's views follow. */
  stream: {
    code: 9,
    body: record({
      name: streamName,
      id: u64,
      /** The id in the keys of this stream's rows in the disk store (stream-table.ts). */
      owner: u64,
      fence: u64,
      retention,
      /** The sequence numbers of the last record with a key, and of the last with a delay; 0:
       * none. */
      lastKeyedSeq: u64,
      lastDelayedSeq: u64,
      lastTrim: optional(trim),
      /** The parts of the stream's two indexes that are on the heap (offset-index.ts,
       * time-index.ts). */
      offsets: record({ firstSeq: u64, nextSeq: u64, lastIndex: u64, runs: listState }),
      times: record({
        totalBytes: u64,
        frontBytes: u64,
        totalCharged: u64,
        frontCharged: u64,
        /** Timestamp of the stream's last append, milliseconds since 1970; 0: there was none. */
        lastMillis: u64,
        marks: listState,
      }),
    }),
  },
  /** Views (ranges of records) of the stream in the preceding row, by ascending number. */
  views: {
    code: 10,
    occurs: 'among',
    body: record({ views: list(u16, streamView, streamPartMax, 'views') }),
  },
} satisfies RowTable;

const openSet = record({ size: u64, first: u64OrNull });

/** The number of a consumer group's unacknowledged records in one state (ready or delayed), and the
 * lowest sequence number among them (group.ts). */
export type OpenSetState = ValueOf<typeof openSet>;

const heldRecord = record({ seq: u64, deliveries: u64, lease: u64 });

/** A record that a consumer has received and not yet acknowledged, with its number of
 * deliveries. */
export type HeldRecord = ValueOf<typeof heldRecord>;

const groupRows = {
  /** One row for each consumer group. Rows for the records that its consumers hold follow. */
  group: {
    code: 30,
    body: record({
      ...groupName,
      /** The id in the keys of this group's rows in the disk store (stream-table.ts). */
      owner: u64,
      nextSeq: u64,
      trimmed: u64,
      ready: openSet,
      delayed: openSet,
    }),
  },
  heldRecord: { code: 31, occurs: 'among', body: heldRecord },
  /** A consumer group that was deleted while a lease held some of its records (holders.ts). */
  lostGroup: { code: 32, body: record({ lease: u64, ...groupName }) },
  pausedGroup: { code: 33, body: record(groupName) },
} satisfies RowTable;

const limits = record<Limits>({ requestsPerSecond: u64, storedBytes: u64, watches: u64 });

/** The snapshot rows of roles and users, each by ascending name. A state that never had a role or a
 * user has none of these rows. */
const authRows = {
  auth: { code: 50, body: record({ revision: u64, tokenKey: optional(tokenKey) }) },
  role: { code: 51, body: record({ name: authName }) },
  /** A permission of the role in the last `role` row. */
  permission: { code: 52, occurs: 'among', body: permission },
  user: {
    code: 53,
    body: record({ name: authName, hash: optional(passwordHash), passwordIndex: u64 }),
  },
  /** The limits of the user in the last `user` row. */
  userLimits: { code: 95, occurs: 'among', body: limits },
  /** A role of the user in the last `user` row. */
  userRole: { code: 54, occurs: 'among', body: record({ name: authName }) },
} satisfies RowTable;

/** Consecutive rows of one table of the disk store, packed (base/encoding/packed-rows.ts). `table`
 * is the character code of the table's letter. */
const stored = record({ table: u8, run: bytes(frameBytesMax, 'run of rows') });

/** The formats of the snapshot rows of each kind of state, in the order of a snapshot. */
export const stateRows = {
  policy: policyRows,
  members: memberRows,
  /** Marks a cluster that was never used. A cluster in use has no such row. */
  lifecycle: { unused: { code: 4, body: record({ isGivenUp: flag }) } },
  /** The ids and URLs under which etcd's clients see the members. No row if they were never set. */
  listings: { listings: { code: 41, body: record(listings) } },
  /** One row for each raised alarm, the oldest first. */
  alarms: { alarm: { code: 40, body: record(alarm) } },
  leases: leaseRows,
  store: keyRows,
  /** This part has no rows: it only executes commands, which change the part `store`. */
  keys: {},
  sessions: sessionRows,
  streams: streamRows,
  groups: groupRows,
  /** This part has no rows of its own: idempotency keys are in the rows of the disk store. */
  idempotency: {},
  auth: authRows,
  znodes: znodeRows,
  /** This part has no rows: the state machine version is in the snapshot's header. */
  version: {},
  /** The rows of the disk store (rows/tables.ts), unchanged and by ascending key. */
  storedRows: { stored: { code: 100, body: stored } },
} satisfies Record<string, RowTable>;

/** The name of a kind of state in the state machine, such as `leases`. */
export type Kind = keyof typeof stateRows;

/** The snapshot rows of one kind of state, such as `leases`. */
export type RowsOf<K extends Kind> = { [Each in K]: UnionOf<'kind', (typeof stateRows)[Each]> }[K];

/** Any snapshot row. Its arrays are shared with the state machine: never modify them. */
export type StateRow = RowsOf<Kind>;

/** The snapshot row with the given `kind`. */
export type RowOf<Name extends StateRow['kind']> = Extract<StateRow, { readonly kind: Name }>;

/** A point-in-time copy of the state machine. Entries that are applied later do not change it. */
export type FrozenState = FrozenRows<StateRow>;
