/**
 * The tables in the store. The key of a row begins with the letter of its table. The part of the
 * machine that owns a table describes the rest of the key, and the value.
 */

import type { RowSpan } from '../../base/store.js';

/** The letter of each table. */
export const table = {
  /** The newest version of each key. */
  keys: 'k',
  /** Sections of neighbouring keys, with their numbers and sizes. */
  keySections: 'c',
  /** The changes of keys, in blocks. */
  history: 'h',
  /** Where each block of changes begins. */
  historyIndex: 'i',
  /** The keys of each lease. */
  leaseKeys: 'l',
  /** Long values of keys. New ones are appended, and LMDB fills its pages only when rows come after
   * all others. So this table is the last. */
  values: '~',
  /** The indexes of streams, the open records of groups, and delays. */
  streams: 'x',
  /** The nodes of ZooKeeper's tree. */
  znodes: 'z',
  /** Their long data. */
  znodeData: 'd',
  /** Their long ACLs. */
  znodeAcls: 'a',
  /** Sections of neighbouring znodes, with their numbers and sizes. */
  znodeSections: 'n',
  /** The ephemeral znodes of each session. */
  ephemerals: 'e',
  /** When containers and znodes with a time to live are deleted. */
  znodeDeadlines: 't',
  /** Idempotency keys with their replies. */
  replies: 'r',
  /** When they end. */
  replyDeadlines: 'q',
  /** The long replies that sessions store. */
  sessionReplies: 's',
  /** The leases of users with a limit. */
  leaseHolders: 'o',
  /** How much these users have written lately. */
  writeRates: 'w',
} as const;

/** The rows of these tables depend on how far a server has removed old versions of keys. So they
 * differ between servers with equal states. The rows of all other tables must not. */
const localTables: readonly string[] = [
  table.keys,
  table.keySections,
  table.history,
  table.historyIndex,
  table.leaseKeys,
  table.values,
];

/** The keys that begin with `prefix`, which must begin with the letter of a table. */
export function withPrefix(prefix: string): RowSpan {
  let last = prefix.length - 1;
  while (prefix[last] === '\xff') last -= 1;
  const end = prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1);
  return { from: prefix, end };
}

/** All rows of a machine. Keys that begin with a character below "a" are left to its owner. */
export const allTables: RowSpan = { from: 'a', end: null };

/** The rows that are equal on servers with equal states. */
export const replicatedTables: readonly RowSpan[] = Object.values(table)
  .filter((letter) => !localTables.includes(letter))
  .sort()
  .map(withPrefix);

/** A whole number of 64 bits as 8 characters. Numbers from 0 on keep their order. */
export function numberKey(number: number | bigint): string {
  const isSimple = typeof number === 'number' && number >= 0;
  const high = isSimple ? Math.floor(number / 2 ** 32) : Number(BigInt(number) >> 32n);
  const low = isSimple ? number >>> 0 : Number(BigInt(number) & 0xffff_ffffn);
  return fourChars(high) + fourChars(low);
}

/** Reads a number from 0 on that `numberKey` has written, at a position of a key. */
export function numberInKey(key: string, at: number): number {
  let number = 0;
  for (let i = 0; i < 8; i++) number = number * 256 + key.charCodeAt(at + i);
  return number;
}

function fourChars(word: number): string {
  return String.fromCharCode(word >>> 24, (word >>> 16) & 255, (word >>> 8) & 255, word & 255);
}
