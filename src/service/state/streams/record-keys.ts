/**
 * An index of a stream's records by their keys, as rows. Each append with a key has one row, sorted
 * by that key and the append's last sequence number. A second row links to the first by the
 * sequence number alone, so that a trim can find the rows to delete.
 *
 * Invariant: no result depends on whether the rows of trimmed records are deleted yet, because
 * every query names the first retained record.
 */

import { decode, encode, record, u16, u64 } from '../../../core/base/encoding/format.ts';
import { numberInKey, numberKey } from '../../../core/base/store-keys.ts';
import { byteText, textBytes } from '../../../core/base/text/byte-text.ts';
import { utf8Bytes } from '../../../core/base/text/utf8.ts';
import type { RecordPosition } from '../commands/commands.ts';
import type { StreamRowsAt } from './chunked-list.ts';
import { firstRows, keyOf, prefixOf, section } from './stream-table.ts';

/** Estimated bytes of the two index rows of an append with a key, without the key itself. */
const rowsCost = 100;

/** Where the records of an append are: the index of their log entry, the offset of the first record
 * within that entry, and the number of records. */
const appended = record({ index: u64, offset: u16, count: u16 });

/** A half-open range of sequence numbers: the first one, and the first one after the range. */
export type SeqRange = readonly [fromSeq: number, endSeq: number];

/** Which records of a key to find. */
export interface KeyQuery {
  readonly key: string;
  readonly range: SeqRange;
  readonly limit: number;
  /** If true, the query finds the last `limit` records of the range instead of the first. */
  readonly backwards: boolean;
}

/** Indexes `count` consecutive records of one log entry under `key`.
 * @returns the estimated bytes of the new rows */
export function addKeyedRecords(
  { table, owner }: StreamRowsAt,
  key: string,
  { seq, index, offset }: RecordPosition,
  count: number,
): number {
  const lastSeq = seq + count - 1;
  const byKey = keyPrefix(owner, key) + numberKey(lastSeq);
  table.rows.put(byKey, encode(appended, { index, offset, count }));
  table.rows.put(keyOf(owner, section.keysBySeq, lastSeq), textBytes(byKey));
  return rowsCost + 2 * key.length;
}

/** Finds the log positions of the records with a key, ascending. The range of the query must
 * contain only retained records. */
export function findKeyedRecords(
  { reader, owner }: StreamRowsAt,
  { key, range: [fromSeq, endSeq], limit, backwards }: KeyQuery,
): RecordPosition[] {
  const positions: RecordPosition[] = [];
  if (fromSeq >= endSeq || limit === 0) return positions;
  const prefix = keyPrefix(owner, key);
  const take = (rowKey: string, value: Uint8Array): boolean => {
    const { index, offset, count } = decode(appended, value);
    const end = numberInKey(rowKey, prefix.length) + 1;
    const [low, high] = [Math.max(end - count, fromSeq), Math.min(end, endSeq) - 1];
    for (let step = 0; step <= high - low && positions.length < limit; step++) {
      const seq = backwards ? high - step : low + step;
      positions.push({ seq, index, offset: offset + seq - (end - count) });
    }
    return positions.length < limit;
  };
  const [from, end] = [prefix + numberKey(fromSeq), prefix + numberKey(endSeq)];
  // Rows are sorted by an append's last record. So the scan below would miss an append that begins
  // within the range and ends after it.
  const [across] = firstRows(reader, { from: end, end: `${prefix}\xff` }, 1);
  if (backwards && across !== undefined) take(...across);
  reader.scan({ from, end }, backwards ? 'descending' : 'ascending', take);
  if (!backwards && across !== undefined) take(...across);
  return backwards ? positions.reverse() : positions;
}

/** The prefix of the index rows for one record key. The key's length comes first, so that the rows
 * of a key are not mixed with those of a longer key that begins with it. */
function keyPrefix(owner: number, key: string): string {
  const text = byteText(utf8Bytes(key));
  return prefixOf(owner, section.recordsByKey) + String.fromCharCode(text.length) + text;
}
