/**
 * Decides when a store's file is replaced by a copy without its free pages.
 */

import { pageBytes } from '../../base/encoding/packed-pages.ts';

/** A file with fewer bytes of free pages than this is never worth shrinking. */
const freeBytesMin = 4 * 1024 * 1024;

/** Free pages for this many writes do not count as waste. LMDB writes each changed page anew, and
 * reuses the old page only two or three writes later, so a shrunk file would regain these free
 * pages at once. */
const writesOfFreePages = 4;

/** After a copy, wait this many times as long as it took. So copies take at most a tenth of the
 * writer's time. */
const restFactor = 9;

/** Sizes of a store, bytes. */
export interface StoreSizes {
  /** The size of the store's file. */
  readonly fileBytes: number;
  /** The size of the file's pages that hold the current rows. */
  readonly usedBytes: number;
}

/** Decides when to shrink the store's file. `isDue` must be called once a second, because it counts
 * time by its calls. */
export class ShrinkPolicy {
  /** An estimate of the pages that the largest recent write has changed, bytes. The estimate halves
   * each second. */
  #writeBytes = 0;
  #restSeconds = 0;

  noteWrite(rows: number, bytes: number): void {
    this.#writeBytes = Math.max(this.#writeBytes, rows * pageBytes + bytes);
  }

  /** Notes how long an attempt to shrink the file took, successful or not, to delay the next
   * attempt. */
  noteCopy(seconds: number): void {
    this.#restSeconds = restFactor * seconds;
  }

  /** Whether to shrink the file now, by copying its rows.
   * @param diskBytes free space on the disk */
  isDue(sizes: StoreSizes, diskBytes: number): boolean {
    const { fileBytes, usedBytes } = sizes;
    const freeBytes = fileBytes - usedBytes;
    const neededBytes = freeBytesMin + writesOfFreePages * this.#writeBytes;
    this.#writeBytes /= 2;
    this.#restSeconds -= 1;
    if (this.#restSeconds > 0 || !fitsOnDisk(sizes, diskBytes)) return false;
    // On a nearly full disk, shrink at a lower threshold. Otherwise the copy might no longer fit
    // when it becomes due.
    const worthBytes = diskBytes < 2 * fileBytes ? usedBytes / 4 : usedBytes;
    return freeBytes > Math.max(neededBytes, worthBytes);
  }
}

/** Whether a copy fits into `diskBytes`, with room for the pages that it replaces as it grows. */
export function fitsOnDisk({ usedBytes }: StoreSizes, diskBytes: number): boolean {
  return diskBytes >= usedBytes + usedBytes / 16 + 1024 * 1024;
}
