/**
 * The values that a program gets have the class of the frame in which they came. It must be Buffer,
 * whose `toString` returns text.
 */

/** The same memory as a Buffer. */
export function asBuffer({ buffer, byteOffset, byteLength }: Uint8Array): Uint8Array {
  return Buffer.from(buffer, byteOffset, byteLength);
}
