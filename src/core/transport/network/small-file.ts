/**
 * Reads a file that a setting or an option names, such as a certificate. It may be a pipe or a
 * device, whose size is not known beforehand.
 *
 * Invariant: of a file above its limit, such as a backup named by mistake, no more than the limit
 * is read, and nothing is parsed.
 */

import * as fs from 'node:fs';
import { invalidInput } from '../../base/errors.ts';
import { formatSize, mebibyte } from '../../base/text/units.ts';

/** The limits of these files, bytes. docs/reference/limits.md states them. */
export const smallFileBytesMax = {
  /** The bundle of all public authorities has a quarter of this. */
  usual: mebibyte,
  /** The YAML parser needs seconds for much more, and a file with all settings has a tenth. */
  settings: 128 * 1024,
  /** Lists that revoke about 300,000 certificates. */
  revocations: 16 * mebibyte,
} as const;

/** The size of one read, that of a pipe on Linux. */
const chunkBytes = 64 * 1024;

/** Reads a whole file. @throws QuorateError above `bytesMax`; the errors of the system */
export function readSmallFile(path: string, bytesMax: number = smallFileBytesMax.usual): Buffer {
  const file = fs.openSync(path, 'r');
  try {
    return withinLimit(path, readUpTo(file, bytesMax + 1), bytesMax);
  } finally {
    fs.closeSync(file);
  }
}

/** Like `readSmallFile`, without blocking the thread. @param flags as for open(2) */
export async function loadSmallFile(
  path: string,
  bytesMax: number = smallFileBytesMax.usual,
  flags = fs.constants.O_RDONLY,
): Promise<Buffer> {
  const file = await fs.promises.open(path, flags);
  // The stream closes the file. `end` is the position of the last byte that it reads.
  const parts = await file.createReadStream({ end: bytesMax }).toArray();
  return withinLimit(path, Buffer.concat(parts), bytesMax);
}

/** Reads from an open file until it ends, or `count` bytes are read. */
export function readUpTo(file: number, count: number): Buffer {
  const chunk = Buffer.alloc(chunkBytes);
  const parts: Buffer[] = [];
  for (let left = count; left > 0;) {
    const length = fs.readSync(file, chunk, 0, Math.min(left, chunkBytes), null);
    if (length === 0) break;
    parts.push(Buffer.from(chunk.subarray(0, length)));
    left -= length;
  }
  return Buffer.concat(parts);
}

function withinLimit(path: string, bytes: Buffer, bytesMax: number): Buffer {
  if (bytes.length <= bytesMax) return bytes;
  const limit = `more than ${formatSize(bytesMax)}, the limit for such a file`;
  throw invalidInput(`${path} has ${limit}: check that it is the right one`);
}
