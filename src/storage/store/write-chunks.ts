/**
 * A batch on its way to the writer's thread: runs of packed rows, in buffers that are moved there
 * without a copy.
 */

import { ByteWriter } from '../../base/encoding/byte-writer.js';
import { lengthOf } from '../../base/encoding/join-bytes.js';
import { PackedRows, packedLength, packRow } from '../../base/encoding/packed-rows.js';
import type { RowChange, RowChanges } from '../../base/store.js';

/** Encoding this many bytes or rows takes about 2 ms. */
const chunkBytes = 1024 * 1024;
const chunkRows = 4096;

/** A part of a batch. */
export interface Chunk {
  readonly buffer: ArrayBuffer;
  /** How many of its rows may each change a page of their own. Those of a snapshot do not. */
  readonly rows: number;
  readonly isLast: boolean;
}

/** Encodes a batch, one chunk in each step. */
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
