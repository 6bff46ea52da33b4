/**
 * Makes the codec of a binary message between servers from its format.
 */

import { PartsWriter, type Payload } from '../../base/encoding/byte-parts.ts';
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
  /** Like `encode`, but passes long values, which must not change afterwards.
   * @param bytesExpected without the long values */
  payloadOf(value: T, bytesExpected?: number): Payload;
  decode(bytes: Uint8Array): T;
}

/** Makes the codec for messages of a format. @param name what the message is, for errors */
export function frameCodec<T>(format: Format<T>, name: string, bytesMax: number): FrameCodec<T> {
  // Most codecs use only one of the writers, so each gets its buffer with its first message.
  const copying = new ByteWriter(undefined, 0);
  const passing = new PartsWriter(undefined, 0);
  const write = <Writer extends ByteWriter>(
    writer: Writer,
    value: T,
    bytesExpected = 0,
  ): Writer => {
    // The writer is shared, and may still hold the bytes of a message whose encoding failed
    // half-way.
    writer.discard();
    writer.ensure(bytesExpected);
    format.write(writer, value);
    return writer;
  };
  return {
    encode: (value, bytes) => withinSize(write(copying, value, bytes).finish(), bytesMax, name),
    payloadOf: (value, bytes) => withinSize(write(passing, value, bytes).take(), bytesMax, name),
    decode: (bytes) => {
      const reader = new ByteReader(withinSize(bytes, bytesMax, name));
      const value = format.read(reader);
      reader.expectEnd(name);
      return value;
    },
  };
}
