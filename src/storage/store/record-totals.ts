/**
 * The number of records and the sum of their checksums. Each transaction stores them. A damaged
 * pointer can lead to an old copy of a page, whose records have good checksums and links. Only the
 * sum shows that.
 */

import { type RecordCursor, totalsKey } from './record-cursor.js';

/** A set of records, or the difference between two sets. */
export interface Tally {
  count: number;
  /** Of the checksums, modulo 2³², signed. */
  sum: number;
}

/** The first record: four doubles, little-endian. It does not count itself. */
export interface Totals extends Tally {
  /** The number of the next node for long keys (row-trie.ts). */
  nextNode: number;
  /** The transaction that wrote this. */
  transaction: number;
}

/** Adds records to a tally, or takes them away if the numbers are negative. */
export function addTo(tally: Tally, count: number, sum: number): void {
  tally.count += count;
  tally.sum = (tally.sum + sum) | 0;
}

/** Whether two tallies are those of the same records. */
export function isSameTally(a: Tally, b: Tally): boolean {
  return a.count === b.count && a.sum === b.sum;
}

/** The value of the first record. */
export function encodeTotals({ count, sum, nextNode, transaction }: Totals): Uint8Array {
  return new Uint8Array(Float64Array.of(count, sum, nextNode, transaction).buffer);
}

/** Reads the totals. @param transaction the one that must have written them */
export function readTotals(cursor: RecordCursor, transaction: number): Totals {
  if (cursor.seek(totalsKey)) {
    const [count = 0, sum = 0, nextNode = 0, writer] = new Float64Array(cursor.value().buffer);
    if (writer === transaction) return { count, sum, nextNode, transaction };
  }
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
