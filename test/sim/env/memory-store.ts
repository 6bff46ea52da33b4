/**
 * A store in memory, for unit tests and the simulator.
 */

import sortedBTree from 'sorted-btree';
import { assert } from '../../../src/core/base/assert.ts';
import type {
  RowChanges,
  RowSpan,
  Store,
  StoreError,
  StoreView,
  TakeRow,
} from '../../../src/core/base/store.ts';

type Tree = InstanceType<typeof sortedBTree.default<string, Uint8Array>>;

/** Its writes take effect at once, and never fail. */
export class MemoryStore implements Store {
  /** Number of views that are not released. */
  openViews = 0;
  /** Tests set it. */
  spareBytes = 0;
  /** Memory is no disk, so every size is there at once. */
  readonly room = {
    usedBytes: 0,
    freeBytes: 0,
    resize(bytes: number, done: (error: null) => void): void {
      this.freeBytes = bytes;
      done(null);
    },
  };
  readonly #rows: Tree;

  constructor(rows: Tree = new sortedBTree.default()) {
    this.#rows = rows;
  }

  /** Number of rows. */
  get size(): number {
    return this.#rows.size;
  }

  get(key: string): Uint8Array | null {
    return this.#rows.get(key) ?? null;
  }

  scan(span: RowSpan, direction: 'ascending' | 'descending', take: TakeRow): void {
    scan(this.#rows, span, direction, take);
  }

  /** Another store with the same rows. The call is cheap. */
  clone(): MemoryStore {
    return new MemoryStore(this.#rows.clone());
  }

  view(): StoreView {
    let rows: Tree | null = this.#rows.clone();
    const open = (): Tree => {
      assert(rows !== null, 'a view is not read after its release');
      return rows;
    };
    this.openViews += 1;
    return {
      get: (key) => open().get(key) ?? null,
      scan: (span, direction, take) => scan(open(), span, direction, take),
      release: () => {
        if (rows !== null) this.openViews -= 1;
        rows = null;
      },
    };
  }

  write(changes: RowChanges, done: (error: StoreError | null) => void): void {
    for (const [key, value] of changes) {
      if (value === null) this.#rows.delete(key);
      else this.#rows.set(key, value);
    }
    done(null);
  }

  close(done: () => void): void {
    done();
  }
}

function scan(rows: Tree, span: RowSpan, direction: string, take: TakeRow): void {
  const { from, end } = span;
  const entries =
    direction === 'ascending'
      ? rows.entries(from)
      : rows.entriesReversed(end ?? undefined, undefined, end !== null);
  for (const [key, value] of entries) {
    if (key < from || (end !== null && key >= end) || !take(key, value)) return;
  }
}
