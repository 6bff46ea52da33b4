/**
 * Encodes the machine's state for a snapshot: rows (state/snapshots/state-rows.ts) one after the
 * other, cut into chunks between rows. So each chunk can be read by itself, and making one takes a
 * limited time. A row is the number of its kind, then its fields. An unknown
 * kind is never skipped.
 */

import { ByteReader } from '../../base/encoding/byte-reader.js';
import { ByteWriter } from '../../base/encoding/byte-writer.js';
import { type Format, union, type Variants } from '../../base/encoding/format.js';
import { frameBytesMax } from '../../base/limits.js';
import { rowFormats } from '../formats.js';
import type { StateRow } from './state-rows.js';

/** A chunk ends when it has this many bytes; its last row may exceed them. */
const chunkBytes = 64 * 1024;

/** The chunk that meets the end of a slab is copied to the next one, so a slab holds many. */
const slabBytes = 8 * chunkBytes;

/** A state up to this size takes no more memory than this while it is written. */
const smallStateBytes = 16 * 1024;

/** The maximum length of a chunk, bytes. A reply kept for a repeat may be as long as one answer. */
export const chunkBytesMax = frameBytesMax;

const row: Format<StateRow> = union<StateRow, 'kind'>(
  'kind',
  rowFormats as unknown as Variants<StateRow, 'kind'>,
  'a row',
);

/** Encodes rows as chunks. */
export class StateChunks {
  readonly #rows: Iterator<StateRow>;
  readonly #writer = new ByteWriter(slabBytes, smallStateBytes);
  #count = 0;

  constructor(rows: Iterator<StateRow>) {
    this.#rows = rows;
  }

  /** Rows in the chunks made so far. */
  get count(): number {
    return this.#count;
  }

  /** The next chunk, whose bytes never change; null: there are no more rows. */
  next(): Uint8Array | null {
    const writer = this.#writer;
    while (writer.length < chunkBytes) {
      const step = this.#rows.next();
      if (step.done === true) break;
      row.write(writer, step.value);
      this.#count += 1;
    }
    return writer.length === 0 ? null : writer.finish();
  }
}

/**
 * Passes the rows of a chunk to `take`; their bytes are views of the chunk. @returns how many.
 * @throws WireError when the chunk holds anything but whole rows of known kinds.
 */
export function decodeRows(chunk: Uint8Array, take: (row: StateRow) => void): number {
  const reader = new ByteReader(chunk);
  let count = 0;
  for (; reader.remaining > 0; count++) take(row.read(reader));
  return count;
}
