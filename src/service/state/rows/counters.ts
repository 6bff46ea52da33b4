/**
 * Rows whose value is one whole number. A missing row counts as 0.
 */

import { decode, encode, u64 } from '../../../core/base/encoding/format.ts';
import type { RowReader } from '../../../core/base/store.ts';
import type { Rows } from './rows.ts';

/** Reads the counter that is stored under `key`; 0 if the row is missing. */
export function counterAt(rows: RowReader, key: string): number {
  const row = rows.get(key);
  return row === null ? 0 : decode(u64, row);
}

/** Adds `amount`, which may be negative, to the counter under `key`. @returns the new value */
export function addToCounter(rows: Rows, key: string, amount: number): number {
  const sum = counterAt(rows, key) + amount;
  if (sum === 0) rows.delete(key);
  else rows.put(key, encode(u64, sum));
  return sum;
}
