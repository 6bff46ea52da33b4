/**
 * Changed rows, packed one after the other into one buffer (base/encoding/packed-rows.ts), with a
 * hash table of their offsets. A row is no object here, so a million rows cost the garbage
 * collector nothing, and the store's writer gets them as they are. They are sorted only once, when
 * they are written.
 *
 * Invariant: the hash table points to the last change of each key, and is at most half full.
 */

import { PackedRows } from '../../../core/base/encoding/packed-rows.ts';
import { byteAt } from '../../../core/base/text/byte-text.ts';
import { wordAt } from '../../../core/storage/store/record-cursor.ts';
import { sortByKeys } from './sort-by-keys.ts';

/** How far before the key of a packed row the lengths of its key and of its value are, bytes. */
const [keyLengthBefore, valueLengthBefore] = [8, 4];

/** The length of a deleted row's value, as a signed number. */
const deleted = -1;

/** The memory of a row's share of the hash table and of the sort, bytes, at most. */
const slotCost = 48;

/** Estimated heap bytes of the view through which a row is passed to the store. */
const viewCost = 100;

/** Rows with their last values. Each method that takes a key needs a well-mixed hash of it. */
export class RowBuffer {
  #bytes = new Uint8Array(0);
  #length = 0;
  /** Two numbers for each slot: the hash of a key, and the offset of that key; 0: a free slot. */
  #slots = new Int32Array(2 * 1024);
  #count = 0;

  /** The memory of the rows, also of those that were replaced, bytes. */
  get heldBytes(): number {
    return this.#length + slotCost * this.#count;
  }

  /** A copy of a row's value; null: the row is deleted; undefined: it has not changed. */
  get(key: string, hash: number): Uint8Array | null | undefined {
    const keyAt = this.#slots[this.#slotOf(key, hash) + 1] as number;
    if (keyAt === 0) return undefined;
    const length = wordAt(this.#bytes, keyAt - valueLengthBefore);
    const valueAt = keyAt + key.length;
    return length === deleted ? null : this.#bytes.slice(valueAt, valueAt + length);
  }

  /** Copies the new value of a row; null deletes the row. */
  set(key: string, hash: number, value: Uint8Array | null): void {
    const keyAt = this.#length + keyLengthBefore;
    this.#length = keyAt + key.length + (value?.length ?? 0);
    if (this.#length > this.#bytes.length) this.#growBytes();
    const bytes = this.#bytes;
    setWord(bytes, keyAt - keyLengthBefore, key.length);
    setWord(bytes, keyAt - valueLengthBefore, value?.length ?? deleted);
    for (let at = 0; at < key.length; at++) bytes[keyAt + at] = byteAt(key, at);
    if (value !== null) bytes.set(value, keyAt + key.length);
    const slot = this.#slotOf(key, hash);
    if (this.#slots[slot + 1] === 0) this.#count += 1;
    this.#slots[slot] = hash;
    this.#slots[slot + 1] = keyAt;
    if (4 * this.#count > this.#slots.length) this.#growSlots();
  }

  /** Yields the changes by ascending key, in batches of about `batchBytes`. The batches are views,
   * which are valid until `clear`. */
  *batches(batchBytes: number): Generator<PackedRows> {
    const keysAt = this.#keysAt();
    const bytes = this.#bytes;
    sortByKeys(keysAt, bytes, (keyAt) => wordAt(bytes, keyAt - keyLengthBefore));
    for (let from = 0; from < keysAt.length;) {
      const { runs, count } = runsOf(keysAt.subarray(from), bytes, batchBytes);
      from += count;
      yield new PackedRows(runs);
    }
  }

  /** Forgets all rows, and keeps their memory for the next ones. */
  clear(): void {
    this.#slots.fill(0);
    this.#length = 0;
    this.#count = 0;
  }

  /** The offsets of all keys, in no order. */
  #keysAt(): Int32Array {
    const keysAt = new Int32Array(this.#count);
    let count = 0;
    for (let slot = 0; slot < this.#slots.length; slot += 2) {
      const keyAt = this.#slots[slot + 1] as number;
      if (keyAt !== 0) keysAt[count++] = keyAt;
    }
    return keysAt;
  }

  /** The slot that has a key, or else the free slot that would get it. */
  #slotOf(key: string, hash: number): number {
    const slots = this.#slots;
    const mask = slots.length - 2;
    for (let slot = hash & mask; ; slot = (slot + 2) & mask) {
      const keyAt = slots[slot + 1] as number;
      if (keyAt === 0 || (slots[slot] === hash && this.#hasKey(keyAt, key))) return slot;
    }
  }

  #hasKey(keyAt: number, key: string): boolean {
    const bytes = this.#bytes;
    if (wordAt(bytes, keyAt - keyLengthBefore) !== key.length) return false;
    for (let at = 0; at < key.length; at++) if (bytes[keyAt + at] !== byteAt(key, at)) return false;
    return true;
  }

  #growBytes(): void {
    const old = this.#bytes;
    this.#bytes = new Uint8Array(2 * this.#length);
    this.#bytes.set(old);
  }

  #growSlots(): void {
    const old = this.#slots;
    const slots = new Int32Array(2 * old.length);
    const mask = slots.length - 2;
    for (let from = 0; from < old.length; from += 2) {
      if (old[from + 1] === 0) continue;
      let slot = (old[from] as number) & mask;
      while (slots[slot + 1] !== 0) slot = (slot + 2) & mask;
      slots[slot] = old[from] as number;
      slots[slot + 1] = old[from + 1] as number;
    }
    this.#slots = slots;
  }
}

/** Views of the first rows, up to about `bytesMax` bytes, and the number of these rows. Rows that
 * lie side by side share a view. */
function runsOf(keysAt: Int32Array, bytes: Uint8Array, bytesMax: number) {
  const runs: Uint8Array[] = [];
  let from = (keysAt[0] as number) - keyLengthBefore;
  let end = from;
  let count = 0;
  for (let taken = 0; count < keysAt.length && taken < bytesMax; count++) {
    const keyAt = keysAt[count] as number;
    const rowAt = keyAt - keyLengthBefore;
    if (rowAt !== end) {
      runs.push(bytes.subarray(from, end));
      from = rowAt;
    }
    end = keyAt + wordAt(bytes, rowAt) + Math.max(0, wordAt(bytes, keyAt - valueLengthBefore));
    taken += end - rowAt + viewCost;
  }
  runs.push(bytes.subarray(from, end));
  return { runs, count };
}

/** Writes a number of 32 bits, little-endian. */
function setWord(bytes: Uint8Array, at: number, word: number): void {
  for (let byte = 0; byte < 4; byte++) bytes[at + byte] = word >> (8 * byte);
}
