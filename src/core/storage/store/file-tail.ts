/**
 * The tail of a store's file: zeros after LMDB's last page. LMDB takes new pages from there, and so
 * needs no new space on the disk while the tail lasts. LMDB itself never looks at the length of its
 * file. Call these functions only between transactions, in the thread that writes.
 *
 * Invariant: no page of LMDB is overwritten or cut off.
 */

import * as fs from 'node:fs';
import { pageBytes } from '../../base/encoding/packed-pages.ts';
import type { LmdbFile } from './lmdb-file.ts';

const zeros = new Uint8Array(256 * pageBytes);

/** The length of a file's tail, bytes. */
export function tailBytesOf(file: LmdbFile): number {
  return Math.max(0, fs.statSync(file.path).size - file.sizes().fileBytes);
}

/**
 * Brings the free pages and the tail of a file to `roomBytes` together, as far as the tail can.
 * The zeros are not synced: the file system has set their space aside, and nothing reads them.
 * @param growthBytesMax the most that this call may write
 * @returns whether the file has that room now
 * @throws Error of the file system. The zeros that were written until then stay.
 */
export function resizeTail(file: LmdbFile, roomBytes: number, growthBytesMax: number): boolean {
  const { fileBytes, usedBytes } = file.sizes();
  const wanted = Math.max(fileBytes, Math.ceil((usedBytes + roomBytes) / pageBytes) * pageBytes);
  using closing = new DisposableStack();
  const descriptor = closing.adopt(fs.openSync(file.path, 'r+'), fs.closeSync);
  let { size } = fs.fstatSync(descriptor);
  if (size > wanted) fs.ftruncateSync(descriptor, wanted);
  for (const end = Math.min(wanted, size + growthBytesMax); size < end;) {
    size += fs.writeSync(descriptor, zeros, 0, Math.min(zeros.length, end - size), size);
  }
  return size >= wanted;
}
