/**
 * The rows of a machine: those in the store, with the changes that are not written there yet. The
 * machine writes to a sorted overlay in memory. Its owner regularly takes the overlay as a batch,
 * and writes it to the store. A read tries the overlay, then the batches, then the store.
 *
 * Invariant: no read depends on when batches are taken or written.
 */

import sortedBTree from 'sorted-btree';
import { assert } from '../../base/assert.js';
import type {
  ReadableStore,
  RowChanges,
  RowReader,
  RowSpan,
  Scan,
  StoreView,
  TakeRow,
} from '../../base/store.js';
import { ascending } from '../commands/byte-order.js';

/** Changed rows by key; null: deleted. */
type Changes = InstanceType<typeof sortedBTree.default<string, Uint8Array | null>>;

/** Estimated bytes in V8 of a changed row, without its key and value. */
const changeCost = 160;

/** `rowsIn` reads one row at first, because many readers want no more. Then it reads more at a
 * time, up to this many rows, or about this many bytes. */
const pageRowsMax = 256;
const pageBytes = 256 * 1024;

/** The value of a row whose key says everything. */
export const noValue = new Uint8Array(0);

/** Changes that the store does not have yet. */
export interface RowBatch {
  readonly changes: RowChanges;
  /** Their estimated memory. */
  readonly bytes: number;
  /** Call it when the store has them. Batches must be written in the order in which they were
   * taken. */
  readonly written: () => void;
}

const noRows: StoreView = { get: () => null, scan: () => {}, release: () => {} };

/** A store without rows, for a machine that keeps all its rows in memory. */
const noStore: ReadableStore = { ...noRows, view: () => noRows };

/** The rows of one machine. */
export class Rows implements RowReader {
  readonly #store: ReadableStore;
  #overlay = noChanges();
  #overlayBytes = 0;
  /** The batches that are being written, the oldest first. */
  readonly #batches: Changes[] = [];
  #batchBytes = 0;
  #reader: RowReader;

  /** @param store @default none: all rows stay in memory */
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

  /** The number of rows in `overlayBytes`. */
  get overlayCount(): number {
    return this.#overlay.size;
  }

  /** The number of rows in `unwrittenBytes`. */
  get unwrittenCount(): number {
    return this.#batches.reduce((count, batch) => count + batch.size, this.#overlay.size);
  }

  get(key: string): Uint8Array | null {
    return this.#reader.get(key);
  }

  scan(...scan: Scan): void {
    this.#reader.scan(...scan);
  }

  /** Adds or replaces a row. It keeps `value`, which must never change, and should not be a view of
   * a much larger buffer. */
  put(key: string, value: Uint8Array): void {
    this.#change(key, value);
  }

  /** Deletes a row, if it exists. */
  delete(key: string): void {
    this.#change(key, null);
  }

  /** Returns the rows at this moment. Later changes do not affect them. The call is cheap. */
  view(): StoreView {
    const stored = this.#store.view();
    const reader = layered(stored, [...this.#batches, this.#overlay.clone()]);
    return {
      get: (key) => reader.get(key),
      scan: (...scan) => reader.scan(...scan),
      release: () => stored.release(),
    };
  }

  /** Returns the changes since the last call. They stay readable here while they are written. */
  takeBatch(): RowBatch {
    const [batch, bytes] = [this.#overlay, this.#overlayBytes];
    this.#batches.push(batch);
    this.#batchBytes += bytes;
    this.#overlay = noChanges();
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
    // A replaced value still counts: it may share its buffer with others that are needed.
    const isNew = this.#overlay.set(key, value);
    this.#overlayBytes += (isNew ? changeCost + key.length : 0) + (value?.length ?? 0);
  }
}

/** Yields the rows of a span by ascending key. It reads some rows ahead, and keeps nothing open in
 * between, so the caller may take its time, and may change rows that it has received. */
export function* rowsIn(
  reader: RowReader,
  span: RowSpan,
): Generator<readonly [key: string, value: Uint8Array]> {
  let pageRows = 1;
  for (let from: string | null = span.from; from !== null; ) {
    const page: (readonly [string, Uint8Array])[] = [];
    let bytes = 0;
    const rest = { from, end: span.end };
    from = null;
    reader.scan(rest, 'ascending', (key, value) => {
      bytes += key.length + value.length;
      if (page.push([key, value]) === pageRows || bytes >= pageBytes) from = `${key}\0`;
      return from === null;
    });
    yield* page;
    pageRows = Math.min(16 * pageRows, pageRowsMax);
  }
}

/** The first key of a span, or the last one; null: it has no row. */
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

function noChanges(): Changes {
  return new sortedBTree.default(undefined, ascending);
}

/** Reads `bottom` with layers of changes on top of it, the oldest first. */
function layered(bottom: RowReader, layers: readonly Changes[]): RowReader {
  return layers.reduce((below: RowReader, changes) => new Layer(below, changes), bottom);
}

/** Rows with changes on top of them. */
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
    /** Passes the changes that come before a key; null: all. */
    const passChanges = (key: string | null): void => {
      for (; isWanted && change !== null; change = nextChange()) {
        if (key !== null && (isAscending ? change[0] >= key : change[0] <= key)) return;
        if (change[1] !== null) isWanted = take(change[0], change[1]);
      }
    };
    const takeBelow: TakeRow = (key, value) => {
      passChanges(key);
      if (isWanted && change?.[0] !== key) isWanted = take(key, value);
      return isWanted;
    };
    this.#below.scan(span, direction, takeBelow, use);
    passChanges(null);
  }
}
