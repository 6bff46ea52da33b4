/**
 * Readers keep old data on the disk: views of the store, and the log. This is the limit for all of
 * them.
 */

import { mebibyte } from '../../base/text/units.ts';
import type { DiskError } from '../../storage/disk/disk.ts';
import type { PartDeps } from '../part-deps.ts';

/** The disk counts as short when its free space is less than this share of the old data that a
 * reader holds. Holding fewer bytes than `heldBytesMin` never makes a read fail. */
const freeShare = 0.5;
const heldBytesMin = mebibyte;

/**
 * Whether a reader must give up the old data that it keeps on disk, because otherwise it could fill
 * the disk.
 */
export function isDiskShort(heldBytes: number, freeBytes: number): boolean {
  return heldBytes >= heldBytesMin && freeBytes < heldBytes * freeShare;
}

/** The free space of the disk, bytes; Infinity if unknown. */
export function freeBytesOf({ diskSpace }: PartDeps<'diskSpace'>): number {
  return diskSpace?.()?.freeBytes ?? Number.POSITIVE_INFINITY;
}

/** The error for a reader whose old data was dropped because the disk ran short. */
export const shortDisk: DiskError = {
  code: 'ABORT_ERR',
  message: 'it took so long that the old data which it needs would have filled the disk',
};
