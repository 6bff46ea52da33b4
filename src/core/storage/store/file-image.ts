/**
 * The store's file as one read transaction sees it, for another server. LMDB changes no page that
 * an open transaction can reach, so the pages are read while writes go on, as `mdb_env_copy` does.
 * Only the two header pages and the free pages change: the former are kept in memory, and the
 * latter are left out, with all other unused bytes. So deleted data does not travel either.
 *
 * Invariant: reading the same pages again gives the same bytes, so a transfer can resume.
 */

import { closeSync, openSync, readSync } from 'node:fs';
import { endianness } from 'node:os';
import { type Gap, gapHeadBytes, packPages, pageBytes } from '../../base/encoding/packed-pages.ts';
import type { StoreError, StoreView } from '../../base/store.ts';
import type { StoreImage } from '../../base/store-image.ts';
import { damageIn, fileVersion, gapInPage, headersAt, readFreePages } from './lmdb-pages.ts';
import { storeError, toThrow } from './store-error.ts';
import { verifyFile } from './verifier.ts';

/** The version of what Quorate puts into LMDB: records, the trie of rows, and the rows of a
 * checkpoint. Raise it with any change that needs a migration of the store. */
const recordsVersion = 1;

/** Names all that two servers must have in common to use each other's files. */
export const storeFormat =
  `LMDB ${fileVersion}, pages of ${pageBytes} bytes, ${process.arch.includes('64') ? 64 : 32} ` +
  `bits ${endianness()}, records ${recordsVersion}`;

const wholePage: Gap = [0, pageBytes];

/** The pages of one transaction. */
export class FileImage implements StoreImage {
  readonly bytes: number;
  readonly #path: string;
  readonly #view: StoreView;
  readonly #descriptor: number;
  readonly #headers: Buffer;
  readonly #isFree: (page: number) => boolean;
  readonly #released = new AbortController();

  /**
   * @param transaction the newest transaction that readers see. The write after the next one
   * overwrites its header page.
   * @param view keeps that transaction open. It is released with the image, or after an error.
   * @throws StoreDamageError, or an error of the file system
   */
  constructor(path: string, transaction: number, view: StoreView) {
    this.#path = path;
    this.#view = view;
    let descriptor: number | undefined;
    try {
      descriptor = openSync(path, 'r');
      this.#descriptor = descriptor;
      this.#headers = headersAt(path, descriptor, transaction);
      const { pages, isFree } = readFreePages(path, descriptor, this.#headers);
      this.#isFree = isFree;
      this.bytes = pages * pageBytes;
    } catch (error) {
      if (descriptor !== undefined) closeSync(descriptor);
      view.release();
      throw error;
    }
  }

  read(offset: number, length: number): Uint8Array {
    const start = (length / pageBytes) * gapHeadBytes;
    const buffer = Buffer.allocUnsafeSlow(start + length);
    try {
      // Free pages at the end of the file may never have been written.
      buffer.fill(0, start + readSync(this.#descriptor, buffer, start, length, offset));
    } catch (error) {
      throw damageIn(this.#path, `it cannot be read: ${storeError(error).message}`);
    }
    if (offset < this.#headers.length) this.#headers.copy(buffer, start, offset);
    return packPages(buffer, (at, count) => {
      const page = offset / pageBytes + count;
      return this.#isFree(page) ? wholePage : gapInPage(buffer, at, page);
    });
  }

  verify(done: (error: StoreError | null) => void): void {
    const { signal } = this.#released;
    void verifyFile(this.#path, { signal }, this.#headers).then((error) => {
      // After the release, writes may have changed the pages, which would look like damage.
      process.nextTick(done, signal.aborted ? storeError(signal.reason) : error);
    });
  }

  release(): void {
    if (this.#released.signal.aborted) return;
    this.#released.abort(toThrow({ code: 'ABORT_ERR', message: 'the image was released' }));
    // The descriptor is closed first. If a shrink has replaced the file, the last one to close it
    // waits until its space is freed, and that must be the writer's thread.
    closeSync(this.#descriptor);
    this.#view.release();
  }
}
