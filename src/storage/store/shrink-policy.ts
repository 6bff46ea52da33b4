/**
 * Decides when a store's file is replaced by a copy without its free pages.
 */

import { pageBytes } from './lmdb-pages.js';

/** Less free space than this is never worth a copy. */
const freeBytesMin = 4 * 1024 * 1024;

/** LMDB writes each changed page anew, and reuses the old one two or three batches later. So this
 * many batches' worth of free pages would come back at once. */
const writesOfFreePages = 4;

/** After a copy, wait this many times as long as it took. So copies take at most a tenth of the
 * writer's time. */
const restFactor = 9;

/** Sizes of a store, bytes. */
export interface StoreSizes {
  /** Its file. */
  readonly fileBytes: number;
  /** The pages of that file that hold the current rows. */
  readonly usedBytes: number;
}

/** Is asked once a second. */
export class ShrinkPolicy {
  /** The pages that the largest recent batch may have written, bytes. It halves each second. */
  #writeBytes = 0;
  #restSeconds = 0;

  noteWrite(rows: number, bytes: number): void {
    this.#writeBytes = Math.max(this.#writeBytes, rows * pageBytes + bytes);
  }

  /** Notes a copy, complete or not. */
  noteCopy(seconds: number): void {
    this.#restSeconds = restFactor * seconds;
  }

  /** Whether to copy now. @param diskBytes free space on the disk */
  isDue(sizes: StoreSizes, diskBytes: number): boolean {
    const { fileBytes, usedBytes } = sizes;
    const freeBytes = fileBytes - usedBytes;
    const neededBytes = freeBytesMin + writesOfFreePages * this.#writeBytes;
    this.#writeBytes /= 2;
    this.#restSeconds -= 1;
    if (this.#restSeconds > 0 || !fitsOnDisk(sizes, diskBytes)) return false;
    // Where space is short, act while the copy still fits.
    const worthBytes = diskBytes < 2 * fileBytes ? usedBytes / 4 : usedBytes;
    return freeBytes > Math.max(neededBytes, worthBytes);
  }
}

/** Whether a copy fits into `diskBytes`, with room for the pages that it replaces as it grows. */
export function fitsOnDisk({ usedBytes }: StoreSizes, diskBytes: number): boolean {
  return diskBytes >= usedBytes + usedBytes / 16 + 1024 * 1024;
}
