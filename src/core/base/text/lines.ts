/**
 * Splits bytes into lines as they arrive. A line above its limit is rejected as soon as it passes
 * the limit, so input without a line end does not fill the memory.
 */

import { joinBytes } from '../encoding/join-bytes.ts';

/**
 * The lines of `input`, without the newlines; the last one needs none.
 * @param tooLong makes the error for a line of more than `bytesMax` bytes
 */
export async function* splitLines(
  input: AsyncIterable<Uint8Array>,
  bytesMax: number,
  tooLong: () => Error,
): AsyncGenerator<Uint8Array, void, undefined> {
  let parts: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of input) {
    for (let start = 0; start < chunk.length;) {
      const end = chunk.indexOf(10, start);
      const part = chunk.subarray(start, end < 0 ? chunk.length : end);
      size += part.length;
      if (size > bytesMax) throw tooLong();
      parts.push(part);
      if (end < 0) break;
      const line = joinBytes(parts);
      [parts, size, start] = [[], 0, end + 1];
      yield line;
    }
  }
  if (parts.length > 0) yield joinBytes(parts);
}
