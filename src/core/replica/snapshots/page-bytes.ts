/**
 * The state of an outgoing snapshot, as the pages of the store's file at a checkpoint. They are
 * read when the receiver needs them, and packed (base/encoding/packed-pages.ts). Offsets count the
 * bytes of the file, not the packed bytes.
 *
 * The open image makes the store grow as any view does. So for a slow receiver the rest goes into
 * a spool, by the same rule as for rows (state-bytes.ts).
 *
 * Invariant: the pages are the same whether they come from the image or from the spool.
 */

import { packedPageEnds, packedPagesMax, pageBytes } from '../../base/encoding/packed-pages.ts';
import type { StoreImage } from '../../base/store-image.ts';
import type { SnapshotHeader } from '../../storage/codecs/snapshot-codec.ts';
import type { DiskError } from '../../storage/disk/disk.ts';
import { pagesWriteBytesMax, type Spool } from '../../storage/snapshots/snapshot-store.ts';
import { freeBytesOf, isDiskShort, shortDisk } from '../health/short-disk.ts';
import {
  type BytesRead,
  closedSnapshot,
  isSpoolDue,
  readFailure,
  type StateBytesDeps,
} from './state-bytes.ts';

/** The store's file at a checkpoint, ready to be sent. */
export interface StoreFile {
  readonly header: SnapshotHeader;
  readonly format: string;
  readonly image: StoreImage;
  /** The estimated length of all packed pages, bytes. */
  readonly packedBytes: number;
}

/** The packed pages from `firstPage` on, in a temporary file. */
interface SpooledPages {
  readonly file: Spool;
  readonly firstPage: number;
  /** Where each page begins in the file, and where the last one ends. */
  readonly offsets: number[];
}

export class PageBytes {
  readonly #file: StoreFile;
  readonly #pages: number;
  readonly #deps: StateBytesDeps;
  readonly #spareBytesBefore: number;
  /** The first page that the receiver may still need. After a restart it distrusts its last write,
   * and so goes back behind what it has acknowledged. */
  #neededPage = 0;
  #spool: SpooledPages | null = null;
  #error: DiskError | null = null;

  /** @param file must have been opened just now, because the store's growth is measured from
   * here */
  constructor(file: StoreFile, deps: StateBytesDeps) {
    this.#file = file;
    this.#pages = file.image.bytes / pageBytes;
    this.#deps = deps;
    this.#spareBytesBefore = deps.spareBytes();
  }

  /** Notes what the receiver has. @returns false if reading cannot continue at `offset` */
  acknowledge(offset: number): boolean {
    const page = offset / pageBytes;
    if (!Number.isInteger(page) || page > this.#pages) return false;
    this.#neededPage = Math.max(this.#neededPage, page - pagesWriteBytesMax / pageBytes);
    return page >= (this.#spool?.firstPage ?? 0);
  }

  /** Reads about `bytesMax` bytes of the file from `offset` on. An empty result marks the end. */
  read(offset: number, bytesMax: number, done: BytesRead): void {
    const page = offset / pageBytes;
    const count = Math.min(Math.ceil(bytesMax / pageBytes), packedPagesMax, this.#pages - page);
    if (this.#error !== null) return done(this.#error, null);
    if (count === 0) return done(null, new Uint8Array(0));
    const { file, firstPage = 0, offsets = [] } = this.#spool ?? {};
    const [from, end] = [offsets[page - firstPage], offsets[page - firstPage + count]];
    if (file === undefined || from === undefined || end === undefined) {
      const packed = this.#readImage(page, count);
      return done(this.#error, packed);
    }
    const packed = new Uint8Array(end - from);
    file.read(packed, from, (error) => done(error, packed));
  }

  /** Begins to move the unsent pages to the spool if the open image has made the store grow too
   * much. Fails the snapshot if the disk needs the spool's space. */
  watchDisk(): void {
    if (this.#error !== null) return;
    const freeBytes = freeBytesOf(this.#deps);
    if (this.#spool !== null) {
      if (isDiskShort(this.#spool.offsets.at(-1) ?? 0, freeBytes)) this.close(shortDisk);
      return;
    }
    const restBytes = this.#file.packedBytes * (1 - this.#neededPage / this.#pages);
    const grownBytes = this.#deps.spareBytes() - this.#spareBytesBefore;
    if (!isSpoolDue(grownBytes, restBytes, freeBytes)) return;
    const file = this.#deps.snapshots.newSpool();
    this.#spool = { file, firstPage: this.#neededPage, offsets: [0] };
    this.#spoolNext(this.#spool);
  }

  /** Releases the image and deletes the spool. @param error what later reads get */
  close(error: DiskError = closedSnapshot): void {
    if (this.#error !== null) return;
    this.#error = error;
    this.#file.image.release();
    this.#spool?.file.remove();
  }

  #spoolNext(spool: SpooledPages): void {
    const { file, firstPage, offsets } = spool;
    const page = firstPage + offsets.length - 1;
    if (page === this.#pages) return this.#file.image.release();
    const packed = this.#readImage(page, Math.min(packedPagesMax, this.#pages - page));
    if (packed === null) return;
    file.append([packed], (error) => {
      if (error !== null) return this.close(error);
      const start = offsets.at(-1) ?? 0;
      for (const end of packedPageEnds(packed)) offsets.push(start + end);
      this.#spoolNext(spool);
    });
  }

  /** Reads packed pages; null: the snapshot has failed. */
  #readImage(page: number, count: number): Uint8Array | null {
    if (this.#error !== null) return null;
    try {
      return this.#file.image.read(page * pageBytes, count * pageBytes);
    } catch (error) {
      this.close(readFailure(error));
      return null;
    }
  }
}
