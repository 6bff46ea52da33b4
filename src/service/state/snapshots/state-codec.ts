/**
 * Encodes the rows of this machine (state-rows.ts) in the chunks of a snapshot. A row is the number
 * of its kind, then its fields. An unknown kind is never skipped.
 */

import { type Format, union, type Variants } from '../../../core/base/encoding/format.ts';
import { decodeChunk, RowChunks, rowCounter } from '../../../core/machine/row-chunks.ts';
import { rowFormats } from '../formats.ts';
import type { StateRow } from './state-rows.ts';

/** The byte format of any snapshot row. */
export const stateRow: Format<StateRow> = union<StateRow, 'kind'>(
  'kind',
  rowFormats as unknown as Variants<StateRow, 'kind'>,
  'a row',
);

/** Encodes the rows of a snapshot, one chunk at a time. */
export class StateChunks extends RowChunks<StateRow> {
  constructor(rows: Iterator<StateRow>) {
    super(stateRow, rows);
  }
}

/** Passes the rows of a chunk to `take`, as `decodeChunk` does. */
export function decodeRows(chunk: Uint8Array, take: (row: StateRow) => void): number {
  return decodeChunk(stateRow, chunk, take);
}

/** Decodes each chunk only to count its rows, and keeps nothing. */
export const countingSink = rowCounter(stateRow);

/** Accepts every snapshot, only to verify it. */
export const admitAny = () => countingSink;
