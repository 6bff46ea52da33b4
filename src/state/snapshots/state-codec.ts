/**
 * Encodes the machine's state for a snapshot: rows (state/snapshots/state-rows.ts) one after the
 * other, cut into chunks between rows. So each chunk can be read by itself, and making one takes a
 * limited time. A row is the number of its kind, then its fields. An unknown
 * kind is never skipped.
 */

import { ByteReader } from '../../base/encoding/byte-reader.ts';
import { ByteWriter } from '../../base/encoding/byte-writer.ts';
import { type Format, union, type Variants } from '../../base/encoding/format.ts';
import { frameBytesMax } from '../../base/limits.ts';
import { rowFormats } from '../formats.ts';
import type { StateRow } from './state-rows.ts';

/** A chunk of a snapshot ends once it has this many bytes. Its last row may go beyond the limit. */
const chunkBytes = 64 * 1024;

/** The size of the shared buffers (slabs) into which chunks are written. A chunk that reaches the
 * end of a slab must be copied to the next slab, so a slab has room for many chunks. */
const slabBytes = 8 * chunkBytes;

/** The size of the first write buffer, so that a small snapshot does not allocate a whole slab. */
const smallStateBytes = 16 * 1024;

/** The maximum length of a snapshot chunk, in bytes. A chunk may hold a reply that a session has
 * stored, which can be as long as a whole network frame. */
export const chunkBytesMax = frameBytesMax;

const row: Format<StateRow> = union<StateRow, 'kind'>(
  'kind',
  rowFormats as unknown as Variants<StateRow, 'kind'>,
  'a row',
);

/** Encodes the rows of a snapshot into chunks of about 64 KiB, one chunk at a time. */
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
 * Passes the rows of a chunk to `take`; their bytes are views of the chunk.
 * @returns the number of rows.
 * @throws WireError when the chunk holds anything but whole rows of known kinds.
 */
export function decodeRows(chunk: Uint8Array, take: (row: StateRow) => void): number {
  const reader = new ByteReader(chunk);
  let count = 0;
  for (; reader.remaining > 0; count++) take(row.read(reader));
  return count;
}
