/**
 * Copies a store of format 9 into one of format 11. In format 9, a long value is one value of LMDB,
 * under the key of its record behind a zero byte, and the record holds only the value's checksum.
 * All other records are the same (storage/store/record-cursor.ts).
 *
 * Invariant: the copy counts only after it was read back, with exactly the old keys and values.
 */

import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { pageBytes } from '../../../../core/base/encoding/packed-pages.ts';
import { QuorateError } from '../../../../core/base/errors.ts';
import { StoreDamageError } from '../../../../core/base/store.ts';
import { mebibyte } from '../../../../core/base/text/units.ts';
import { isOutOfSpace } from '../../../../core/storage/disk/disk.ts';
import { addonPath } from '../../../../core/storage/store/addon-path.ts';
import { type LmdbFile, loadAddon } from '../../../../core/storage/store/lmdb-file.ts';
import { checkPages } from '../../../../core/storage/store/lmdb-pages.ts';
import {
  checksumOf,
  RecordCursor,
  recordKind,
  totalsKey,
} from '../../../../core/storage/store/record-cursor.ts';
import {
  addTo,
  isSameTally,
  readTotals,
  walkRecords,
} from '../../../../core/storage/store/record-totals.ts';
import { changeRecords } from '../../../../core/storage/store/record-writer.ts';
import { storeError, toThrow } from '../../../../core/storage/store/store-error.ts';
import {
  createNewFile,
  currentFile,
  fileBytesMax,
  openToRead,
  publish,
} from '../../../../core/storage/store/store-files.ts';
import { freeBytesAt } from '../../data-directory/log-aside.ts';
import type { MigrationProgress } from '../migration.ts';

/** How much is read or copied in one turn of the event loop, bytes. That takes some tens of
 * milliseconds, so the lock of the directory stays alive and signals are heard. */
const sliceBytes = 2 * mebibyte;

const longValuePrefix = '\x00';

/** Receives the bytes of one more slice. */
type Moved = (bytes: number) => void;

class OldCursor extends RecordCursor {
  override value(): Uint8Array {
    if (this.kind === recordKind.value) return super.value();
    const checksum = Buffer.from(this.payload).readInt32LE();
    const value = this.raw.get(longValuePrefix + this.key)?.slice();
    if (value !== undefined && checksumOf(this.hash, this.kind, value) === checksum) return value;
    throw this.raw.file.damage('a long value has a wrong checksum');
  }
}

/** Writes the store of the directory `from` into the new directory `to`. Writes nothing if there is
 * no store, or it has no long value. @throws StoreDamageError if the old store is damaged */
export async function convertStore(
  from: string,
  to: string,
  progress: MigrationProgress,
): Promise<void> {
  const path = currentFile(from);
  if (path === null) return;
  loadAddon(addonPath());
  using old = openToRead(path);
  const { usedBytes } = old.sizes();
  // The pages are checked, the records copied, and the copy is read back.
  const total = 3 * usedBytes;
  let done = 0;
  const moved = (bytes: number): void => {
    done += bytes;
    progress(Math.min(done, total), total);
  };
  // LMDB may crash on a damaged page.
  await checkAllPages(path, moved);
  if (!hasLongValues(old)) return;
  // A page is about half full at least. With less room than that, an attempt would only take the
  // last space from other programs.
  if (freeBytesAt(dirname(to)) < usedBytes / 2) throw noRoom(path, usedBytes);
  await copyStore(old, to, moved).catch((error: unknown) => {
    // LMDB may report a write that has filled the disk as EIO.
    const failure = storeError(error);
    const isFull = failure.code === 'EIO' && freeBytesAt(dirname(to)) < 2 * sliceBytes;
    throw isFull || isOutOfSpace(failure) ? noRoom(path, usedBytes) : error;
  });
}

async function copyStore(old: LmdbFile, directory: string, moved: Moved): Promise<void> {
  fs.mkdirSync(directory, 0o700);
  const copy = createNewFile(directory, fileBytesMax());
  let digest: string;
  try {
    digest = await readRecords(old, OldCursor, moved, (records, nextNode) => {
      changeRecords(copy, 'sync', (writer) => {
        for (const [key, value] of records) writer.put(key, value);
        writer.totals.nextNode = nextNode;
      });
    });
  } catch (error) {
    copy.close();
    throw error;
  }
  await verifyCopy(publish(copy), digest, moved).catch((error: unknown) => {
    if (!(error instanceof StoreDamageError)) throw error;
    throw new QuorateError(
      'DISK_FAILED',
      `the new store is damaged: ${error.message}; check its disk`,
    );
  });
}

async function verifyCopy(path: string, digest: string, moved: Moved): Promise<void> {
  await checkAllPages(path, () => {});
  using file = openToRead(path);
  const found = await readRecords(file, RecordCursor, moved, () => {});
  if (found !== digest) throw file.damage('it has other records than the old store');
}

/** Verifies all records of a file, and passes them to `take`, a slice at a time.
 * @returns a digest of all keys and values */
async function readRecords(
  file: LmdbFile,
  Cursor: typeof RecordCursor,
  moved: Moved,
  take: (records: readonly (readonly [string, Uint8Array])[], nextNode: number) => void,
): Promise<string> {
  using closing = new DisposableStack();
  const cursor = new Cursor(file.readUntil(closing));
  const totals = readTotals(cursor, file.lastTransaction);
  const hash = createHash('sha256').update(`${totals.nextNode}`);
  const tally = { count: 0, sum: 0 };
  for (let after: string | null = totalsKey; after !== null; await nextTurn()) {
    const records: [string, Uint8Array][] = [];
    const { bytes, last } = walkRecords(cursor, after, sliceBytes, (value) => {
      const { key, checksum } = cursor;
      addTo(tally, 1, checksum);
      hash.update(` ${key.length} ${value.length} ${key}`, 'latin1').update(value);
      records.push([key, value]);
    });
    take(records, totals.nextNode);
    moved(bytes);
    after = last;
  }
  if (!isSameTally(tally, totals)) throw file.damage('records are out of date');
  return hash.digest('hex');
}

async function checkAllPages(path: string, moved: Moved): Promise<void> {
  let pages = 0;
  for (const _ of checkPages(path)) {
    if ((++pages * pageBytes) % sliceBytes !== 0) continue;
    moved(sliceBytes);
    await nextTurn();
  }
}

function hasLongValues(file: LmdbFile): boolean {
  using closing = new DisposableStack();
  return file.readUntil(closing).seek(longValuePrefix) !== totalsKey;
}

function noRoom(path: string, usedBytes: number): Error {
  const needed = Math.ceil(usedBytes / mebibyte) + 1;
  return toThrow({ code: 'ENOSPC', message: `a copy of ${path} needs about ${needed} MiB` });
}
