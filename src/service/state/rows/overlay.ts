/**
 * The changed rows that the disk store does not have yet. Most commands read and write single rows,
 * so a hash table holds the rows. They enter a sorted tree only when somebody needs their order, or
 * when many wait. A row that changes several times in between is sorted once.
 *
 * Invariant: no read depends on which rows have been sorted.
 */

import sortedBTree from 'sorted-btree';
import { ascending } from '../../../core/base/byte-order.ts';

/** The new values of changed rows, sorted by key. A null value marks a deleted row. */
type Tree = InstanceType<typeof sortedBTree.default<string, Uint8Array | null>>;

/** Changed rows, for reading. `get` returns undefined for a row that has not changed. */
export type Changes = Pick<Tree, 'get' | 'entries' | 'entriesReversed'>;

/** The most rows that wait to be sorted. Sorting them blocks the event loop for about a
 * millisecond. */
const unsortedMax = 2048;

/** A row with a longer key is only in the tree. The hash table may keep a second copy of a key,
 * which no budget counts, and V8 hashes very long strings by their length alone. */
const hashedKeyBytesMax = 128;

/** The new values of changed rows, by key and in order. */
export class Overlay implements Changes {
  /** All changed rows, except those with long keys. */
  readonly #byKey = new Map<string, Uint8Array | null>();
  readonly #tree: Tree = new sortedBTree.default(undefined, ascending);
  /** The keys of the rows that are missing in `#tree`, or have an older value there. */
  readonly #unsorted = new Set<string>();
  /** The number of rows that are only in `#tree`. */
  #longKeys = 0;

  /** The number of changed rows. */
  get size(): number {
    return this.#byKey.size + this.#longKeys;
  }

  get(key: string): Uint8Array | null | undefined {
    return key.length > hashedKeyBytesMax ? this.#tree.get(key) : this.#byKey.get(key);
  }

  /** Notes the new value of a row; null deletes the row. */
  set(key: string, value: Uint8Array | null): void {
    if (key.length > hashedKeyBytesMax) {
      if (this.#tree.set(key, value)) this.#longKeys += 1;
      return;
    }
    this.#byKey.set(key, value);
    if (this.#unsorted.add(key).size >= unsortedMax) this.#sort();
  }

  entries(...start: Parameters<Tree['entries']>): ReturnType<Tree['entries']> {
    this.#sort();
    return this.#tree.entries(...start);
  }

  entriesReversed(...start: Parameters<Tree['entriesReversed']>): ReturnType<Tree['entries']> {
    this.#sort();
    return this.#tree.entriesReversed(...start);
  }

  /** Returns the changes so far, which later changes do not affect. The call is cheap. */
  clone(): Changes {
    this.#sort();
    return this.#tree.clone();
  }

  #sort(): void {
    if (this.#unsorted.size === 0) return;
    for (const key of this.#unsorted) this.#tree.set(key, this.#byKey.get(key) ?? null);
    this.#unsorted.clear();
  }
}
