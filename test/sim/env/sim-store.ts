/**
 * The store of a simulated server. Its name is a file of the simulated disk, so it is lost with
 * that disk. A write takes time, needs free space and may fail. If the process ends meanwhile, the
 * batch is written or not, but never in part.
 *
 * Damage behaves as in LMDB with our checks (docs/adr/0015): a wrong or lost row is never returned
 * or skipped. Whoever meets it gets an error: a read, a batch, or the scrub.
 */

import { assert } from '../../../src/core/base/assert.ts';
import type { Rng } from '../../../src/core/base/rng.ts';
import {
  type RowChanges,
  type RowReader,
  type RowSpan,
  type Store,
  StoreDamageError,
  type StoreError,
  type StoreRoom,
  type StoreView,
  type TakeRow,
} from '../../../src/core/base/store.ts';
import type { Index } from '../../../src/core/raft/types.ts';
import { checkpointHeader } from '../../../src/core/replica/checkpoints/checkpoint.ts';
import type { StoreDirectory } from '../../../src/core/replica/checkpoints/open-state.ts';
import type { VerifyOptions } from '../../../src/core/storage/store/verifier.ts';
import type { Mark } from '../marks.ts';
import { Content, type DiskContents } from './disk-contents.ts';
import { MemoryStore } from './memory-store.ts';
import type { SimDisk } from './sim-disk.ts';

/** The name of the store on the simulated disk. */
export const storePath = '/data/store';

/** Most rows on one page. */
const pageRowsMax = 8;

/** Each batch replaces at least one page of this length. */
const pageBytes = 4096;

/** What the removal of a row writes. Its key is not written, but its page may be. */
const removalBytes = 16;

/** Longest time of a scrub, milliseconds. Reads often come first. */
const scrubMillisMax = 15_000;

const allRows: RowSpan = { from: '', end: null };
const noSpace: StoreError = { code: 'ENOSPC', message: 'store: ENOSPC' };
const damagedPage: StoreError = { code: 'DAMAGED', message: 'store: a page is damaged' };
const damagedHeader: StoreError = { code: 'DAMAGED', message: 'store: its header is damaged' };

/** Receives the events of a store. */
export interface StoreWatcher {
  reached(mark: Mark): void;
  /** The store has a new checkpoint on disk. */
  checkpointed(index: Index): void;
  /** Whether a checker reads now, and not the server. Damage is hidden from it. */
  isChecking(): boolean;
}

/** The file of a store. Its size is that of its rows, and of the room that they may grow into. */
export class StoreFile extends Content {
  rows = new MemoryStore();
  /** The keys of a page that cannot be read; null: all can. */
  damagedKeys: RowSpan | null = null;
  isHeaderDamaged = false;
  /** The rows before the last batch. */
  #previous = new MemoryStore();
  rowBytes = 0;
  /** The most that the rows have ever taken. The file never gets shorter than that. */
  pagesBytes = 0;

  /** The store on a disk; null: it has none. */
  static on(contents: DiskContents): StoreFile | null {
    return (contents.get(storePath) as StoreFile | undefined) ?? null;
  }

  /** The last entry of its checkpoint; 0: it has none. */
  get checkpointIndex(): Index {
    return checkpointHeader(this.rows)?.base.index ?? 0;
  }

  /** Makes some neighbouring rows unreadable, and the gap behind them. */
  damagePage(rng: Rng): void {
    const keys: string[] = [];
    this.rows.scan(allRows, 'ascending', (key) => keys.push(key) > 0);
    const first = rng.below(keys.length + 1);
    const end = keys[first + rng.between(1, pageRowsMax)] ?? null;
    this.damagedKeys = { from: keys[first - 1] ?? '', end };
  }

  /** Undoes the last batch. LMDB does so if a bit makes its older header look like the newer. */
  rollBack(): void {
    this.rows = this.#previous;
  }

  /** Writes a batch. @returns by how many bytes the file has grown */
  commit(changes: RowChanges): number {
    this.#previous = this.rows.clone();
    for (const [key, value] of changes) {
      this.rowBytes += bytesOf(key, value) - bytesOf(key, this.rows.get(key));
    }
    this.rows.write(changes, () => {});
    this.pagesBytes = Math.max(this.pagesBytes, this.rowBytes);
    const growth = Math.max(0, this.rowBytes - this.size);
    this.size += growth;
    return growth;
  }
}

/** The directory of the store on a simulated disk. */
export function simStoreDirectory(disk: SimDisk, watcher: StoreWatcher): StoreDirectory {
  const create = (): void => {
    if (StoreFile.on(disk.contents) === null) disk.contents.set(storePath, new StoreFile());
  };
  return {
    open: (done) => {
      disk.change(create, 0, () => {
        const file = StoreFile.on(disk.contents) as StoreFile;
        disk.syncDirectory('/data', () => {
          if (file.isHeaderDamaged) done(damagedHeader, null);
          else done(null, new SimStore(disk, file, watcher));
        });
      });
    },
    remove: (done) => disk.remove(storePath, () => done(null)),
  };
}

/** An open store. */
export class SimStore implements Store, StoreRoom {
  readonly #disk: SimDisk;
  readonly #file: StoreFile;
  readonly #watcher: StoreWatcher;
  /** It grows by each batch under a view, but takes no space of the simulated disk. */
  spareBytes = 0;
  #isWriting = false;
  /** Set by `close`. */
  #closed: (() => void) | null = null;

  constructor(disk: SimDisk, file: StoreFile, watcher: StoreWatcher) {
    this.#disk = disk;
    this.#file = file;
    this.#watcher = watcher;
  }

  get room(): StoreRoom {
    return this;
  }

  get usedBytes(): number {
    return this.#file.rowBytes;
  }

  get freeBytes(): number {
    return this.#file.size - this.#file.rowBytes;
  }

  resize(bytes: number, done: (error: StoreError | null) => void): void {
    const [{ habits }, file] = [this.#disk, this.#file];
    const wanted = Math.max(file.pagesBytes, file.rowBytes + bytes);
    const growth = Math.min(wanted - file.size, habits.spaceBytes);
    habits.spaceBytes -= growth;
    file.size += growth;
    done(file.size < wanted ? noSpace : null);
  }

  get(key: string): Uint8Array | null {
    return this.#get(this.#file.rows, key);
  }

  scan(span: RowSpan, direction: 'ascending' | 'descending', take: TakeRow): void {
    this.#scan(this.#file.rows, span, direction, take);
  }

  view(): StoreView {
    const view = this.#file.rows.view();
    return {
      get: (key) => this.#get(view, key),
      scan: (span, direction, take) => this.#scan(view, span, direction, take),
      release: view.release,
    };
  }

  write(changes: RowChanges, done: (error: StoreError | null) => void): void {
    assert(!this.#isWriting && this.#closed === null, 'an open store writes one batch');
    this.#isWriting = true;
    let error: StoreError | null = null;
    const apply = (): void => {
      error = this.#commit(changes);
    };
    const finish = (): void => {
      this.#isWriting = false;
      if (this.#closed !== null) this.#disk.readLater(this.#closed);
      done(error);
    };
    // Readers see the batch for a while before its writer knows.
    this.#disk.change(apply, 0, () => this.#disk.change(() => {}, 0, finish, true), true);
  }

  /** As `LmdbStore.scrub`. */
  scrub({ signal }: VerifyOptions = {}): Promise<StoreError | null> {
    return new Promise((resolve) => {
      const end = (): void => {
        if (signal?.aborted === true || this.#file.damagedKeys === null) return resolve(null);
        this.#watcher.reached('store damage found by scrubbing');
        resolve(damagedPage);
      };
      this.#disk.readLater(end, this.#disk.below(scrubMillisMax));
    });
  }

  close(done: () => void): void {
    this.#closed = done;
    if (!this.#isWriting) this.#disk.readLater(done);
  }

  #commit(changes: RowChanges): StoreError | null {
    const [disk, file, watcher] = [this.#disk, this.#file, this.#watcher];
    let [last, bytes, isDamaged] = ['', 0, false];
    for (const [key, value] of changes) {
      assert(key > last, 'a batch has its keys in order, each once');
      last = key;
      bytes += value === null ? removalBytes : key.length + value.length;
      isDamaged ||= contains(file.damagedKeys, key);
    }
    if (isDamaged) {
      watcher.reached('store damage found by a batch');
      return damagedPage;
    }
    // It writes copies of pages, so even a batch that adds nothing needs room.
    if (bytes > disk.habits.spaceBytes + (disk.habits.isCopying ? 0 : this.freeBytes)) {
      watcher.reached('batch of the store met a full disk');
      return noSpace;
    }
    if (disk.takeFault('write')) {
      watcher.reached('batch of the store failed');
      return { code: 'EIO', message: 'store: EIO' };
    }
    disk.habits.spaceBytes -= file.commit(changes);
    if (file.rows.openViews > 0) this.spareBytes += pageBytes + bytes;
    watcher.checkpointed(file.checkpointIndex);
    return null;
  }

  #get(rows: RowReader, key: string): Uint8Array | null {
    if (contains(this.#damagedKeys, key)) this.#fail();
    return rows.get(key);
  }

  /** Passes the rows up to the damaged page, and fails there if more are wanted. */
  #scan(rows: RowReader, span: RowSpan, direction: 'ascending' | 'descending', take: TakeRow) {
    const page = this.#damagedKeys;
    if (page === null || !overlap(page, span)) return rows.scan(span, direction, take);
    let isWanted = true;
    rows.scan(span, direction, (key, value) => {
      const isReached = direction === 'ascending' ? key >= page.from : isBefore(key, page.end);
      if (!isReached) isWanted = take(key, value);
      return isWanted && !isReached;
    });
    if (isWanted) this.#fail();
  }

  get #damagedKeys(): RowSpan | null {
    const { damagedKeys } = this.#file;
    return damagedKeys === null || this.#watcher.isChecking() ? null : damagedKeys;
  }

  #fail(): never {
    this.#watcher.reached('store damage found by a read');
    throw new StoreDamageError(damagedPage.message);
  }
}

function bytesOf(key: string, value: Uint8Array | null): number {
  return value === null ? 0 : key.length + value.length;
}

function isBefore(key: string, end: string | null): boolean {
  return end === null || key < end;
}

function contains(span: RowSpan | null, key: string): boolean {
  return span !== null && key >= span.from && isBefore(key, span.end);
}

function overlap(a: RowSpan, b: RowSpan): boolean {
  return isBefore(a.from, b.end) && isBefore(b.from, a.end);
}
