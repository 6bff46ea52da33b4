/**
 * Flips bits in files, like a disk that loses data. The share refers to all bits, including unused
 * space. The bits are chosen from a seed.
 */

import * as fs from 'node:fs';
import type { Rng } from '../../src/core/base/rng.ts';

/** Flips this share of the bits of every file below a directory whose path there `isHit` accepts.
 * @returns the number of flipped bits. Skips files that a running server removes meanwhile. */
export function turnBits(
  directory: string,
  share: number,
  rng: Rng,
  isHit: (path: string) => boolean = () => true,
): number {
  let turned = 0;
  for (const entry of fs.readdirSync(directory, { recursive: true, withFileTypes: true })) {
    const path = `${entry.parentPath}/${entry.name}`;
    if (entry.isFile() && isHit(path.slice(directory.length + 1)))
      turned += spoil(path, share, rng);
  }
  return turned;
}

function spoil(path: string, share: number, rng: Rng): number {
  let file: number;
  try {
    file = fs.openSync(path, 'r+');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return 0;
    throw error;
  }
  try {
    const { size } = fs.fstatSync(file);
    const wanted = size * 8 * share;
    // The fraction of a bit becomes a probability, so that small files are hit sometimes.
    const count = Math.floor(wanted) + (rng.below(1e6) < (wanted % 1) * 1e6 ? 1 : 0);
    const byte = Buffer.alloc(1);
    for (let i = 0; i < count; i++) {
      const at = rng.below(size);
      fs.readSync(file, byte, 0, 1, at);
      byte[0] = (byte[0] as number) ^ (1 << rng.below(8));
      fs.writeSync(file, byte, 0, 1, at);
    }
    return count;
  } finally {
    fs.closeSync(file);
  }
}
