/**
 * A wrapper around the store of a member or a tool. The wrapper reports damage where it is found,
 * so the repair does not depend on who catches the exception: the applier, a front end or a watch.
 * The wrapper also knows all open views (read snapshots), and can end them.
 *
 * Invariant: after damage, and after `close`, no row is read any more.
 */

import type { Clock } from '../../base/clock.ts';
import { type Log, silentLog } from '../../base/log.ts';
import {
  type RowChanges,
  type Scan,
  type Store,
  StoreClosedError,
  StoreDamageError,
  type StoreError,
  type StoreRoom,
  type StoreView,
  ViewEndedError,
} from '../../base/store.ts';
import type { StoreImage, StoreInFile } from '../../base/store-image.ts';
import { type Disk, type DiskError, type DiskFile, isOutOfSpace } from '../../storage/disk/disk.ts';
import type { LogStore } from '../../storage/log/log-store.ts';

/** Makes room for a write that has found no space, and repeats the write in `store`. Passes
 * `failure` to `done` if it cannot. */
export type Rewrite = (
  store: Store,
  changes: RowChanges,
  failure: StoreError,
  done: (error: StoreError | null) => void,
) => void;

/** A store that reports its damage. */
export class GuardedStore implements Store {
  /** Called once, when damage is first found, which may be in the middle of applying an entry. */
  onDamage: (reason: string) => void = () => {};
  /** Handles writes that find no space; undefined: they fail. */
  rewrite: Rewrite | undefined;
  readonly #store: Store | (Store & StoreInFile);
  /** The open views (read snapshots) and images of the store, each with the value of `spareBytes`
   * when it was opened. */
  readonly #views = new Map<StoreView | StoreImage, number>();
  #damage: StoreDamageError | null = null;
  #isClosed = false;

  constructor(store: Store) {
    this.#store = store;
  }

  /** The wrapped store, for maintenance of its files, such as scrubbing. Do not read rows from it:
   * damage would go unreported. */
  get engine(): Store {
    return this.#store;
  }

  /** Which files of other stores this one can use; null: it is not in a file. */
  get file(): Omit<StoreInFile, 'image'> | null {
    return 'image' in this.#store ? this.#store : null;
  }

  get isDamaged(): boolean {
    return this.#damage !== null;
  }

  get spareBytes(): number {
    return this.#store.spareBytes;
  }

  get room(): StoreRoom {
    return this.#store.room;
  }

  get(key: string): Uint8Array | null {
    return this.#read(() => this.#store.get(key));
  }

  scan(...scan: Scan): void {
    this.#read(() => this.#store.scan(...scan));
  }

  view(): StoreView {
    const view = this.#read(() => this.#store.view());
    const open = this.#track(view);
    return {
      get: (key) => this.#read(() => open().get(key)),
      scan: (...scan) => this.#read(() => open().scan(...scan)),
      release: () => this.#release(view),
    };
  }

  /** The store's file as it is now; null: there is none, or it cannot be opened. */
  image(): StoreImage | null {
    const store = this.#store;
    const image = this.#read(() => ('image' in store ? store.image() : null));
    if (image === null) return null;
    const open = this.#track(image);
    return {
      bytes: image.bytes,
      read: (offset, length) => this.#read(() => open().read(offset, length)),
      verify: (done) => image.verify(done),
      release: () => this.#release(image),
    };
  }

  /** Ends the open views (read snapshots) that have made the store grow too much. Later reads from
   * such a view throw ViewEndedError. */
  endViews(isTooMuch: (grownBytes: number) => boolean): void {
    for (const [view, spareBytes] of this.#views) {
      if (isTooMuch(this.spareBytes - spareBytes)) this.#release(view);
    }
  }

  write(changes: RowChanges, done: (error: StoreError | null) => void): void {
    const ended = (error: StoreError | null): void => {
      if (error?.code === 'DAMAGED') this.#report(new StoreDamageError(error.message));
      // `done` may read rows and meet damage, which must not end the process. Nothing is logged
      // here, because `onDamage` reports the damage.
      guarded(done, silentLog)(error);
    };
    this.#store.write(changes, (error) => {
      if (error === null || !isOutOfSpace(error) || this.rewrite === undefined) ended(error);
      else this.rewrite(this.#store, changes, error, ended);
    });
  }

  close(done: () => void): void {
    this.#isClosed = true;
    this.#store.close(done);
  }

  /** Reports damage that a scrub has found. */
  reportDamage(message: string): void {
    if (!this.#isClosed) this.#report(new StoreDamageError(message));
  }

  /** Notes a new view. @returns a function that returns the view, unless it has ended */
  #track<View extends StoreView | StoreImage>(view: View): () => View {
    this.#views.set(view, this.spareBytes);
    return () => {
      if (this.#views.has(view)) return view;
      throw new ViewEndedError('the view of the store has ended');
    };
  }

  #release(view: StoreView | StoreImage): void {
    this.#views.delete(view);
    view.release();
  }

  #read<T>(read: () => T): T {
    if (this.#damage !== null) throw this.#damage;
    if (this.#isClosed) throw new StoreClosedError();
    try {
      return read();
    } catch (error) {
      if (error instanceof StoreDamageError) this.#report(error);
      throw error;
    }
  }

  #report(damage: StoreDamageError): void {
    if (this.#damage !== null) return;
    this.#damage = damage;
    this.onDamage(damage.message);
  }
}

/** Handles an error that no caller has caught, if the error comes from a store that is damaged or
 * closed. The member is then being repaired or replaced. @returns false for any other error */
export function handleStoreError(error: unknown, log: Log): boolean {
  const isDamage = error instanceof StoreDamageError;
  if (isDamage) log.error({ reason: error.message }, 'a read of the store failed');
  return isStoreError(error);
}

/** Whether an exception comes from a store that is damaged or closed. */
export function isStoreError(error: unknown): boolean {
  return error instanceof StoreDamageError || error instanceof StoreClosedError;
}

/** Wraps a callback that reads a store. The store's errors end that work, and not the process,
 * which may be a program that embeds the server. */
export function guarded<A extends unknown[]>(work: (...given: A) => void, log: Log) {
  return (...given: A): void => {
    try {
      work(...given);
    } catch (error) {
      if (!handleStoreError(error, log)) throw error;
    }
  };
}

/** Wraps a clock so that errors of a damaged or closed store in its callbacks do not end the
 * process. */
export function guardedClock(clock: Clock, log: Log): Clock {
  return {
    source: clock,
    monotonicMillis: () => clock.monotonicMillis(),
    wallMillis: () => clock.wallMillis(),
    after: (delayMillis, work) => clock.after(delayMillis, guarded(work, log)),
    afterTurn: (work) => clock.afterTurn(guarded(work, log)),
    atTurnEnd: (work, isUrgent) => clock.atTurnEnd(guarded(work, log), isUrgent),
  };
}

/**
 * Wraps a disk so that errors of a damaged or closed store in its callbacks do not end the process.
 */
export function guardedDisk(disk: Disk, log: Log): Disk {
  const guardedFile = (file: DiskFile): DiskFile => ({
    path: file.path,
    write: (parts, position, done) => file.write(parts, position, guarded(done, log)),
    read: (into, position, done) => file.read(into, position, guarded(done, log)),
    sync: (done) => file.sync(guarded(done, log)),
    truncate: (size, done) => file.truncate(size, guarded(done, log)),
    close: (done) => file.close(guarded(done, log)),
  });
  return {
    open: (path, options, done) =>
      disk.open(path, options, (error, file) =>
        guarded(done, log)(error, file && guardedFile(file)),
      ),
    size: (path, done) => disk.size(path, guarded(done, log)),
    list: (path, done) => disk.list(path, guarded(done, log)),
    makeDirectory: (path, done) => disk.makeDirectory(path, guarded(done, log)),
    rename: (from, to, done) => disk.rename(from, to, guarded(done, log)),
    remove: (path, done) => disk.remove(path, guarded(done, log)),
    space: (path, done) => disk.space(path, guarded(done, log)),
    syncDirectory: (path, done) => disk.syncDirectory(path, guarded(done, log)),
  };
}

/** Wraps a log's `readRecords` so that errors of a damaged or closed store in its callbacks do not
 * end the process.
 * @param damageMet is told of a damaged entry in the log */
export function guardedReads(
  store: LogStore,
  log: Log,
  damageMet: (index: number, error: DiskError) => void,
): Pick<LogStore, 'readRecords'> {
  return {
    readRecords: (indexes, bytesMax, done) =>
      store.readRecords(indexes, bytesMax, (error, entries) => {
        const index = indexes[Math.max(0, entries.indexOf(null))] ?? 0;
        if (error?.code === 'DAMAGED') damageMet(index, error);
        guarded(done, log)(error, entries);
      }),
  };
}
