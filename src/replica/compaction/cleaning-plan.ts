/**
 * Chooses the files of the archive that the cleaner copies into one new file. They are neighbours,
 * so that the ranges of files never overlap.
 *
 * Invariant: a file is copied only if that halves it, or if it becomes at most half of the new
 * file, or if it is tiny. So the cleaner writes little more than it frees, and merging copies a
 * record at most seven times. When nothing is left to do, each file is at least half full.
 */

/** Most files in one copy. Their space is free only at its end. */
const filesMax = 16;

/** Files up to this share of a segment are merged with any neighbour: 1 MiB of 64. */
const tinyShare = 1 / 64;

/** Bytes of a file besides its entries: the header, and the padding of a batch. */
const fileOverheadBytes = 1024;

/** A file of the archive. */
export interface MeasuredFile {
  readonly bytes: number;
  /** Expected length of a copy of its kept records, bytes; infinite: it must not be copied. */
  readonly liveBytes: number;
}

/** The limits of one copy. */
export interface CleaningLimits {
  readonly segmentBytes: number;
  /** Most bytes that the disk has space for. */
  readonly bytesMax: number;
  /** The disk is full: one sparse file is copied at a time, which needs the least space. */
  readonly isDiskFull: boolean;
}

/** The files that free the most space for each byte written; none if no copy is worth its cost. */
export function planCleaning<File extends MeasuredFile>(
  files: readonly File[],
  { segmentBytes, bytesMax, isDiskFull }: CleaningLimits,
): readonly File[] {
  const tinyBytes = segmentBytes * tinyShare;
  let best = { from: 0, count: 0, gain: 0 };
  for (let from = 0; from < files.length; from++) {
    let bytes = 0;
    let liveBytes = 0;
    let largestDense = 0;
    for (const [at, file] of files.slice(from, from + (isDiskFull ? 1 : filesMax)).entries()) {
      bytes += file.bytes;
      liveBytes += file.liveBytes;
      // Merged files must fit a segment. One file need not: it may be from when these were larger.
      if (liveBytes > bytesMax || (at > 0 && liveBytes > segmentBytes)) break;
      if (!isSparse(file)) largestDense = Math.max(largestDense, file.liveBytes);
      const isWorthIt =
        at === 0 ? isSparse(file) : largestDense <= Math.max(tinyBytes, liveBytes / 2);
      const gain = bytes / (liveBytes + tinyBytes);
      if (isWorthIt && gain > best.gain) best = { from, count: at + 1, gain };
    }
  }
  return files.slice(best.from, best.from + best.count);
}

function isSparse({ bytes, liveBytes }: MeasuredFile): boolean {
  return liveBytes + fileOverheadBytes <= bytes / 2;
}
