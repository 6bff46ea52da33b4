/**
 * Rows whose value is one whole number. A missing row counts as 0.
 */

import { decode, encode, u64 } from '../../base/encoding/format.js';
import type { RowReader } from '../../base/store.js';
import type { Rows } from './rows.js';

/** The number in a row. */
export function counterAt(rows: RowReader, key: string): number {
  const row = rows.get(key);
  return row === null ? 0 : decode(u64, row);
}

/** Adds to the number in a row, or subtracts from it. @returns the result */
export function addToCounter(rows: Rows, key: string, amount: number): number {
  const sum = counterAt(rows, key) + amount;
  if (sum === 0) rows.delete(key);
  else rows.put(key, encode(u64, sum));
  return sum;
}
