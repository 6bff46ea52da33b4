/**
 * The store of a server, in LMDB (docs/design/storage.md). The main thread reads the mapped file,
 * and a thread of its own writes it. Only one of these runs at a time: a write, a slice of the copy
 * that shrinks the file, or a slice of a scrub.
 *
 * Invariant: readers see a write exactly from the moment at which it is on disk.
 */

import { statfs } from 'node:fs/promises';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { assert } from '../../base/assert.ts';
import type {
  RowChanges,
  Scan,
  Store,
  StoreError,
  StoreRoom,
  StoreView,
} from '../../base/store.ts';
import type { StoreImage, StoreInFile } from '../../base/store-image.ts';
import { isOutOfSpace } from '../disk/disk.ts';
import { spaceOf } from '../disk/node-disk.ts';
import { addonPath } from './addon-path.ts';
import { FileImage, storeFormat } from './file-image.ts';
import { tailBytesOf } from './file-tail.ts';
import { LmdbFile, loadAddon } from './lmdb-file.ts';
import { addTo } from './record-totals.ts';
import { fitsOnDisk, ShrinkPolicy, type StoreSizes } from './shrink-policy.ts';
import { Snapshot } from './snapshot.ts';
import { StartCount } from './start-count.ts';
import { storeError, toThrow } from './store-error.ts';
import { currentFile, openToRead, removeLink, storeCapacityBytes } from './store-files.ts';
import type { SharedFile } from './store-writer.ts';
import {
  noProgress,
  type Progress,
  type VerifyOptions,
  verifyStore,
  withVerifier,
} from './verifier.ts';
import { encodeChunks } from './write-chunks.ts';
import { WriterThread } from './writer-thread.ts';

const closed: StoreError = { code: 'ABORT_ERR', message: 'the store is closed; try again' };

/** How to open a store. */
export interface StoreOptions {
  /** Changes nothing in the directory. The store must exist, and no process may write it. */
  readonly readOnly?: boolean;
  /** If set, a store whose server keeps crashing is verified before it is opened. The function is
   * called before that verification. */
  readonly onVerify?: () => void;
  /** Called during the verification at opening, with the number of bytes verified since the last
   * call. */
  readonly onProgress?: (bytes: number) => void;
  /** Called after the store has shrunk its file, with the sizes before and after. */
  readonly onShrink?: (before: StoreSizes, after: StoreSizes) => void;
}

interface OpenedOptions extends StoreOptions {
  readonly starts: StartCount | null;
}

/**
 * Opens the store in a directory, and creates both if they are missing. The caller must make sure
 * that no other process has it open. Rejects with `StoreDamageError`, or with an error that has a
 * `code`, such as ENOSPC, or ENOENT for a missing store that is only to be read.
 */
export async function openStore(directory: string, options: StoreOptions = {}): Promise<LmdbStore> {
  const addon = addonPath();
  loadAddon(addon);
  const starts = options.onVerify === undefined ? null : new StartCount(directory);
  if (starts?.keepsCrashing) {
    options.onVerify?.();
    const error = await verifyStore(directory, options);
    if (error?.code === 'DAMAGED') throw toThrow(error);
    if (error === null) starts.clear();
  }
  starts?.add();
  const writer = options.readOnly ? null : new WriterThread(addon, directory);
  let file: LmdbFile | undefined;
  try {
    file = writer === null ? openCurrent(directory) : openShared(await writer.call('file'));
    return new LmdbStore(directory, file, writer, { ...options, starts });
  } catch (error) {
    file?.close();
    await writer?.stop();
    starts?.clear();
    throw error;
  }
}

function openCurrent(directory: string): LmdbFile {
  const path = currentFile(directory);
  if (path === null) throw toThrow({ code: 'ENOENT', message: `${directory}: has no store` });
  return openToRead(path);
}

/** Opens a file that the writer's thread has open, and shares its map. */
function openShared({ path, link }: SharedFile): LmdbFile {
  try {
    return new LmdbFile(path, { mode: 'write', mapBytes: 1, link });
  } finally {
    removeLink(link);
  }
}

/** An open store. It shrinks its file by itself when much of the file is free. */
export class LmdbStore implements Store, StoreRoom, StoreInFile {
  readonly format = storeFormat;
  /** Rows may take twice their size in pages. */
  readonly fileBytesMax = 2 * storeCapacityBytes();
  readonly #directory: string;
  readonly #writer: WriterThread | null;
  readonly #options: OpenedOptions;
  readonly #policy = new ShrinkPolicy();
  readonly #timer: NodeJS.Timeout | undefined;
  readonly #closing = new AbortController();
  /** The open read transactions: the current transaction, and older transactions that views still
   * use. */
  readonly #snapshots = new Set<Snapshot>();
  #current: Snapshot;
  #sizes: StoreSizes;
  /** The length of the zeros after the file's pages (file-tail.ts), bytes. */
  #tailBytes: number;
  /** The room that was last asked for, bytes. */
  #roomBytes = 0;
  /** Resolves when all tasks that were passed to `#exclusively` so far have ended. */
  #lastTask: Promise<unknown> = Promise.resolve();
  #writing: Promise<unknown> | null = null;
  #shrinking: Promise<StoreError | null> | null = null;
  #scrubbing: Promise<unknown> | null = null;
  #scrubbed: Progress | null = null;
  /** The error after which nothing more may be written, such as damage; null while the store is
   * healthy. */
  #failure: StoreError | null = null;
  #closed: Promise<void> | null = null;

  constructor(
    directory: string,
    file: LmdbFile,
    writer: WriterThread | null,
    options: OpenedOptions,
  ) {
    this.#directory = directory;
    this.#writer = writer;
    this.#options = options;
    this.#current = this.#snapshotOf(file);
    this.#sizes = file.sizes();
    this.#tailBytes = tailBytesOf(file);
    if (writer !== null) this.#timer = setInterval(() => void this.#shrinkIfDue(), 1000).unref();
  }

  /** The size of the store's file and of its used pages, after the last write. */
  get sizes(): StoreSizes {
    return this.#sizes;
  }

  get spareBytes(): number {
    // After a shrink, the old file takes disk space until its last view has ended.
    const files = new Set([...this.#snapshots].map(({ file }) => file));
    files.delete(this.#current.file);
    let bytes = this.#sizes.fileBytes - this.#sizes.usedBytes;
    for (const file of files) bytes += file.sizes().fileBytes;
    return bytes;
  }

  get room(): StoreRoom {
    return this;
  }

  get usedBytes(): number {
    return this.#sizes.usedBytes;
  }

  get freeBytes(): number {
    return this.#sizes.fileBytes - this.#sizes.usedBytes + this.#tailBytes;
  }

  resize(bytes: number, done: (error: StoreError | null) => void): void {
    this.#roomBytes = bytes;
    const step = async (writer: WriterThread): Promise<boolean> => {
      this.#closing.signal.throwIfAborted();
      try {
        return await writer.call('resizeRoom', bytes);
      } finally {
        this.#tailBytes = await writer.call('tailBytes');
      }
    };
    const resize = async (): Promise<void> => {
      while (!(await this.#withWriter(step)));
    };
    resize().then(
      () => process.nextTick(done, null),
      (error) => process.nextTick(done, storeError(error)),
    );
  }

  get(key: string): Uint8Array | null {
    return this.#current.get(key);
  }

  scan(...scan: Scan): void {
    this.#current.scan(...scan);
  }

  view(): StoreView {
    return this.#current.view();
  }

  image(): StoreImage | null {
    const { file, lastTransaction } = this.#current;
    try {
      return new FileImage(file.path, lastTransaction, this.view());
    } catch (error) {
      // Too many files may be open, for example. The rows can still be read.
      if (storeError(error).code === 'DAMAGED') throw error;
      return null;
    }
  }

  /** Writes the changes atomically. Until `done`, the write needs memory for a copy of the changes,
   * and 4 KiB for each page that it changes. Scattered rows change one page each. */
  write(changes: RowChanges, done: (error: StoreError | null) => void): void {
    assert(this.#writing === null && this.#closed === null, 'an open store writes one batch');
    const finish = (error: StoreError | null): void => {
      this.#writing = null;
      // `done` is called outside the promise. Otherwise an exception in `done` would become a
      // rejected promise instead of an ordinary exception.
      process.nextTick(done, error);
    };
    this.#writing = this.#writeMakingSpace(changes).then(
      () => finish(null),
      (error) => finish(storeError(error)),
    );
  }

  /** Writes the changes. On a full disk, commits two empty transactions and tries again: LMDB
   * reuses the pages that a transaction has freed only two transactions later. */
  async #writeMakingSpace(changes: RowChanges): Promise<void> {
    try {
      await this.#write(changes);
    } catch (error) {
      if (!isOutOfSpace(storeError(error))) throw error;
      for (const rows of [[], [], changes]) await this.#write(rows);
    }
  }

  async #write(changes: RowChanges): Promise<void> {
    const chunks: ArrayBuffer[] = [];
    let [rows, bytes] = [0, 0];
    for (const chunk of encodeChunks(changes)) {
      chunks.push(chunk.buffer);
      rows += chunk.rows;
      bytes += chunk.buffer.byteLength;
      if (!chunk.isLast) await nextTurn();
    }
    await this.#withWriter(async (writer) => {
      const scrubbed = this.#scrubbed;
      const change = await writer.call('write', chunks, scrubbed?.last ?? '');
      if (scrubbed !== null) addTo(scrubbed.tally, change.count, change.sum);
      this.#policy.noteWrite(rows, bytes);
      const { fileBytes } = this.#sizes;
      this.#advance(this.#current.file);
      this.#tailBytes = Math.max(0, this.#tailBytes - (this.#sizes.fileBytes - fileBytes));
    });
  }

  /**
   * Verifies all rows in a child process, while the store is in use. One at a time.
   * @returns null if the rows are intact. Otherwise the code is DAMAGED, or says why the scrub
   * ended.
   */
  scrub(options: VerifyOptions = {}): Promise<StoreError | null> {
    assert(this.#scrubbing === null, 'a store runs one scrub at a time');
    if (this.#closed !== null) return Promise.resolve(closed);
    const signal = AbortSignal.any([this.#closing.signal, options.signal ?? this.#closing.signal]);
    const progress = noProgress();
    this.#scrubbed = progress;
    const scrubbing = withVerifier({ ...options, signal }, (verifier) =>
      verifier.verifyRecords(progress, (slice) =>
        this.#exclusively(() => slice(this.#current.file.path)),
      ),
    ).finally(() => {
      this.#scrubbed = null;
      this.#scrubbing = null;
    });
    void scrubbing.then((error) => error === null && this.#options.starts?.clear());
    this.#scrubbing = scrubbing;
    return scrubbing;
  }

  /**
   * Gives the free pages back to the file system now, while the store is in use.
   * @returns null, or why it failed: ENOSPC if the disk has no room for a copy of the rows
   */
  shrink(): Promise<StoreError | null> {
    const begun = performance.now();
    this.#shrinking ??= this.#shrink()
      .then(() => null, storeError)
      .finally(() => {
        this.#shrinking = null;
        this.#policy.noteCopy((performance.now() - begun) / 1000);
      });
    return this.#shrinking;
  }

  async #shrinkIfDue(): Promise<void> {
    const diskBytes = await this.#diskBytes().catch(() => 0);
    // An error of `shrink` is ignored: the policy tries again later, and the next write reports any
    // damage.
    if (this.#shrinking === null && this.#policy.isDue(this.#sizes, diskBytes)) await this.shrink();
  }

  /** The disk space that a copy of the rows may take, bytes. The copy needs its own room too. */
  async #diskBytes(): Promise<number> {
    return spaceOf(await statfs(this.#directory)).freeBytes - this.#roomBytes;
  }

  async #shrink(): Promise<void> {
    const before = this.#sizes;
    if (!fitsOnDisk(before, await this.#diskBytes())) {
      const message = `${this.#directory}: no room for a copy of ${before.usedBytes} bytes`;
      throw toThrow({ code: 'ENOSPC', message: `${message}; delete data, or enlarge the disk` });
    }
    const copySlice = async (writer: WriterThread): Promise<boolean> => {
      this.#closing.signal.throwIfAborted();
      if (!(await writer.call('copySlice'))) return false;
      try {
        const shared = await writer.call('switchToCopy');
        this.#tailBytes = await writer.call('tailBytes');
        this.#advance(openShared(shared));
      } catch (error) {
        this.#failure = { code: 'EIO', message: storeError(error).message };
        throw error;
      }
      return true;
    };
    for (let isComplete = false; !isComplete;) isComplete = await this.#withWriter(copySlice);
    if (this.#sizes.fileBytes < before.fileBytes) this.#options.onShrink?.(before, this.#sizes);
    // Removing the old file is a separate queued task. Wait for it, so that the space is free when
    // the shrink ends.
    await this.#lastTask;
  }

  close(done: () => void): void {
    this.#closed ??= this.#close();
    void this.#closed.then(() => process.nextTick(done));
  }

  async #close(): Promise<void> {
    clearInterval(this.#timer);
    this.#closing.abort(toThrow(closed));
    await Promise.all([this.#writing, this.#shrinking, this.#scrubbing]);
    for (const snapshot of this.#snapshots) snapshot.end();
    // All writes are on disk, so a failure to close loses nothing.
    await this.#exclusively(async () => this.#writer?.call('close')).catch(() => undefined);
    await this.#writer?.stop();
    this.#options.starts?.clear();
  }

  /** Runs `work` after all earlier tasks have ended, so that writes, slices of a copy and slices of
   * a scrub never overlap. */
  #exclusively<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#lastTask.then(work);
    this.#lastTask = result.catch(() => undefined);
    return result;
  }

  #withWriter<T>(work: (writer: WriterThread) => Promise<T>): Promise<T> {
    return this.#exclusively(async () => {
      if (this.#failure !== null) throw toThrow(this.#failure);
      if (this.#writer === null)
        throw toThrow({ code: 'EROFS', message: 'the store is read-only' });
      try {
        return await work(this.#writer);
      } catch (error) {
        if (storeError(error).code === 'DAMAGED') this.#failure = storeError(error);
        throw error;
      }
    });
  }

  /** Lets readers see the newest rows of a file. */
  #advance(file: LmdbFile): void {
    const previous = this.#current;
    this.#current = this.#snapshotOf(file);
    this.#sizes = file.sizes();
    previous.release();
  }

  #snapshotOf(file: LmdbFile): Snapshot {
    const snapshot = new Snapshot(file, () => {
      this.#snapshots.delete(snapshot);
      for (const other of this.#snapshots) if (other.file === file) return;
      file.close();
      if (file === this.#current.file) return;
      const remove = async () => this.#writer?.call('removeReplaced', file.path);
      // If the removal fails, the next start removes the file.
      this.#exclusively(remove).catch(() => undefined);
    });
    this.#snapshots.add(snapshot);
    return snapshot;
  }
}
