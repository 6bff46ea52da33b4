/**
 * The number of records and the sum of their checksums. Each transaction stores them. A damaged
 * pointer can lead to an old copy of a page, whose records have good checksums and links. Only the
 * sum shows that.
 */

import { type RecordCursor, totalsKey } from './record-cursor.ts';

/** The count and the checksum sum of a set of records, or the difference between two such sets. */
export interface Tally {
  count: number;
  /** The sum of the records' checksums, modulo 2³², as a signed number. */
  sum: number;
}

/** The content of the store's first record: the tally of all other records, and two counters. It is
 * stored as four little-endian doubles. */
export interface Totals extends Tally {
  /** The number that the next new node of the trie for long keys will get (row-trie.ts). */
  nextNode: number;
  /** The number of the LMDB transaction that wrote these totals. */
  transaction: number;
}

/** Adds records to a tally, or takes them away if the numbers are negative. */
export function addTo(tally: Tally, count: number, sum: number): void {
  tally.count += count;
  tally.sum = (tally.sum + sum) | 0;
}

/** Whether two tallies have the same count and sum, and so describe the same records. */
export function isSameTally(a: Tally, b: Tally): boolean {
  return a.count === b.count && a.sum === b.sum;
}

/** Encodes the totals as the value of the store's first record. */
export function encodeTotals({ count, sum, nextNode, transaction }: Totals): Uint8Array {
  return new Uint8Array(Float64Array.of(count, sum, nextNode, transaction).buffer);
}

/** Decodes the value of the store's first record, which must be a buffer of its own. */
export function decodeTotals(value: Uint8Array): Totals {
  const [count = 0, sum = 0, nextNode = 0, transaction = -1] = new Float64Array(value.buffer);
  return { count, sum, nextNode, transaction };
}

/** Reads the totals from the store's first record.
 * @param transaction the LMDB transaction that must have written the totals. Any other number means
 * damage. */
export function readTotals(cursor: RecordCursor, transaction: number): Totals {
  const totals = cursor.seek(totalsKey) ? decodeTotals(cursor.value()) : null;
  if (totals?.transaction === transaction) return totals;
  throw cursor.raw.file.damage('the totals are not those of the last batch');
}

/** Passes the records after the key `after` to `take`, until it has read about `bytesMax`.
 * @returns the bytes read, and the key of the last record; null: there are no more. */
export function walkRecords(
  cursor: RecordCursor,
  after: string,
  bytesMax: number,
  take: (value: Uint8Array) => void,
): { bytes: number; last: string | null } {
  /** Reading a record takes about as long as reading this many bytes. */
  const recordCost = 64;
  let bytes = 0;
  for (cursor.seek(`${after}\0`); cursor.key !== totalsKey; cursor.next()) {
    const value = cursor.value();
    take(value);
    bytes += recordCost + cursor.key.length + value.length;
    if (bytes >= bytesMax) return { bytes, last: cursor.key };
  }
  return { bytes, last: null };
}
