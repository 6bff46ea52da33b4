/**
 * A list of tuples of whole numbers, which grows at its end and is trimmed at its front. Only its
 * tail is on the heap. The items before the tail are in the disk store, in rows (chunks) of
 * `chunkItems` items.
 *
 * Invariants: a chunk never changes. The tail is only empty if the list is. Chunks and tail depend
 * only on the calls that change the list, so they are equal on all replicas.
 */

import { assert } from '../../../core/base/assert.ts';
import { decode, encode, numbers } from '../../../core/base/encoding/format.ts';
import type { RowReader } from '../../../core/base/store.ts';
import { StateRowError } from '../../../core/machine/row-chunks.ts';
import type { ListState } from '../snapshots/state-rows.ts';
import { keyOf, type Section, type StreamTable, spanOf } from './stream-table.ts';

/** The number of items in a stored chunk, and so the most in the in-memory tail. It is small,
 * because every checkpoint encodes the tails of all streams. */
const chunkItems = 32;

/** Estimated bytes of a number in a chunk, with its share of the row's key. */
const storedNumberBytes = 2;

/** Tells where a stream's rows are: the table, a reader of it, and the stream's id in row keys. */
export interface StreamRowsAt {
  readonly table: StreamTable;
  /** Reads the table's present rows, or a point-in-time view of them. */
  readonly reader: RowReader;
  readonly owner: number;
}

/** A list of number tuples that is mostly on disk, and grows at its end. An item is addressed by a
 * position from `front` to `end` − 1, which is valid until the next trim. */
export class ChunkedList {
  readonly #at: StreamRowsAt;
  readonly #section: Section;
  /** How many numbers (columns) each item has. */
  readonly #width: number;
  #front = 0;
  /** The position of the first item that is still on the heap: a multiple of `chunkItems`. */
  #tailAt = 0;
  #tail: number[] = [];
  /** The position and content of the chunk that was read last. The next read is most often close
   * by. */
  #cachedAt = -1;
  #cached: readonly number[] = [];

  constructor(at: StreamRowsAt, section: Section, width: number) {
    this.#at = at;
    this.#section = section;
    this.#width = width;
  }

  get front(): number {
    return this.#front;
  }

  get end(): number {
    return this.#tailAt + this.#tail.length / this.#width;
  }

  get isEmpty(): boolean {
    return this.#tail.length === 0;
  }

  /** Estimated heap bytes of the list: its newest items, and one cached chunk. */
  get heapBytes(): number {
    return 8 * (this.#tail.length + (this.#front < this.#tailAt ? chunkItems * this.#width : 0));
  }

  /** Estimated bytes of the list's rows in the disk store. */
  get rowBytes(): number {
    return (this.#tailAt - this.#front) * this.#width * storedNumberBytes;
  }

  /** Returns the number in one column of the item at `position`. The item must exist. */
  get(position: number, column: number): number {
    const inTail = position - this.#tailAt;
    if (inTail >= 0) return this.#tail[inTail * this.#width + column] as number;
    const inChunk = position % chunkItems;
    if (position - inChunk !== this.#cachedAt) this.#read(position - inChunk);
    return this.#cached[column * chunkItems + inChunk] as number;
  }

  /** Returns the number in one column of the last item. The list must not be empty. */
  last(column: number): number {
    return this.#tail[this.#tail.length - this.#width + column] as number;
  }

  /** Changes the number in one column of the last item. The list must not be empty. */
  setLast(column: number, value: number): void {
    this.#tail[this.#tail.length - this.#width + column] = value;
  }

  push(...item: number[]): void {
    if (this.#tail.length === chunkItems * this.#width) {
      const key = keyOf(this.#at.owner, this.#section, this.#tailAt);
      this.#at.table.rows.put(key, encode(numbers, transposed(this.#tail, this.#width)));
      this.#tailAt += chunkItems;
      this.#tail = [];
    }
    this.#tail.push(...item);
  }

  /** Deletes the items before `position`, which must be from `front` to `end`. */
  trim(position: number): void {
    const front = Math.min(position, this.#tailAt);
    const [from, end] = [this.#front - (this.#front % chunkItems), front - (front % chunkItems)];
    if (from < end) this.#at.table.discard(spanOf(this.#at.owner, this.#section, from, end));
    this.#front = front;
    if (position < this.#tailAt) return;
    // Trimmed items are removed from the tail too. Otherwise the tail would fill up, and even a
    // stream that retains only a few records would write chunks to disk.
    this.#tail.splice(0, (position - front) * this.#width);
    this.#cachedAt = -1;
    this.#cached = [];
  }

  /**
   * Returns the position of the first item that passes a test; `end`: none does. The search reads
   * few chunks if the item is in the tail, or close to the chunk that was read last.
   * @param passes must also be true for all items after one that passes.
   * @param from where to begin. @default at the front
   */
  search(passes: (position: number) => boolean, from = this.#front): number {
    let [low, high] = [from, this.end];
    const narrow = (position: number): void => {
      if (position < low || position >= high) return;
      if (passes(position)) high = position;
      else low = position + 1;
    };
    narrow(this.#tailAt);
    const near = Math.max(this.#cachedAt, from);
    narrow(near);
    for (let step = chunkItems - 1; near - step >= low || near + step < high; step *= 2) {
      narrow(near - step);
      narrow(near + step);
    }
    while (low < high) narrow(Math.floor((low + high) / 2));
    return low;
  }

  /** Returns the list's state on the heap, for a snapshot. Later changes do not affect the
   * result. */
  freeze(): ListState {
    return { front: this.#front, tailAt: this.#tailAt, tail: transposed(this.#tail, this.#width) };
  }

  /** Restores a state from `freeze`. @throws StateRowError when no list can have such a state. */
  restore({ front, tailAt, tail }: ListState): void {
    const items = tail.length / this.#width;
    const isWhole = Number.isInteger(items) && items <= chunkItems && tailAt % chunkItems === 0;
    if (!isWhole || front > tailAt || (items === 0 && front < tailAt)) {
      throw new StateRowError('an index of a stream that cannot be');
    }
    this.#front = front;
    this.#tailAt = tailAt;
    this.#tail = transposed(tail, items);
  }

  #read(position: number): void {
    const value = this.#at.reader.get(keyOf(this.#at.owner, this.#section, position));
    assert(value !== null, 'the chunks of an index exist until they are trimmed');
    this.#cached = decode(numbers, value);
    this.#cachedAt = position;
  }
}

/** Swaps the rows and columns of a matrix in a flat array. Within a column, adjacent numbers differ
 * little, so they are encoded in few bytes. */
function transposed(values: readonly number[], width: number): number[] {
  const swapped: number[] = [];
  for (let column = 0; column < width; column++) {
    for (let at = column; at < values.length; at += width) swapped.push(values[at] as number);
  }
  return swapped;
}
