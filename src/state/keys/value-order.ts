/**
 * Compares versions of keys by their values, for sorted ranges.
 *
 * Invariant: between two calls of `release`, a value is read at most twice, however often it is
 * compared. The caller limits the memory of that by `takeWork`, or by the size of the range.
 */

import { compareBytes } from '../commands/byte-order.js';
import type { KeyReader } from './key-reader.js';
import { inlineBytesMax, type KeyVersion } from './key-version.js';

/** Reading or comparing so many bytes takes as long as reading one short key. */
const comparedBytesPerKey = 512;

/** The order of one scan. */
export class ValueOrder {
  readonly #reader: KeyReader;
  /** The beginnings of long values decide most comparisons. */
  readonly #beginnings = new WeakMap<KeyVersion, Uint8Array>();
  readonly #values = new Map<KeyVersion, Uint8Array>();
  #bytes = 0;

  constructor(reader: KeyReader) {
    this.#reader = reader;
  }

  readonly compare = (a: KeyVersion, b: KeyVersion): number => {
    const order = compareBytes(this.#beginningOf(a), this.#beginningOf(b));
    if (order !== 0 || a === b || a.valueBytes <= inlineBytesMax) return order;
    this.#bytes += Math.min(a.valueBytes, b.valueBytes);
    return compareBytes(this.#valueOf(a), this.#valueOf(b));
  };

  /** The work since the last call, in rows of short keys. */
  takeWork(): number {
    const work = Math.floor(this.#bytes / comparedBytesPerKey);
    this.#bytes = 0;
    return work;
  }

  /** Drops the whole values. */
  release(): void {
    this.#values.clear();
  }

  #beginningOf(version: KeyVersion): Uint8Array {
    const known = version.inline ?? this.#beginnings.get(version);
    if (known !== undefined) return known;
    const beginning = new Uint8Array(this.#read(version).subarray(0, inlineBytesMax + 1));
    this.#beginnings.set(version, beginning);
    return beginning;
  }

  #valueOf(version: KeyVersion): Uint8Array {
    const value = this.#values.get(version) ?? this.#read(version);
    this.#values.set(version, value);
    return value;
  }

  #read(version: KeyVersion): Uint8Array {
    this.#bytes += version.valueBytes;
    return this.#reader.valueOf(version);
  }
}
