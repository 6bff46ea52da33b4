/**
 * Makes the codec of a binary message between servers from its format.
 */

import { ByteReader } from '../../base/encoding/byte-reader.js';
import { ByteWriter } from '../../base/encoding/byte-writer.js';
import type { Format } from '../../base/encoding/format.js';
import { withinSize } from '../../base/encoding/schemas.js';

/** Both functions throw WireError if a message is too long, or not one that a correct peer could
 * send. A decoded message may have views of the bytes, which must not change afterwards. */
export interface FrameCodec<T> {
  /** @param bytesExpected its length if that is known, so that a long one is not copied again */
  encode(value: T, bytesExpected?: number): Uint8Array;
  decode(bytes: Uint8Array): T;
}

/** @param name what the message is, for errors */
export function frameCodec<T>(format: Format<T>, name: string, bytesMax: number): FrameCodec<T> {
  const writer = new ByteWriter();
  return {
    encode: (value, bytesExpected = 0) => {
      // A message that failed half-way may have left its bytes.
      writer.discard();
      writer.ensure(bytesExpected);
      format.write(writer, value);
      return withinSize(writer.finish(), bytesMax, name);
    },
    decode: (bytes) => {
      const reader = new ByteReader(withinSize(bytes, bytesMax, name));
      const value = format.read(reader);
      reader.expectEnd(name);
      return value;
    },
  };
}
