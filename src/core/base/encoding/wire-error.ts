/**
 * The only error of this directory: invalid bytes from outside, or a value that does not fit the
 * format. Decoders throw nothing else, so the reader of a stream has one error to catch and count.
 */

/** Bytes that cannot be read, or a value that cannot be written. `message` is one line. */
export class WireError extends Error {
  override readonly name = 'WireError';
}

/** Returns the length `bytes` if it is within its limit.
 * @param name what has this length, for the error
 * @throws WireError if `bytes` is over `bytesMax` */
export function checkLength(bytes: number, bytesMax: number, name: string): number {
  if (bytes <= bytesMax) return bytes;
  throw new WireError(`${name} has ${bytes} bytes, more than the ${bytesMax} allowed`);
}
