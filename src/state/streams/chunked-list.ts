/**
 * A list of tuples of whole numbers, which grows at its end and is trimmed at its front. Only its
 * tail is on the heap. The items before it are rows of the store, `chunkItems` in each.
 *
 * Invariants: a chunk never changes. The tail is only empty if the list is. Chunks and tail depend
 * only on the calls of `push` and `trim`, so they are equal on all replicas.
 */

import { assert } from '../../base/assert.js';
import { decode, encode, numbers } from '../../base/encoding/format.js';
import type { RowReader } from '../../base/store.js';
import { type ListState, StateRowError } from '../snapshots/state-rows.js';
import { keyOf, type Section, type StreamTable, spanOf } from './stream-table.js';

/** Few, because every checkpoint encodes the tails of all streams. */
const chunkItems = 32;

/** Estimated bytes of a number in a chunk, with its share of the row's key. */
const storedNumberBytes = 2;

/** Where the rows of a stream are. */
export interface StreamRowsAt {
  readonly table: StreamTable;
  /** The rows of the table, or a view of them. */
  readonly reader: RowReader;
  readonly owner: number;
}

/** An item has a position from `front` to `end` − 1, which is valid until the next trim. */
export class ChunkedList {
  readonly #at: StreamRowsAt;
  readonly #section: Section;
  /** Numbers in an item. */
  readonly #width: number;
  #front = 0;
  /** The position of the first item of the tail: a multiple of `chunkItems`. */
  #tailAt = 0;
  #tail: number[] = [];
  /** The chunk that was read last. The next read is most often close to it. */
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

  /** Estimated bytes of its numbers on the heap: the tail, and the cached chunk. */
  get heapBytes(): number {
    return 8 * (this.#tail.length + (this.#front < this.#tailAt ? chunkItems * this.#width : 0));
  }

  /** Estimated bytes of its rows. */
  get rowBytes(): number {
    return (this.#tailAt - this.#front) * this.#width * storedNumberBytes;
  }

  /** A number of an item, which must exist. */
  get(position: number, column: number): number {
    const inTail = position - this.#tailAt;
    if (inTail >= 0) return this.#tail[inTail * this.#width + column] as number;
    const inChunk = position % chunkItems;
    if (position - inChunk !== this.#cachedAt) this.#read(position - inChunk);
    return this.#cached[column * chunkItems + inChunk] as number;
  }

  /** A number of the last item, which must exist. */
  last(column: number): number {
    return this.#tail[this.#tail.length - this.#width + column] as number;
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

  /** Deletes the items before a position from `front` to `end`. */
  trim(position: number): void {
    const front = Math.min(position, this.#tailAt);
    const [from, end] = [this.#front - (this.#front % chunkItems), front - (front % chunkItems)];
    if (from < end) this.#at.table.discard(spanOf(this.#at.owner, this.#section, from, end));
    this.#front = front;
    if (position < this.#tailAt) return;
    // So a stream that keeps few records never writes a chunk.
    this.#tail.splice(0, (position - front) * this.#width);
    this.#cachedAt = -1;
    this.#cached = [];
  }

  /**
   * Finds the first item that passes a test; `end`: none does. It reads few chunks if the item is
   * in the tail, or close to the last one that was read.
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

  /** Its state on the heap. Later changes do not affect it. */
  freeze(): ListState {
    return { front: this.#front, tailAt: this.#tailAt, tail: transposed(this.#tail, this.#width) };
  }

  /** Takes the state of another list. @throws StateRowError when no list has such a state. */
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

/** Swaps the rows and columns of a table. Column by column, neighbours differ little, so they are
 * encoded in few bytes. */
function transposed(values: readonly number[], width: number): number[] {
  const swapped: number[] = [];
  for (let column = 0; column < width; column++) {
    for (let at = column; at < values.length; at += width) swapped.push(values[at] as number);
  }
  return swapped;
}
