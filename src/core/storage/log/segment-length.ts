/**
 * Decides how long the files of a log are. A log keeps three files of zeros, so their length
 * follows the server's data: an empty server takes little space, and a large server has a large
 * reserve for a full disk. No file records its length, so files of any length can follow each
 * other. Source: docs/adr/0016.
 */

import { sectorBytes } from '../segments/segment-header.ts';

/** The bounds for the length of a segment, bytes (wal-options.ts). */
export interface SegmentBounds {
  readonly segmentBytesMin: number;
  readonly segmentBytesMax: number;
}

/** A segment takes at most this share of the data, so 1 GiB of data has segments of 64 MiB. */
const dataShare = 1 / 16;

/**
 * The length of a new segment on a disk with space, bytes. The length changes only by a factor of
 * two, so the reserve is seldom written anew.
 * @param dataBytes the size of the state and of the log
 * @param neededBytes what must fit into half a segment, whatever the size of the data
 */
export function segmentLength(bounds: SegmentBounds, dataBytes = 0, neededBytes = 0): number {
  const limit = Math.max(dataBytes * dataShare, 2 * neededBytes);
  let bytes = 2 * bounds.segmentBytesMin;
  while (2 * bytes <= limit && bytes < bounds.segmentBytesMax) bytes *= 2;
  return Math.min(bytes, bounds.segmentBytesMax);
}

/** The length of a new file on a disk with `spaceBytes` free: `wantedBytes`, or less if that does
 * not fit. Null if not even the shortest segment fits. */
export function lengthWithin(
  { segmentBytesMin }: SegmentBounds,
  wantedBytes: number,
  spaceBytes: number,
): number | null {
  if (spaceBytes >= wantedBytes) return wantedBytes;
  // The length is rounded down, because a file system needs some blocks of its own for a file.
  const bytes = wholeSectors(spaceBytes - (spaceBytes % (segmentBytesMin / 2)));
  return bytes >= segmentBytesMin ? bytes : null;
}

/** How much of an existing file the log uses as a segment, bytes; null if the file is too short. */
export function usableLength(bounds: SegmentBounds, fileBytes: number): number | null {
  if (fileBytes < bounds.segmentBytesMin) return null;
  return Math.min(wholeSectors(fileBytes), bounds.segmentBytesMax);
}

function wholeSectors(bytes: number): number {
  return bytes - (bytes % sectorBytes);
}
