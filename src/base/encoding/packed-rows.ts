/**
 * Rows of the store as one run of bytes. They travel in this form to the store's writing thread,
 * and in snapshots. So a server that loads a snapshot hands its runs to that thread as they are.
 *
 *     row  length of the key u32 · length of the value u32, all bits set: deleted · key · value
 */

import type { RowChange, RowChanges } from '../store.js';
import { byteText } from '../text/byte-text.js';
import { ByteReader } from './byte-reader.js';
import type { ByteWriter } from './byte-writer.js';

const deleted = 0xffff_ffff;

/** The length of a packed row, bytes. */
export function packedLength(key: string, value: Uint8Array | null): number {
  return 8 + key.length + (value?.length ?? 0);
}

/** Adds a row to a run. A value of null deletes it. */
export function packRow(run: ByteWriter, key: string, value: Uint8Array | null): void {
  run.u32(key.length);
  run.u32(value?.length ?? deleted);
  run.latin1(key);
  if (value !== null) run.raw(value);
}

/** Runs of rows, one after the other. */
export class PackedRows implements RowChanges {
  readonly runs: readonly Uint8Array[];

  constructor(runs: readonly Uint8Array[]) {
    this.runs = runs;
  }

  /** Values are views of the runs. @throws WireError when a run ends within a row. */
  *[Symbol.iterator](): Generator<RowChange> {
    for (const run of this.runs) {
      for (const reader = new ByteReader(run); reader.remaining > 0; ) {
        const keyLength = reader.u32();
        const valueLength = reader.u32();
        const key = byteText(reader.raw(keyLength));
        yield [key, valueLength === deleted ? null : reader.raw(valueLength)];
      }
    }
  }
}
