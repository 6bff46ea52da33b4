/**
 * Determines the size of a log's segments: the setting, or less on a small disk. In addition to its
 * data, a server needs space for three segments, for snapshots, and for servers that are behind.
 */

import { statfsSync } from 'node:fs';
import { QuorateError } from '../../../core/base/errors.ts';
import { mebibyte } from '../../../core/base/text/units.ts';
import { spaceOf } from '../../../core/storage/disk/node-disk.ts';
import { segmentBytesMaxDefault } from '../../../core/storage/log/log-store.ts';

/** A log segment takes at most 1/32 of the disk, so disks of 2 GiB and more get the full 64 MiB.
 * The minimum size suffices for elections on a full disk. */
const diskShare = 32;
const segmentBytesMin = 4 * mebibyte;
/** The smallest disk that a server accepts, bytes: three log segments, one more to rewrite the last
 * segment at a start, and one in reserve. */
const diskBytesMin = 5 * segmentBytesMin;

/** How much of the log in this directory may be kept for servers that are behind, bytes: a quarter
 * of a small disk. */
export function keptBytesMaxFor(directory: string): number {
  const segmentBytes = segmentBytesFor(directory);
  const isSmall = segmentBytes < segmentBytesMaxDefault;
  return isSmall ? (segmentBytes * diskShare) / 4 : Number.POSITIVE_INFINITY;
}

/** The segment size for a log on the disk of this directory, bytes.
 * @throws QuorateError when the disk is too small. */
export function segmentBytesFor(directory: string, bytesMax = segmentBytesMaxDefault): number {
  // Some network file systems report a size of 0. They count as large enough.
  const diskBytes = spaceOf(statfsSync(directory)).totalBytes || Number.POSITIVE_INFINITY;
  if (diskBytes < diskBytesMin) {
    const has = Math.floor(diskBytes / mebibyte);
    const needs = diskBytesMin / mebibyte;
    const message = `this disk has ${has} MiB; a server needs ${needs} MiB, and more for its data`;
    throw new QuorateError('DISK_FAILED', `${directory}: ${message}`);
  }
  const bytes = Math.min(bytesMax, diskBytes / diskShare);
  return Math.max(segmentBytesMin, Math.floor(bytes / mebibyte) * mebibyte);
}
