/**
 * The records of each key of one stream, as rows. Each append with a key has one row by that key
 * and its last sequence, and a link to it by that sequence alone, through which a trim finds it.
 *
 * Invariant: no result depends on whether the rows of trimmed records are deleted yet, because
 * every query names the first kept record.
 */

import { decode, encode, record, u16, u64 } from '../../base/encoding/format.js';
import { byteText, textBytes } from '../../base/text/byte-text.js';
import { utf8Bytes } from '../../base/text/utf8.js';
import type { RecordPosition } from '../commands/commands.js';
import { numberInKey, numberKey } from '../rows/tables.js';
import type { StreamRowsAt } from './chunked-list.js';
import { firstRows, keyOf, prefixOf, section } from './stream-table.js';

/** Estimated bytes of the two rows in the store, without the key that both contain. */
const rowsCost = 100;

/** The records of an append: their entry, the offset of the first one, and their number. */
const appended = record({ index: u64, offset: u16, count: u16 });

/** The first sequence of a range, and the first after it. */
export type SeqRange = readonly [fromSeq: number, endSeq: number];

/** Which records of a key to find. */
export interface KeyQuery {
  readonly key: string;
  readonly range: SeqRange;
  readonly limit: number;
  /** The last `limit` records of the range instead of the first. */
  readonly backwards: boolean;
}

/** Adds consecutive records of one entry. @returns the estimated bytes of their rows. */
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

/** Finds records of a key, ascending. The range must contain only kept records. */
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
  // One append may begin within the range, and end after it.
  const [across] = firstRows(reader, { from: end, end: `${prefix}\xff` }, 1);
  if (backwards && across !== undefined) take(...across);
  reader.scan({ from, end }, backwards ? 'descending' : 'ascending', take);
  if (!backwards && across !== undefined) take(...across);
  return backwards ? positions.reverse() : positions;
}

/** The length comes first, so that no key's rows are among those of another. */
function keyPrefix(owner: number, key: string): string {
  const text = byteText(utf8Bytes(key));
  return prefixOf(owner, section.recordsByKey) + String.fromCharCode(text.length) + text;
}
