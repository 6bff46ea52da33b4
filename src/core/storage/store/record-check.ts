/**
 * Checks the records of a store's file while lmdb-pages.ts walks over its pages: the order of all
 * keys, including those of inner pages, each record's checksum and link (record-cursor.ts), the
 * pieces of long values, and the totals. It does not call LMDB, so damage cannot crash it.
 *
 * Invariant: if all checks pass, every read of the file returns what was written.
 */

import { crc32 } from 'node:zlib';
import type { RowVisitor } from './lmdb-pages.ts';
import {
  checksumOf,
  headerBytes,
  keyBytesHash,
  keyHash,
  payloadBytesMax,
  pieceBytes,
  pieceNumberBytes,
  recordKind,
  totalsKey,
  wordAt,
} from './record-cursor.ts';
import { addTo, decodeTotals, isSameTally, type Tally, type Totals } from './record-totals.ts';

/** A long value, as far as its pieces have been seen. */
interface LongValue {
  readonly key: string;
  checksum: number;
  length: number;
}

/** Checks the records of one file, in the order of their keys. */
export class RecordCheck implements RowVisitor {
  /** The last key of a leaf or of an inner page. A leaf's key may equal only the latter. */
  readonly #key = new Uint8Array(pieceBytes);
  #keyLength = 0;
  #mayEqual = false;
  /** The content of the first record, and the hash of the last record's key. */
  #totals: (Totals & { readonly link: number }) | null = null;
  #hash = 0;
  readonly #tally: Tally = { count: 0, sum: 0 };
  /** The lengths and checksums that the pieces give, less those that the records name. All pieces
   * come before all records, so comparing them one by one would take memory for each value. */
  readonly #longValues: Tally = { count: 0, sum: 0 };
  /** The long values that may have more pieces. If one key begins with another, their pieces
   * mix. */
  #unfinished: LongValue[] = [];

  separator(page: Buffer, from: number, end: number): boolean {
    const isInOrder = this.#follows(page, from, end);
    this.#mayEqual = true;
    return isInOrder;
  }

  entry(page: Buffer, from: number, end: number, value: Uint8Array): string | null {
    if (!this.#follows(page, from, end)) return 'records are out of order';
    if (page[from] === 0) return this.#piece(page, from, end, value);
    if (value.length < headerBytes || value.length > headerBytes + payloadBytesMax) {
      return 'a record has a wrong length';
    }
    const hash = keyBytesHash(page, from, end);
    const [checksum, link, kind] = [wordAt(value, 0), wordAt(value, 4), value[8] as number];
    const payload = value.subarray(headerBytes);
    if (checksumOf(hash, kind, payload) !== checksum) return 'a record has a wrong checksum';
    if (this.#totals === null) {
      if (page.toString('latin1', from, end) !== totalsKey) return 'the totals are lost';
      this.#totals = { ...decodeTotals(payload.slice()), link };
    } else {
      if (link !== this.#hash) return 'records are missing';
      addTo(this.#tally, 1, checksum);
      if (kind !== recordKind.value)
        addTo(this.#longValues, -wordAt(payload, 4), -wordAt(payload, 0));
    }
    this.#hash = hash;
    return null;
  }

  end(transaction: number): string | null {
    const totals = this.#totals;
    if (totals?.transaction !== transaction) return 'the totals are not those of the last batch';
    if (totals.link !== this.#hash) return 'records are missing';
    if (!isSameTally(totals, this.#tally)) return 'records are out of date';
    const areWhole = isSameTally(this.#longValues, { count: 0, sum: 0 });
    return areWhole ? null : 'a long value has a wrong checksum';
  }

  #piece(page: Buffer, from: number, end: number, piece: Uint8Array): string | null {
    const keyEnd = end - pieceNumberBytes;
    if (keyEnd <= from + 1 || piece.length === 0) return 'a long value has a wrong piece';
    const name = page.toString('latin1', from + 1, end);
    const key = name.slice(0, -pieceNumberBytes);
    this.#unfinished = this.#unfinished.filter((value) => name.startsWith(value.key));
    let value = this.#unfinished.find((other) => other.key === key);
    const offset = page.readUIntBE(keyEnd, pieceNumberBytes) * pieceBytes;
    if (offset !== (value?.length ?? 0)) return 'a long value has a wrong piece';
    if (value === undefined) {
      const hash = keyHash(key);
      value = { key, checksum: checksumOf(hash, recordKind.longValue, piece), length: 0 };
      this.#unfinished.push(value);
    } else {
      addTo(this.#longValues, 0, -value.checksum);
      value.checksum = crc32(piece, value.checksum >>> 0) | 0;
    }
    value.length += piece.length;
    addTo(this.#longValues, piece.length, value.checksum);
    return null;
  }

  /** Whether a key sorts after the last key, which it then replaces. */
  #follows(page: Uint8Array, from: number, end: number): boolean {
    const [last, length] = [this.#key, end - from];
    const common = Math.min(length, this.#keyLength);
    let at = 0;
    while (at < common && last[at] === page[from + at]) at++;
    const order =
      at < common ? (page[from + at] as number) - (last[at] as number) : length - this.#keyLength;
    const isInOrder = order > 0 || (order === 0 && this.#mayEqual);
    for (; at < length; at++) last[at] = page[from + at] as number;
    this.#keyLength = length;
    this.#mayEqual = false;
    return isInOrder;
  }
}
