/**
 * The limits of the core. Proposing, encoding and decoding all check a size against the same
 * constant: a server that accepts data which it cannot read back has lost it (etcd #14025).
 */

/** Largest command in one log entry, bytes: a batch of records and its header. */
export const commandBytesMax = 4 * 1024 * 1024;

/** Largest frame on a network stream and in the write-ahead log, bytes. */
export const frameBytesMax = 8 * 1024 * 1024;

/** The policy setting for the most disk space that the history of keys takes, MiB. When the history
 * grows beyond that size, its oldest revisions are compacted. */
export const keyHistorySetting = { name: 'history-mib', initial: 512, least: 1, most: 1_000_000 };

/** The policy setting for how long a container znode stays after it has lost its last child,
 * milliseconds. ZooKeeper looks for such nodes once a minute. A shorter time can stop Curator's
 * `LeaderLatch`: version 5.7 waits for ever if its container is gone when it reconnects. */
export const containerSetting = { name: 'container-ms', initial: 60_000, least: 1, most: 1e9 };

/** Largest index, term, revision or sequence: above it, a double is not exact any more. */
export const counterMax = Number.MAX_SAFE_INTEGER;

/** How far in the future a backup's date may lie, milliseconds. A later date comes from a wrong
 * clock, so the backup's age is unknown. */
export const futureBackupMillisMax = 3_600_000;

/** The longest time that a linearizable read waits to get its read index and to apply the log up to
 * that index, milliseconds. */
export const readMillisMax = 3000;

/** The longest write to a client's socket, bytes. TLS keeps a buffer as large as its longest write.
 * Each write takes a turn of the event loop, so a smaller limit would slow down a client that reads
 * much. */
export const clientWriteBytesMax = 128 * 1024;

/** Largest frame of the channel `messages`, which the core carries for its service, bytes. */
export const serviceFrameBytesMax = 2 * 1024 * 1024 + 23 * 1024;

/** Most numbers in one compact list (encoding/format.ts). */
export const numbersMax = 10_000;
