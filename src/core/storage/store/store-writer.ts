/**
 * Everything that changes a store's files: writes, and the copy that gives free space back. These
 * calls block, so they run in a separate thread (writer-thread.ts).
 *
 * LMDB reuses free pages, but never shrinks its file. So the records are copied to a new file, a
 * slice at a time, between writes. Invariant: the copy has exactly the current records up to
 * `last`, because each write is also applied to the part that is already copied.
 */

import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { pageBytes } from '../../base/encoding/packed-pages.ts';
import { PackedRows } from '../../base/encoding/packed-rows.ts';
import type { RowChange, RowChanges } from '../../base/store.ts';
import { isOutOfSpace } from '../disk/disk.ts';
import { resizeTail, tailBytesOf } from './file-tail.ts';
import type { LmdbFile } from './lmdb-file.ts';
import { checkBeforeOpening } from './lmdb-pages.ts';
import { RecordCursor, totalsKey } from './record-cursor.ts';
import { addTo, isSameTally, readTotals, type Tally, walkRecords } from './record-totals.ts';
import { changeRecords, type RecordWriter } from './record-writer.ts';
import { putRow, removeRow } from './row-trie.ts';
import { storeError, toThrow } from './store-error.ts';
import {
  createNewFile,
  currentFile,
  fileBytesMax,
  openToWrite,
  publish,
  removeFile,
  removeLeftovers,
  removeLink,
  syncDirectory,
} from './store-files.ts';

/** How much is copied in one step when the file is shrunk, bytes. A write waits for at most one
 * such slice, which takes some tens of milliseconds. */
const copySliceBytes = 2 * 1024 * 1024;

/** How many zeros are added to the file's tail in one step, bytes. They are not synced, so a step
 * takes about as long as a slice of a copy. */
const tailSliceBytes = 8 * 1024 * 1024;

/**
 * How often a write is attempted after EIO. LMDB reports a write that filled the disk as EIO. If
 * space is free again right afterwards, only another attempt distinguishes that case from a broken
 * disk. A retry is safe even after a failed sync: nothing refers to the pages of the failed
 * attempt, and the next attempt writes all of its pages anew.
 */
const attemptsMax = 3;

/** The names of an open file, by which another thread opens it too. */
export type SharedFile = Pick<LmdbFile, 'path' | 'link'>;

/** The writer of the store in one directory. Errors are thrown, with a `code` such as ENOSPC. */
export class StoreWriter {
  readonly #directory: string;
  readonly #fileBytesMax = fileBytesMax();
  #file: LmdbFile;
  #copy: { readonly file: LmdbFile; last: string } | null = null;
  /** The room that was last asked for, bytes. A copy gets as much before it replaces the file. */
  #roomBytes = 0;
  /** Old files that a shrink has replaced, by path. They stay open while views still read them. */
  readonly #replaced = new Map<string, LmdbFile>();

  /** Opens the store, and creates it if it is missing. */
  constructor(directory: string) {
    this.#directory = directory;
    fs.mkdirSync(directory, { recursive: true, mode: 0o700 });
    // After a crash, the name of the current file may not be on disk yet.
    syncDirectory(dirname(directory));
    syncDirectory(directory);
    removeLeftovers(directory);
    const path = currentFile(directory) ?? publish(createNewFile(directory, this.#fileBytesMax));
    checkBeforeOpening(path);
    this.#file = openToWrite(path, this.#fileBytesMax);
    // After a crash, the last write may not be on disk yet either. Readers will see that write, so
    // it must be synced first.
    this.#file.sync();
  }

  /** The file that holds the rows. */
  file(): SharedFile {
    return { path: this.#file.path, link: this.#file.link };
  }

  /** Applies the packed rows in one durable transaction.
   * @returns how the count and the checksum sum of the records up to the key `tallyTo` have
   * changed. A running scrub needs that difference. */
  write(chunks: readonly ArrayBuffer[], tallyTo: string): Tally {
    this.#checkAddressSpace(chunks);
    const { lastTransaction } = this.#file;
    const { size } = fs.statSync(this.#file.path);
    for (let attempt = 1; ; attempt++) {
      try {
        return this.#write(chunks, tallyTo);
      } catch (error) {
        // If the transaction was committed despite the error, it must not be repeated. The repeat
        // would change nothing, and so return a wrong tally.
        if (this.#file.lastTransaction !== lastTransaction) throw error;
        const reason = this.#afterFailedWrite(error, size);
        const mayHaveBeenFull = storeError(reason).code === 'EIO' && attempt < attemptsMax;
        if (this.#copy !== null && isOutOfSpace(storeError(reason))) this.#abandonCopy();
        else if (!mayHaveBeenFull) throw reason;
      }
    }
  }

  #write(chunks: readonly ArrayBuffer[], tallyTo: string): Tally {
    const tally = { count: 0, sum: 0 };
    const copied: RowChange[] = [];
    const copiedTo = this.#copy?.last ?? '';
    changeRecords(this.#file, 'sync', (records) => {
      records.onChange = (key, value, count, sum) => {
        if (key <= tallyTo) addTo(tally, count, sum);
        if (key <= copiedTo) copied.push([key, value]);
      };
      for (const [key, value] of new PackedRows(chunks.map((buffer) => new Uint8Array(buffer)))) {
        if (value === null) removeRow(records, key);
        else putRow(records, key, value);
      }
    });
    if (copied.length > 0) this.#updateCopy(copied);
    return tally;
  }

  #updateCopy(changes: RowChanges): void {
    if (this.#copy === null) return;
    try {
      changeRecords(this.#copy.file, 'no-sync', (records) => {
        for (const [key, value] of changes) {
          if (value === null) records.remove(key);
          else records.put(key, value);
        }
      });
    } catch {
      // The write is safe in the store's current file, so only the copy is given up. A later shrink
      // starts again.
      this.#abandonCopy();
    }
  }

  /** Throws ENOMEM if a write could make the file outgrow the process's address space. In the worst
   * case a write replaces every page, and adds pages that are only a quarter full. */
  #checkAddressSpace(chunks: readonly ArrayBuffer[]): void {
    const { fileBytes, usedBytes } = this.#file.sizes();
    const writeBytes = chunks.reduce((sum, chunk) => sum + chunk.byteLength, 256 * pageBytes);
    if (fileBytes + usedBytes + 4 * writeBytes <= this.#fileBytesMax) return;
    const { path } = this.#file;
    const message = `${path}: too large for the address space; raise its limit (ulimit -v)`;
    throw toThrow({ code: 'ENOMEM', message });
  }

  /** Gives back the space that a failed write took, and returns why the write failed. An EIO counts
   * as a full disk if the file cannot grow.
   * @param size the length of the file before the write */
  #afterFailedWrite(error: unknown, size: number): unknown {
    if (storeError(error).code !== 'EIO' && !isOutOfSpace(storeError(error))) return error;
    try {
      fs.appendFileSync(this.#file.path, new Uint8Array(256 * pageBytes));
      return error;
    } catch (probe) {
      const { code } = storeError(probe);
      const full = { code, message: `${this.#file.path}: the disk is full` };
      return isOutOfSpace(full) ? toThrow(full) : error;
    } finally {
      fs.truncateSync(this.#file.path, size);
    }
  }

  /** The length of the file's tail (file-tail.ts), bytes. */
  tailBytes(): number {
    return tailBytesOf(this.#file);
  }

  /** Takes one step towards this much room for writes. The room has priority over a copy.
   * @returns whether the file has that room now */
  resizeRoom(bytes: number): boolean {
    this.#roomBytes = bytes;
    try {
      return resizeTail(this.#file, bytes, tailSliceBytes);
    } catch (error) {
      if (this.#copy === null || !isOutOfSpace(storeError(error))) throw error;
      this.#abandonCopy();
      return false;
    }
  }

  /** Copies the next slice of records into the new, smaller file. An error abandons the copy.
   * @returns whether the copy is complete */
  copySlice(): boolean {
    const snapshot = this.#file.beginRead();
    const cursor = new RecordCursor(snapshot.cursor());
    try {
      this.#copy ??= { file: createNewFile(this.#directory, this.#fileBytesMax), last: totalsKey };
      const copy = this.#copy;
      let isComplete = false;
      changeRecords(copy.file, 'sync', (records) => {
        const put = (value: Uint8Array): void => records.put(cursor.key, value);
        const { last } = walkRecords(cursor, copy.last, copySliceBytes, put);
        isComplete = last === null;
        if (last === null) this.#completeCopy(cursor, records);
        else copy.last = last;
      });
      if (isComplete) resizeTail(copy.file, this.#roomBytes, Number.POSITIVE_INFINITY);
      return isComplete;
    } catch (error) {
      this.#abandonCopy();
      throw error;
    } finally {
      cursor.raw.close();
      snapshot.end();
    }
  }

  #completeCopy(cursor: RecordCursor, copy: RecordWriter): void {
    const totals = readTotals(cursor, this.#file.lastTransaction);
    if (!isSameTally(totals, copy.totals)) throw this.#file.damage('records are out of date');
    copy.totals.nextNode = totals.nextNode;
  }

  /** Replaces the file by its complete copy. After an error it is unknown which of the two files a
   * restart would use, so nothing more may be written. @returns the new file */
  switchToCopy(): SharedFile {
    const copy = this.#copy;
    if (copy === null) return this.file();
    this.#copy = null;
    const file = openToWrite(publish(copy.file), this.#fileBytesMax);
    this.#replaced.set(this.#file.path, this.#file);
    this.#file = file;
    return this.file();
  }

  /** Closes and deletes a file that a shrink has replaced. Freeing a large file may take long, so
   * this thread, not the main thread, must be the last to close it. */
  removeReplaced(path: string): void {
    this.#replaced.get(path)?.close();
    this.#replaced.delete(path);
    removeFile(path);
  }

  #abandonCopy(): void {
    if (this.#copy === null) return;
    this.#copy.file.close();
    removeFile(this.#copy.file.path);
    this.#copy = null;
  }

  close(): void {
    this.#abandonCopy();
    for (const path of this.#replaced.keys()) this.removeReplaced(path);
    this.#file.close();
    removeLink(this.#file.link);
  }
}
