/**
 * Converts received frames to Buffers. The byte values that the client library gives to a program
 * are views of their frame, and have its class. That must be Buffer, whose `toString` returns text.
 */

/** The same memory as a Buffer. */
export function asBuffer({ buffer, byteOffset, byteLength }: Uint8Array): Uint8Array {
  return Buffer.from(buffer, byteOffset, byteLength);
}
