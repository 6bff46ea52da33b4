/**
 * Encodes the rows of a state for a snapshot or a checkpoint: one after the other, cut into chunks
 * between rows. So each chunk can be read by itself, and making one takes a limited time.
 */

import { ByteReader } from '../base/encoding/byte-reader.ts';
import { ByteWriter } from '../base/encoding/byte-writer.ts';
import type { Format } from '../base/encoding/format.ts';
import { frameBytesMax } from '../base/limits.ts';

/** A chunk of a snapshot ends once it has this many bytes. Its last row may go beyond the limit. */
const chunkBytes = 64 * 1024;

/** The size of the shared buffers (slabs) into which chunks are written. A chunk that reaches the
 * end of a slab must be copied to the next slab, so a slab has room for many chunks. */
const slabBytes = 8 * chunkBytes;

/** The size of the first write buffer, so that a small snapshot does not allocate a whole slab. */
const smallStateBytes = 16 * 1024;

/** The maximum length of a snapshot chunk, in bytes. A row can be as long as a whole
 * network frame. */
export const chunkBytesMax = frameBytesMax;

/** Encodes the rows of a snapshot into chunks of about 64 KiB, one chunk at a time. */
export class RowChunks<Row> {
  readonly #format: Format<Row>;
  readonly #rows: Iterator<Row>;
  readonly #writer = new ByteWriter(slabBytes, smallStateBytes);
  #count = 0;

  constructor(format: Format<Row>, rows: Iterator<Row>) {
    this.#format = format;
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
      this.#format.write(writer, step.value);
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
export function decodeChunk<Row>(
  format: Format<Row>,
  chunk: Uint8Array,
  take: (row: Row) => void,
): number {
  const reader = new ByteReader(chunk);
  let count = 0;
  for (; reader.remaining > 0; count++) take(format.read(reader));
  return count;
}

/** Returns a receiver of chunks that decodes each one only to count its rows, and keeps nothing. */
export function rowCounter<Row>(format: Format<Row>) {
  return { chunk: (bytes: Uint8Array) => decodeChunk(format, bytes, () => {}), end: () => {} };
}

/** Thrown when rows of a snapshot or of the store contradict each other, are missing or are out of
 * order, so that they cannot be the state of a state machine. */
export class StateRowError extends Error {
  override readonly name = 'StateRowError';
}
