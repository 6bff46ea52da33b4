/**
 * Rows (key-value pairs) of the on-disk store, packed one after the other into a byte array, called
 * a run. Both snapshots and messages to the store's writer thread use this form. So a server that
 * loads a snapshot can pass the runs to that thread without decoding them.
 *
 *     row  length of the key u32 · length of the value u32, all bits set: deleted · key · value
 */

import type { RowChange, RowChanges } from '../store.ts';
import { byteText } from '../text/byte-text.ts';
import { ByteReader } from './byte-reader.ts';
import type { ByteWriter } from './byte-writer.ts';

const deleted = 0xffff_ffff;

/** The length of a packed row, bytes. */
export function packedLength(key: string, value: Uint8Array | null): number {
  return 8 + key.length + (value?.length ?? 0);
}

/** Appends a row to a buffer of packed rows. A value of null means that the row is deleted. */
export function packRow(run: ByteWriter, key: string, value: Uint8Array | null): void {
  run.u32(key.length);
  run.u32(value?.length ?? deleted);
  run.latin1(key);
  if (value !== null) run.raw(value);
}

/** Changes of rows that are held as buffers of packed rows (runs), and decoded during iteration. */
export class PackedRows implements RowChanges {
  readonly runs: readonly Uint8Array[];

  constructor(runs: readonly Uint8Array[]) {
    this.runs = runs;
  }

  /** Decodes the rows. Their values are views of the buffers, not copies.
   * @throws WireError when a buffer ends within a row. */
  *[Symbol.iterator](): Generator<RowChange> {
    for (const run of this.runs) {
      for (const reader = new ByteReader(run); reader.remaining > 0;) {
        const keyLength = reader.u32();
        const valueLength = reader.u32();
        const key = byteText(reader.raw(keyLength));
        yield [key, valueLength === deleted ? null : reader.raw(valueLength)];
      }
    }
  }
}
