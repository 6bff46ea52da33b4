/**
 * The tables in the store. The key of a row begins with the letter of its table. The part of the
 * machine that owns a table describes the rest of the key, and the value.
 */

import type { RowSpan } from '../../../core/base/store.ts';
import { withPrefix } from '../../../core/base/store-keys.ts';

/** The tables of the disk store. Each table is the rows whose keys begin with its letter. */
export const table = {
  /** The newest version of each key. */
  keys: 'k',
  /** Summaries of ranges of adjacent keys: how many keys each range has, and their size. */
  keySections: 'c',
  /** The changes of keys, in blocks. */
  history: 'h',
  /** The position and revision at which each block of the history of keys begins. */
  historyIndex: 'i',
  /** The keys of each lease. */
  leaseKeys: 'l',
  /** Long values of keys. New values are appended, and LMDB fills its pages completely only when
   * rows are added after all others. So this table must sort last. */
  values: '~',
  /** The indexes of streams, the unacknowledged records of consumer groups, and delivery delays. */
  streams: 'x',
  /** The nodes of ZooKeeper's tree. */
  znodes: 'z',
  /** The data of znodes, if too long for the znode's own row. */
  znodeData: 'd',
  /** The ACLs of znodes, if too long for the znode's own row. */
  znodeAcls: 'a',
  /** Summaries of ranges of adjacent znodes: how many znodes each range has, and their size. */
  znodeSections: 'n',
  /** The ephemeral znodes of each session. */
  ephemerals: 'e',
  /** When containers and znodes with a time to live are deleted. */
  znodeDeadlines: 't',
  /** Idempotency keys with their replies. */
  replies: 'r',
  /** When each idempotency key expires. */
  replyDeadlines: 'q',
  /** Long replies that client sessions keep in order to answer repeated commands. */
  sessionReplies: 's',
  /** Which user created each lease, for users who have a limit of stored bytes. */
  leaseHolders: 'o',
  /** How much each user with a limit of stored bytes has written recently. */
  writeRates: 'w',
} as const;

/** The rows of these tables depend on how far a server has removed old versions of keys. So these
 * rows may differ between servers with equal states. The rows of all other tables must be equal. */
const localTables: readonly string[] = [
  table.keys,
  table.keySections,
  table.history,
  table.historyIndex,
  table.leaseKeys,
  table.values,
];

/** The tables from which `MachineRestoring` reads nothing. They have most of the data, so a machine
 * that is restored only to verify a backup does not store them. */
export const bulkTables: readonly string[] = [table.keys, table.values];

/** The key range of all rows of the state machine. Keys that begin with a character below "a" are
 * reserved for the replica's own use. */
export const allTables: RowSpan = { from: 'a', end: null };

/** The key ranges of the tables whose rows are equal on all servers with equal states. */
export const replicatedTables: readonly RowSpan[] = Object.values(table)
  .filter((letter) => !localTables.includes(letter))
  .sort()
  .map(withPrefix);
