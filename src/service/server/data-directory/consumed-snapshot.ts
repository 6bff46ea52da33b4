/**
 * Loads a snapshot on a disk that has room for the store, but not for the snapshot beside it. When
 * the store finds no space, the unread rest of the snapshot is moved to the front of its file, and
 * the file is shortened. From then on the load cannot begin again, so it waits for any space that
 * is still missing. After a crash the server finds the snapshot damaged, and repairs itself.
 *
 * Invariant: only a member without a vote does this, because no majority counts on its data.
 * Source: docs/adr/0016.
 */

import { open } from 'node:fs/promises';
import type { BaseDeps } from '../../../core/base/base-deps.ts';
import type { RowChanges, Store, StoreError } from '../../../core/base/store.ts';
import { mebibyte } from '../../../core/base/text/units.ts';
import type { FrameSource } from '../../../core/storage/snapshots/snapshot-reader.ts';
import { storeError, toThrow } from '../../../core/storage/store/store-error.ts';
import { whenSpace } from './full-disk.ts';

/** The snapshot is consumed only if this share of it has fitted into the store. The rest then moves
 * only a few times, and the share shows how large the store will be. */
const loadedShareMin = 1 / 8;

/** Bytes that are moved at a time. */
const sliceBytes = mebibyte;

/** Dependencies of `ConsumedSnapshot`. */
export interface ConsumedSnapshotDeps extends BaseDeps {
  /** Ends a wait for space. */
  readonly signal?: AbortSignal | undefined;
}

/** One snapshot that is being loaded, and may give its space to the store. */
export class ConsumedSnapshot {
  readonly #deps: ConsumedSnapshotDeps;
  /** Resolves when the read or the move in progress has ended. They must never overlap. */
  #idle: Promise<unknown> = Promise.resolve();
  #path = '';
  #size = 0;
  /** How much of the snapshot was read, and how much of that is gone from the file; bytes. */
  #readBytes = 0;
  #droppedBytes = 0;

  constructor(deps: ConsumedSnapshotDeps) {
    this.#deps = deps;
  }

  /** Wraps the snapshot's file for its reader, which must read each byte once, in order. */
  readonly readThrough = ({ file, size }: FrameSource): FrameSource => {
    [this.#path, this.#size] = [file.path, size];
    const read: typeof file.read = (into, position, done) => {
      const work = (ended: () => void): void => {
        this.#readBytes = position + into.length;
        file.read(into, position - this.#droppedBytes, (error, count) => {
          ended();
          done(error, count);
        });
      };
      this.#idle = this.#idle.then(() => new Promise<void>(work));
    };
    return { size, file: { path: file.path, read } };
  };

  /** Repeats a write of the store that has found no space, in the space of the snapshot. */
  readonly rewrite = (
    store: Store,
    changes: RowChanges,
    failure: StoreError,
    done: (error: StoreError | null) => void,
  ): void => {
    if (this.#droppedBytes === 0 && !this.#willFit(store.room.usedBytes)) return done(failure);
    const attempt = async (): Promise<void> => {
      const dropping = this.#idle.then(() => this.#dropRead());
      this.#idle = dropping.catch(() => {});
      await dropping;
      const error = await new Promise<StoreError | null>((ended) => store.write(changes, ended));
      if (error !== null) throw toThrow(error);
    };
    whenSpace(attempt, this.#deps, this.#deps.signal).then(
      () => process.nextTick(done, null),
      (error) => process.nextTick(done, storeError(error)),
    );
  };

  /** Whether the rest of the store fits into the space of the snapshot, if it goes on growing as it
   * has. */
  #willFit(usedBytes: number): boolean {
    const share = this.#readBytes / this.#size;
    return share >= loadedShareMin && usedBytes / share - usedBytes <= this.#size;
  }

  /** Removes the part that was read from the file. */
  async #dropRead(): Promise<void> {
    const shift = this.#readBytes - this.#droppedBytes;
    const restBytes = this.#size - this.#readBytes;
    if (shift === 0) return;
    await using file = await open(this.#path, 'r+');
    const slice = new Uint8Array(sliceBytes);
    for (let at = 0; at < restBytes;) {
      const { bytesRead } = await file.read(slice, 0, sliceBytes, shift + at);
      if (bytesRead === 0) throw toThrow({ code: 'EIO', message: `${this.#path}: cut short` });
      // Where overwriting needs space, each slice waits: a move cannot begin again either.
      const write = () => file.write(slice, 0, bytesRead, at);
      at += (await whenSpace(write, this.#deps, this.#deps.signal)).bytesWritten;
    }
    this.#droppedBytes = this.#readBytes;
    await file.truncate(restBytes);
  }
}
