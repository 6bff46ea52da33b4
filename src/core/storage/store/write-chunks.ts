/**
 * Encodes a write to the store for the writer's thread: as packed rows, in buffers that are
 * transferred to that thread without a copy.
 */

import { ByteWriter } from '../../base/encoding/byte-writer.ts';
import { lengthOf } from '../../base/encoding/join-bytes.ts';
import { PackedRows, packedLength, packRow } from '../../base/encoding/packed-rows.ts';
import type { RowChange, RowChanges } from '../../base/store.ts';

/** A chunk ends at this many bytes, or at `chunkRows` rows. Encoding that much blocks the event
 * loop for about 2 ms. */
const chunkBytes = 1024 * 1024;
const chunkRows = 4096;

/** A part of one write to the store, as a buffer of packed rows. */
export interface Chunk {
  readonly buffer: ArrayBuffer;
  /** How many of the chunk's rows may each change a separate page of the file. It is 0 for the rows
   * of a snapshot, which are next to each other. */
  readonly rows: number;
  readonly isLast: boolean;
}

/** Encodes the changes of one write lazily, one chunk for each step of the generator. */
export function* encodeChunks(changes: RowChanges): Generator<Chunk> {
  if (changes instanceof PackedRows) {
    const copy = new ByteWriter(lengthOf(changes.runs));
    for (const run of changes.runs) copy.raw(run);
    return yield { buffer: copy.finish().buffer as ArrayBuffer, rows: 0, isLast: true };
  }
  let pending: RowChange[] = [];
  let bytes = 0;
  for (const [key, value] of changes) {
    if (bytes >= chunkBytes || pending.length === chunkRows) {
      yield { buffer: encodeChunk(pending, bytes), rows: pending.length, isLast: false };
      [pending, bytes] = [[], 0];
    }
    pending.push([key, value]);
    bytes += packedLength(key, value);
  }
  yield { buffer: encodeChunk(pending, bytes), rows: pending.length, isLast: true };
}

function encodeChunk(changes: readonly RowChange[], bytes: number): ArrayBuffer {
  const run = new ByteWriter(bytes);
  for (const [key, value] of changes) packRow(run, key, value);
  return run.finish().buffer as ArrayBuffer;
}
