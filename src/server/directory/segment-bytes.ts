/**
 * Determines the size of a log's segments: the default, or less on a small disk. In addition to its
 * data, a server needs space for three segments, for snapshots, and for servers that are behind.
 */

import { statfsSync } from 'node:fs';
import { QuorateError } from '../../base/errors.js';
import { segmentBytesMaxDefault } from '../../storage/log/log-store.js';

const mebibyte = 1024 * 1024;

/** Disks of 2 GiB and more get segments of 64 MiB. The minimum suffices for elections on a full
 * disk. */
const diskShare = 32;
const segmentBytesMin = 4 * mebibyte;
/** Three segments, one more to rewrite the last one at a start, and a reserve. */
const diskBytesMin = 5 * segmentBytesMin;

/** How much of the log may be kept for servers that are behind: a quarter of a small disk. */
export function keptBytesMax(segmentBytes: number): number {
  const isSmall = segmentBytes < segmentBytesMaxDefault;
  return isSmall ? (segmentBytes * diskShare) / 4 : Number.POSITIVE_INFINITY;
}

/** The segment size for a log on the disk of this directory, bytes.
 * @throws QuorateError when the disk is too small. */
export function segmentBytesFor(directory: string): number {
  const { blocks, bsize } = statfsSync(directory);
  const diskBytes = blocks * bsize;
  // Some network file systems do not report their size.
  if (diskBytes === 0) return segmentBytesMaxDefault;
  if (diskBytes < diskBytesMin) {
    const has = Math.floor(diskBytes / mebibyte);
    const needs = diskBytesMin / mebibyte;
    const message = `this disk has ${has} MiB; a server needs ${needs} MiB, and more for its data`;
    throw new QuorateError('DISK_FAILED', `${directory}: ${message}`);
  }
  const share = Math.floor(diskBytes / diskShare / mebibyte) * mebibyte;
  return Math.min(segmentBytesMaxDefault, Math.max(segmentBytesMin, share));
}
