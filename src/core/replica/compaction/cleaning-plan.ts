/**
 * Chooses which archived log segments the segment cleaner copies into one new file. The archive
 * holds compacted segments that still have needed records. The chosen files are neighbours, so that
 * the ranges of files never overlap.
 *
 * Invariant: a file is copied only if the copy halves its size, or if the file becomes at most half
 * of the new file, or if it is tiny. So the cleaner writes little more than it frees, and merging
 * copies a record at most seven times. When nothing is left to do, each file is at least half full.
 * A segment as the log wrote it is never copied while more than half of it is needed.
 */

/** The most files that are merged in one copy. Their disk space is freed only when the whole copy
 * ends. */
const filesMax = 16;

/** Files up to this share of a segment are merged with any neighbour: 1 MiB of 64. */
const tinyShare = 1 / 64;

/** Bytes of a file besides its entries: the header, and the padding of a batch. */
const fileOverheadBytes = 1024;

/** An archived log segment, with its size and the size of the records that are still needed. */
export interface MeasuredFile {
  readonly bytes: number;
  /** The expected length of a copy with only the file's retained records, bytes; Infinity if the
   * file must not be copied. */
  readonly liveBytes: number;
  /** Whether the log itself wrote the file. Its segments grow with the data, so only a few dozen
   * are short, and merging those would write all of the first gigabyte several times. */
  readonly isOriginal: boolean;
}

/** The limits of one copy. */
export interface CleaningLimits {
  readonly segmentBytes: number;
  /** Most bytes that the disk has space for. */
  readonly bytesMax: number;
  /** True if the disk is full. Only one sparse file is then copied at a time, which needs the least
   * space. */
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
      // Merged files must fit into a segment. A single file is exempt, because it may date from a
      // time when segments were larger, and could otherwise never be cleaned.
      if (liveBytes > bytesMax || (at > 0 && liveBytes > segmentBytes)) break;
      if (file.isOriginal && !isSparse(file)) break;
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
