/**
 * The limits of the system. Proposing, encoding and decoding all check a size against the same
 * constant: a server that accepts data which it cannot read back has lost it (etcd #14025).
 */

/** Largest payload of one record or value, bytes (the default of the `recordBytesMax` option). */
export const recordBytesMaxDefault = 1024 * 1024;

/** Largest command in one log entry, bytes: a batch of records and its header. */
export const commandBytesMax = 4 * 1024 * 1024;

/** Largest frame on a network stream and in the write-ahead log, bytes. */
export const frameBytesMax = 8 * 1024 * 1024;

/** Largest key of the key-value store, bytes: more than a request of etcd has by default. */
export const keyBytesMax = commandBytesMax / 2;

/** Most keys in one answer to a range. */
export const keysAnsweredMax = 10_000;

/** Most bytes of keys and values in one answer. The largest possible pair fits in. */
export const keyAnswerBytesMax = commandBytesMax + 64 * 1024;

/** Most operations and comparisons of a transaction in total, including nested ones. */
export const txnOpsMax = 16_384;

/** Most keys that one command may scan. They take about 0.2 s, during which no server answers. */
export const scannedKeysMax = 100_000;

/** The policy setting for the most disk space that the history of keys takes, MiB. Above it, the
 * oldest part is compacted. */
export const keyHistorySetting = { name: 'history-mib', initial: 512, least: 1, most: 1_000_000 };

/** The policy setting for how long a container znode stays after it has lost its last child,
 * milliseconds. ZooKeeper looks for such nodes once a minute. A shorter time can stop Curator's
 * `LeaderLatch`: version 5.7 waits for ever if its container is gone when it reconnects. */
export const containerSetting = { name: 'container-ms', initial: 60_000, least: 1, most: 1e9 };

/** Most records in one append command. */
export const batchRecordsMax = 10_000;

/** Longest name of a stream, bytes of UTF-8. */
export const streamNameBytesMax = 255;

/** Longest key of a record, bytes of UTF-8. */
export const recordKeyBytesMax = 255;

/** Longest idempotency key as a program gives it, bytes of UTF-8. */
export const idempotencyTextBytesMax = 255;

/** Longest idempotency key, with the name of the stream or key that it belongs to, bytes. */
export const idempotencyKeyBytesMax = 4096 + 512;

/** How long an idempotency key is kept, unless its write states a time, milliseconds. */
export const idempotencyMillisDefault = 24 * 3_600_000;

/** The longest such time, milliseconds: a week. Before that, a key ends only with its user. */
export const idempotencyMillisMax = 7 * idempotencyMillisDefault;

/** Longest name of a lock or an election, bytes of UTF-8. */
export const lockNameBytesMax = 255;

/** Most holders of a lock. The keys of all of them must fit one answer. */
export const lockHoldersMax = 1000;

/** Most consumer groups of all streams together. */
export const groupsMax = 10_000;

/** Most records that one command delivers to a consumer. */
export const deliveredAtOnceMax = 1000;

/** Most records that one lease holds. A consumer of the library holds at most twice
 * `deliveredAtOnceMax`. */
export const heldByLeaseMax = 5000;

/** Most records that all leases hold together: about 12 MB of heap. */
export const heldRecordsMax = 100_000;

/** Most views in the reported state of a stream: the newest ones. */
export const streamViewsReported = 100;

/** Most streams in one answer. Their states together are much smaller than a frame. */
export const streamsListedMax = 1000;

/** Shortest duration of a lease, milliseconds: a failover and then a keepalive fit into it. */
export const leaseTtlMillisMin = 1000;

/** Duration of the lease of a lock, an election or a consumer that states none, milliseconds. */
export const leaseTtlMillisDefault = 10_000;

/** How often a consumer gets a record before it goes to the dead letters, unless it says so. */
export const deliveriesMaxDefault = 5;

/** Longest duration of a lease, milliseconds: etcd's 9,000,000,000 seconds. */
export const leaseTtlMillisMax = 9_000_000_000_000;

/** Most leases at one time. */
export const leasesMax = 1_000_000;

/** Most leases that one command renews, or one answer lists. */
export const leasesPerCommandMax = 10_000;

/** Largest index, term, revision or sequence: above it, a double is not exact any more. */
export const counterMax = Number.MAX_SAFE_INTEGER;

/** Highest revision of another store that a cluster can continue above. Half of all remain. */
export const revisionSkippedMax = 2 ** 52;

/** Longest name, password and token in a login, UTF-8 bytes. A token contains a name as JSON. */
export const loginBytesMax = 16 * 1024;

/** Longest password, UTF-8 bytes. bcrypt would ignore the rest. */
export const passwordBytesMax = 72;

/** A backup from further in the future was dated by a wrong clock, so its age is unknown,
 * milliseconds. */
export const futureBackupMillisMax = 3_600_000;

/** Rows in each list of Top: by default, and at most. A server's part of the answer has up to three
 * times as many, and must fit into a message between servers. */
export const topRowsDefault = 10;
/** See `topRowsDefault`. */
export const topRowsMax = 50;

/** How long a read waits for its read index and until that is applied, milliseconds. */
export const readMillisMax = 3000;

/** The longest write to a client's socket, bytes. TLS keeps a buffer as large as its longest write.
 * Each write takes a turn of the event loop, so less would slow a reader. */
export const clientWriteBytesMax = 128 * 1024;

/** A connection makes progress each time that this many bytes have moved over it. */
export const progressBytes = 16 * 1024;

/** The share of its time limit that a call may spend in the queue of an overloaded server. If the
 * oldest call were always begun just before its deadline, no answer would arrive in time. */
export const queueShareMax = 0.8;

/** The length of the key that signs the tokens of logins, bytes. */
export const tokenKeyBytes = 32;
