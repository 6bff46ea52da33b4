/**
 * The limits of keys, streams, leases, users and messages. The library, the front ends and the
 * state machine check a size against the same constant.
 */

import { commandBytesMax, numbersMax } from '../../core/base/limits.ts';

/** Largest payload of one record or value, bytes (the default of the `recordBytesMax` option). */
export const recordBytesMaxDefault = 1024 * 1024;

/** Largest key of the key-value store, bytes: more than etcd allows for a whole request by
 * default. */
export const keyBytesMax = commandBytesMax / 2;

/** Most keys in the response to one range read. */
export const keysAnsweredMax = 10_000;

/** Most bytes of keys and values in one answer. The largest possible pair fits in. */
export const keyAnswerBytesMax = commandBytesMax + 64 * 1024;

/** Most operations and comparisons of a transaction in total, including nested ones. */
export const txnOpsMax = 16_384;

/** Most keys that one command may scan. Scanning this many takes about 0.2 s. Every server applies
 * the command, and answers nothing meanwhile. */
export const scannedKeysMax = 100_000;

/** Most records in one append command. */
export const batchRecordsMax = 10_000;

/** Longest name of a stream, bytes of UTF-8. */
export const streamNameBytesMax = 255;

/** Longest key of a record, bytes of UTF-8. */
export const recordKeyBytesMax = 255;

/** Longest idempotency key that a client may pass, bytes of UTF-8. */
export const idempotencyTextBytesMax = 255;

/** Longest idempotency key, with the name of the stream or key that it belongs to, bytes. */
export const idempotencyKeyBytesMax = 4096 + 512;

/** How long an idempotency key is remembered if its write gives no duration, milliseconds. */
export const idempotencyMillisDefault = 24 * 3_600_000;

/** The longest duration for which a write may have its idempotency key remembered, milliseconds: a
 * week. A key is forgotten earlier only if its user is deleted. */
export const idempotencyMillisMax = 7 * idempotencyMillisDefault;

/** Longest name of a lock or an election, bytes of UTF-8. */
export const lockNameBytesMax = 255;

/** Most clients that may hold one lock together. The keys of all holders must fit into one
 * response. */
export const lockHoldersMax = 1000;

/** Most shards in one set. Each is a key, which every participant keeps in memory. */
export const shardsMax = 16_384;

/** Longest value of a participant in a set of shards, bytes of UTF-8. */
export const shardValueBytesMax = 1024;

/** Longest name of a state machine, bytes of UTF-8. The names of its streams contain it. */
export const machineNameBytesMax = 200;

/** Most consumer groups of all streams together. */
export const groupsMax = 10_000;

/** Most records that one command delivers to a consumer. */
export const deliveredAtOnceMax = 1000;

/** Most records that a consumer may hold unacknowledged under one lease. A consumer of the library
 * holds at most twice `deliveredAtOnceMax`. */
export const heldByLeaseMax = 5000;

/** Most unacknowledged records that all consumers may hold together. Tracking them takes about 12
 * MB of heap. */
export const heldRecordsMax = 100_000;

/** Most views in the reported state of a stream: the newest views are reported. */
export const streamViewsReported = 100;

/** Most streams in one response to a listing. The states of this many streams are much smaller than
 * a network frame. */
export const streamsListedMax = 1000;

/** Shortest duration of a lease, milliseconds: long enough for a leader failover followed by a
 * keepalive. */
export const leaseTtlMillisMin = 1000;

/** The default duration of the lease behind a lock, an election or a consumer, milliseconds. */
export const leaseTtlMillisDefault = 10_000;

/** The default for how often a record is delivered to consumers before it goes to the dead-letter
 * stream. */
export const deliveriesMaxDefault = 5;

/** The default for how long the handler of a record may take, milliseconds. */
export const ackTimeoutMillisDefault = 30 * 60_000;

/** Longest duration of a lease, milliseconds: etcd's 9,000,000,000 seconds. */
export const leaseTtlMillisMax = 9_000_000_000_000;

/** Most leases at one time. */
export const leasesMax = 1_000_000;

/** Most leases that one command renews, or one answer lists. */
export const leasesPerCommandMax = numbersMax;

/** The highest revision that a cluster may take over from another store, such as etcd, and continue
 * from. This leaves half of all exact integers for new revisions. */
export const revisionSkippedMax = 2 ** 52;

/** Longest name, password and token in a login, UTF-8 bytes. A token contains a name as JSON. */
export const loginBytesMax = 16 * 1024;

/** Longest password, UTF-8 bytes. bcrypt would ignore the rest. */
export const passwordBytesMax = 72;

/** The default number of rows in each list of `quorate top`. */
export const topRowsDefault = 10;
/** Most rows in each list of `quorate top`. A server's part of the answer has up to three times as
 * many rows, and must fit into a message between servers. */
export const topRowsMax = 50;

/** A connection counts as making progress, and so not as stalled, each time that this many bytes
 * have moved over it. */
export const progressBytes = 16 * 1024;

/** The share of its time limit that a call may spend in the queue of an overloaded server. If the
 * oldest call were always begun just before its deadline, no answer would arrive in time. */
export const queueShareMax = 0.8;

/** The length of the key that signs the tokens of logins, bytes. */
export const tokenKeyBytes = 32;

/** Largest data of a program's message after encoding, bytes: twice what Socket.IO takes from a
 * client. */
export const messageBytesMax = 2 * 1024 * 1024;

/** Longest topic of a message, bytes. */
export const topicBytesMax = 256;

/** The most calls of one program that wait for an answer. Each takes about a kilobyte. */
export const openCallsMax = 32_768;
