/**
 * Reads records, which are the key-value pairs in LMDB, and verifies each result, including the
 * absence of a key. LMDB checks nothing: after a flipped bit it returns wrong values, skips keys,
 * or finds nothing. So the value of each key in LMDB begins with a header:
 *
 *     checksum  4 bytes, little-endian: CRC-32 of the payload, seeded by key hash and kind
 *     link      4 bytes, little-endian: the hash of the key of the record before this one
 *     kind      1 byte: 0, the payload is the value; 1, it is a long value's checksum and length
 *
 * The links prove that no record is missing between two others, as NSEC records do in DNS (RFC
 * 4034). They form a ring: the first record, which holds the totals, links to the last record.
 *
 * A change rewrites the link of its neighbour. To keep that cheap, a long value is stored outside
 * the ring, in pieces of one page. LMDB would put a whole value into adjacent pages. On a full disk
 * it might find none, however many scattered pages are free.
 */

import { crc32 } from 'node:zlib';
import type { ValueUse } from '../../base/store.ts';
import { byteAt } from '../../base/text/byte-text.ts';
import type { RawCursor } from './lmdb-file.ts';

/** The length of each piece of a long value but the last, bytes: a page without its header. */
export const pieceBytes = 4072;

/** The key of a piece ends in the piece's number, in this many bytes. */
export const pieceNumberBytes = 3;

/** The key of the piece that begins at `offset` of a record's long value. It sorts before all
 * records, so that a copy of the file can add records with LMDB's append, which fills pages
 * completely. */
export function pieceKey(key: string, offset: number): string {
  const number = offset / pieceBytes;
  return `\x00${key}${String.fromCharCode(number >> 16, (number >> 8) & 0xff, number & 0xff)}`;
}

/** The key of the first record, which holds the count and the checksum sum of all other records
 * (record-totals.ts). */
export const totalsKey = '\x01';

/** A key that sorts after the keys of all records. */
const endKey = '\xff';

/** The length of a record's header (checksum, link, kind), which precedes its payload, bytes. */
export const headerBytes = 9;

/** The longest value that is stored within its record, bytes, so that a record fits in one page. A
 * longer value is stored in pieces, under keys of their own. */
export const payloadBytesMax = 4000;

/** What the payload of a record holds: the value itself, or the checksum and the length of a long
 * value, each in 4 bytes. */
export const recordKind = { value: 0, longValue: 1 } as const;

const [fnvBasis, fnvPrime] = [0x811c_9dc5 | 0, 0x0100_0193];

/** The 32-bit FNV-1a hash of a key. Keys that differ in one byte never have the same hash. */
export function keyHash(key: string): number {
  let hash = fnvBasis;
  const { length } = key;
  for (let i = 0; i < length; i++) hash = Math.imul(hash ^ byteAt(key, i), fnvPrime);
  return hash;
}

/** `keyHash` for a key that is the bytes from `from` to `end`. It saves making a string. */
export function keyBytesHash(bytes: Uint8Array, from: number, end: number): number {
  let hash = fnvBasis;
  for (let at = from; at < end; at++) hash = Math.imul(hash ^ (bytes[at] as number), fnvPrime);
  return hash;
}

/** The checksum of a payload or a long value, as a signed number of 32 bits like the hash. */
export function checksumOf(hash: number, kind: number, bytes: Uint8Array): number {
  const seed = hash ^ kind;
  // zlib may ignore the seed if there are no bytes.
  return bytes.length === 0 ? seed : crc32(bytes, seed >>> 0) | 0;
}

/** The signed little-endian number of 32 bits at an offset. */
export function wordAt(bytes: Uint8Array, offset: number): number {
  const low = (bytes[offset] ?? 0) | ((bytes[offset + 1] ?? 0) << 8);
  return low | ((bytes[offset + 2] ?? 0) << 16) | ((bytes[offset + 3] ?? 0) << 24);
}

/** The payloads as views of the addon's buffer, by the length of their record. Making a view takes
 * as long as the step of a cursor. */
const payloadViews: (Uint8Array | undefined)[] = Array.from({
  length: headerBytes + payloadBytesMax + 1,
});

/** A cursor over the store's records that verifies the checksum and the link of each record it
 * moves to. Each method may throw `StoreDamageError`. */
export class RecordCursor {
  key = '';
  hash = 0;
  checksum = 0;
  link = 0;
  kind = 0;
  /** The payload of the current record, as a view of the LMDB addon's buffer. The next read by any
   * cursor overwrites it. */
  payload: Uint8Array = new Uint8Array(0);
  readonly raw: RawCursor;
  /** The direction in which `raw.step()` would move from the current record; null: `raw` is
   * positioned elsewhere, so the next move must seek. */
  #heading: 'up' | 'down' | null = null;

  constructor(raw: RawCursor) {
    this.raw = raw;
  }

  /** Moves to the first record from `key` on, or wraps around to the totals record if there is
   * none. Returns whether the record has exactly this key. */
  seek(key: string): boolean {
    const found = this.raw.seek(key);
    this.#loadUpwards(found);
    if (found === key) return true;
    const below = this.raw.keyBelow(key);
    this.#heading = null;
    const isInGap = below !== null && below < key && (found === null || key < found);
    if (!isInGap || keyHash(below) !== this.link) throw this.#lost();
    return false;
  }

  /** Moves to the next record. After the last record, wraps around to the totals record. */
  next(): void {
    const { key, hash } = this;
    this.#loadUpwards(this.#heading === 'up' ? this.raw.step() : this.raw.seek(`${key}\0`));
    if (this.link !== hash) throw this.#lost();
  }

  /** Moves to the previous record. From the totals record, wraps around to the last record. */
  previous(): void {
    const { key, link } = this;
    if (key === totalsKey) this.#load(this.raw.seekBelow(endKey));
    else this.#load(this.#heading === 'down' ? this.raw.step() : this.raw.seekBelow(key));
    this.#heading = 'down';
    if (this.hash !== link) throw this.#lost();
  }

  /** The value of this record. Call it once, right after a move. */
  value(use: ValueUse = 'kept'): Uint8Array {
    if (this.kind === recordKind.value) return use === 'kept' ? this.payload.slice() : this.payload;
    const checksum = wordAt(this.payload, 0);
    const value = new Uint8Array(this.longValueBytes);
    for (let offset = 0; offset < value.length; offset += pieceBytes) {
      const piece = this.raw.get(pieceKey(this.key, offset));
      if (piece?.length !== Math.min(pieceBytes, value.length - offset)) throw this.#lost();
      value.set(piece, offset);
    }
    if (checksumOf(this.hash, this.kind, value) === checksum) return value;
    throw this.raw.file.damage('a long value has a wrong checksum');
  }

  /** The length of this record's long value; 0: it has none. Read it right after a move. */
  get longValueBytes(): number {
    return this.kind === recordKind.value ? 0 : wordAt(this.payload, 4);
  }

  #loadUpwards(key: string | null): void {
    this.#load(key ?? this.raw.seek(totalsKey));
    this.#heading = 'up';
    if (key === null && this.key !== totalsKey) throw this.#lost();
  }

  #load(key: string | null): void {
    if (key === null) throw this.#lost();
    const { buffer, valueLength } = this.raw;
    if (valueLength < headerBytes || valueLength > headerBytes + payloadBytesMax) {
      throw this.raw.file.damage('a record has a wrong length');
    }
    this.key = key;
    this.hash = keyHash(key);
    this.checksum = wordAt(buffer, 0);
    this.link = wordAt(buffer, 4);
    this.kind = buffer[8] ?? 0;
    payloadViews[valueLength] ??= buffer.subarray(headerBytes, valueLength);
    this.payload = payloadViews[valueLength];
    if (checksumOf(this.hash, this.kind, this.payload) !== this.checksum) {
      throw this.raw.file.damage('a record has a wrong checksum');
    }
  }

  #lost(): Error {
    return this.raw.file.damage('records are missing or out of order');
  }
}
