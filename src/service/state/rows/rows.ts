/**
 * The ordered key-value rows in which the state machine keeps its data: the rows in the disk store,
 * plus the changes that are not written there yet. The machine writes to an overlay in
 * memory. The replica regularly takes the overlay as a batch, and writes the batch to the store. A
 * read tries the overlay, then the batches, then the store.
 *
 * Invariant: no read depends on when batches are taken or written.
 */

import { assert } from '../../../core/base/assert.ts';
import { trimBuffer } from '../../../core/base/encoding/join-bytes.ts';
import type {
  ReadableStore,
  RowReader,
  RowSpan,
  Scan,
  StoreView,
  TakeRow,
} from '../../../core/base/store.ts';
import type { RowBatch } from '../../../core/machine/state-machine.ts';
import { type Changes, Overlay } from './overlay.ts';

/** Estimated heap bytes of a changed row, without its key and value. */
const changeCost = 200;

/** The empty value, for rows whose key holds all the information. */
export const noValue = new Uint8Array(0);

const noRows: StoreView = { get: () => null, scan: () => {}, release: () => {} };

/** A store without rows, for a machine that keeps all its rows in memory. */
const noStore: ReadableStore = { ...noRows, view: () => noRows };

/** The ordered key-value rows of a state machine: a disk store, overlaid with unwritten changes. */
export class Rows implements RowReader {
  readonly #store: ReadableStore;
  #overlay = new Overlay();
  #overlayBytes = 0;
  /** The batches that are being written, the oldest first. */
  readonly #batches: Overlay[] = [];
  #batchBytes = 0;
  #reader: RowReader;

  /** @param store the disk store below the changes. @default none: all rows stay in memory */
  constructor(store: ReadableStore = noStore) {
    this.#store = store;
    this.#reader = layered(store, [this.#overlay]);
  }

  /** Estimated memory of the changes that `takeBatch` would return, bytes. */
  get overlayBytes(): number {
    return this.#overlayBytes;
  }

  /** Estimated memory of all changes that the store does not have yet, bytes. */
  get unwrittenBytes(): number {
    return this.#overlayBytes + this.#batchBytes;
  }

  /** The number of rows that changed since the last `takeBatch`. */
  get overlayCount(): number {
    return this.#overlay.size;
  }

  /** The number of changed rows that the store does not have yet, including those being written. */
  get unwrittenCount(): number {
    return this.#batches.reduce((count, batch) => count + batch.size, this.#overlay.size);
  }

  get(key: string): Uint8Array | null {
    return this.#reader.get(key);
  }

  scan(...scan: Scan): void {
    this.#reader.scan(...scan);
  }

  /** Adds or replaces a row. `value` is not copied, so it must never change, and should not be a
   * view of a much larger buffer. */
  put(key: string, value: Uint8Array): void {
    this.#change(key, value);
  }

  /** Like `put`, for a long value that may be a view of its log entry. The value is copied only if
   * it fills less than half of its buffer. The row keeps the whole buffer in memory, so that
   * counts. */
  putLong(key: string, value: Uint8Array): void {
    const kept = trimBuffer(value);
    this.#change(key, kept);
    this.#overlayBytes += kept.buffer.byteLength - kept.length;
  }

  /** Like `put`, for a value that is a part of another changed row. That row already counts for the
   * memory, so only the newest value of this row counts, for its space in the store. All values of
   * the row must be written with this method. */
  putShared(key: string, value: Uint8Array): void {
    this.#overlayBytes -= this.#overlay.get(key)?.length ?? 0;
    this.#change(key, value);
  }

  /** Deletes a row, if it exists. */
  delete(key: string): void {
    this.#change(key, null);
  }

  /** Returns a read-only view of the rows, which later changes do not affect. The call is cheap. */
  view(): StoreView {
    const stored = this.#store.view();
    const reader = layered(stored, [...this.#batches, this.#overlay.clone()]);
    return {
      get: (key) => reader.get(key),
      scan: (...scan) => reader.scan(...scan),
      release: () => stored.release(),
    };
  }

  /** Returns the rows that changed since the last call, as a batch to write to the store. Reads
   * still see these changes while the batch is being written. */
  takeBatch(): RowBatch {
    const [batch, bytes] = [this.#overlay, this.#overlayBytes];
    this.#batches.push(batch);
    this.#batchBytes += bytes;
    this.#overlay = new Overlay();
    this.#overlayBytes = 0;
    this.#reader = layered(this.#store, [...this.#batches, this.#overlay]);
    const written = (): void => {
      assert(this.#batches.shift() === batch, 'batches are written in order, each once');
      this.#batchBytes -= bytes;
      this.#reader = layered(this.#store, [...this.#batches, this.#overlay]);
    };
    return { changes: { [Symbol.iterator]: () => batch.entries() }, bytes, written };
  }

  #change(key: string, value: Uint8Array | null): void {
    // The bytes of a replaced value are not subtracted: the value may share its buffer with values
    // that are still needed, so its memory is not freed.
    const { size } = this.#overlay;
    this.#overlay.set(key, value);
    const isNew = this.#overlay.size > size;
    this.#overlayBytes += (isNew ? changeCost + key.length : 0) + (value?.length ?? 0);
  }
}

/** The first key in a range of rows, or the last key if `descending`; null: the range is empty. */
export function firstKeyIn(
  reader: RowReader,
  span: RowSpan,
  direction: 'ascending' | 'descending' = 'ascending',
): string | null {
  let first: string | null = null;
  reader.scan(span, direction, (key) => {
    first = key;
    return false;
  });
  return first;
}

/** Returns a reader of `bottom` with layers of changes on top. `layers` has the oldest first. */
function layered(bottom: RowReader, layers: readonly Changes[]): RowReader {
  return layers.reduce((below: RowReader, changes) => new Layer(below, changes), bottom);
}

/** Reads the rows of another reader as if a set of changes had been applied to them. */
class Layer implements RowReader {
  readonly #below: RowReader;
  readonly #changes: Changes;

  constructor(below: RowReader, changes: Changes) {
    this.#below = below;
    this.#changes = changes;
  }

  get(key: string): Uint8Array | null {
    const changed = this.#changes.get(key);
    return changed === undefined ? this.#below.get(key) : changed;
  }

  scan(...[span, direction, take, use]: Scan): void {
    const { from, end } = span;
    const isAscending = direction === 'ascending';
    const changes = isAscending
      ? this.#changes.entries(from)
      : this.#changes.entriesReversed(end ?? undefined, undefined, end !== null);
    const nextChange = (): readonly [string, Uint8Array | null] | null => {
      const { done, value: change } = changes.next();
      return done || change[0] < from || (end !== null && change[0] >= end) ? null : change;
    };
    let change = nextChange();
    if (change === null) return this.#below.scan(span, direction, take, use);
    let isWanted = true;
    /** Passes to `take` the changed rows that precede `key` in scan order; null: all remaining
     * ones. */
    const passChanges = (key: string | null): void => {
      for (; isWanted && change !== null; change = nextChange()) {
        if (key !== null && (isAscending ? change[0] >= key : change[0] <= key)) return;
        if (change[1] !== null) isWanted = take(change[0], change[1]);
      }
    };
    const takeBelow: TakeRow = (key, row) => {
      // `take` may read the store for an earlier changed row, which would overwrite a borrowed row.
      const isAfterChange = change !== null && (isAscending ? change[0] < key : change[0] > key);
      const value = isAfterChange && use === 'borrowed' ? new Uint8Array(row) : row;
      if (isAfterChange) passChanges(key);
      if (isWanted && change?.[0] !== key) isWanted = take(key, value);
      return isWanted;
    };
    this.#below.scan(span, direction, takeBelow, use);
    passChanges(null);
  }
}
