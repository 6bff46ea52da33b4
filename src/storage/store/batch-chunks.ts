/**
 * A batch on its way to the writer's thread, in buffers that are moved there without a copy. Each
 * change is the length of its key, the length of its value (-1: deleted), the key and the value.
 */

import type { RowChanges } from '../../base/store.js';

/** Encoding this many bytes or rows takes about 2 ms. */
const chunkBytes = 1024 * 1024;
const chunkRows = 4096;

const lengthsBytes = 8;

type Change = readonly [key: string, value: Uint8Array | null];

/** A part of a batch. */
export interface Chunk {
  readonly buffer: ArrayBuffer;
  readonly rows: number;
  readonly isLast: boolean;
}

/** Encodes a batch, one chunk in each step. */
export function* encodeChunks(changes: RowChanges): Generator<Chunk> {
  let pending: Change[] = [];
  let bytes = 0;
  for (const change of changes) {
    if (bytes >= chunkBytes || pending.length === chunkRows) {
      yield { buffer: encodeChunk(pending, bytes), rows: pending.length, isLast: false };
      [pending, bytes] = [[], 0];
    }
    pending.push([change[0], change[1]]);
    bytes += lengthsBytes + change[0].length + (change[1]?.length ?? 0);
  }
  yield { buffer: encodeChunk(pending, bytes), rows: pending.length, isLast: true };
}

function encodeChunk(changes: readonly Change[], bytes: number): ArrayBuffer {
  const buffer = new ArrayBuffer(bytes);
  const chunk = Buffer.from(buffer);
  let offset = 0;
  for (const [key, value] of changes) {
    offset = chunk.writeInt32LE(key.length, offset);
    offset = chunk.writeInt32LE(value?.length ?? -1, offset);
    offset += chunk.write(key, offset, 'latin1');
    if (value !== null) chunk.set(value, offset);
    offset += value?.length ?? 0;
  }
  return buffer;
}

/** Yields the changes. Their values are views of the chunks. */
export function* decodeChunks(chunks: readonly ArrayBuffer[]): Generator<Change> {
  for (const buffer of chunks) {
    const chunk = Buffer.from(buffer);
    for (let offset = 0; offset < chunk.length; ) {
      const keyEnd = offset + lengthsBytes + chunk.readInt32LE(offset);
      const valueLength = chunk.readInt32LE(offset + 4);
      const value = valueLength < 0 ? null : new Uint8Array(buffer, keyEnd, valueLength);
      yield [chunk.toString('latin1', offset + lengthsBytes, keyEnd), value];
      offset = keyEnd + Math.max(valueLength, 0);
    }
  }
}
