/**
 * Makes the codec of a binary message between servers from its format.
 */

import { ByteReader } from '../../base/encoding/byte-reader.ts';
import { ByteWriter } from '../../base/encoding/byte-writer.ts';
import type { Format } from '../../base/encoding/format.ts';
import { withinSize } from '../../base/encoding/schemas.ts';

/** Encodes and decodes one kind of message between servers. Both functions throw WireError if a
 * message is too long, or not one that a correct peer could send. A decoded message may have views
 * of the bytes, which must not change afterwards. */
export interface FrameCodec<T> {
  /** Encodes a message.
   * @param bytesExpected its length if known, so that the buffer need not grow and be copied */
  encode(value: T, bytesExpected?: number): Uint8Array;
  decode(bytes: Uint8Array): T;
}

/** Makes the codec for messages of a format. @param name what the message is, for errors */
export function frameCodec<T>(format: Format<T>, name: string, bytesMax: number): FrameCodec<T> {
  const writer = new ByteWriter();
  return {
    encode: (value, bytesExpected = 0) => {
      // The writer is shared, and may still hold the bytes of a message whose encoding failed
      // half-way.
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
