/**
 * Converts values to the bytes of rows, and back.
 */

import { ByteReader } from '../../encoding/byte-reader.js';
import { ByteWriter } from '../../encoding/byte-writer.js';
import type { Format } from '../../encoding/format.js';

/** The value of a row whose key says everything. */
export const noValue = new Uint8Array(0);

/** Rows that are written at about the same time share a buffer. */
const writer = new ByteWriter();

/** Encodes a value. Copy the result if it is kept for longer than a row waits for the store. */
export function encodeRow<T>(format: Pick<Format<T>, 'write'>, value: T): Uint8Array {
  writer.discard();
  format.write(writer, value);
  return writer.finish();
}

/** Decodes the value of a row. The result may have views of it. */
export function decodeRow<T>(format: Format<T>, row: Uint8Array): T {
  return format.read(new ByteReader(row));
}
