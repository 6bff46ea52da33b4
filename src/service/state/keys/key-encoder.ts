/**
 * Writes the keys of a range as a repeated field of a protobuf message, while the range is scanned.
 * So no key is kept as an object: building those objects, and encoding them with the generated
 * codecs, takes twice as long as the scan. Source: protobuf.dev, "Encoding".
 *
 * Invariant: the encoder keeps no reference to a value, so values may be borrowed from the store.
 */

import { clientWriteBytesMax } from '../../../core/base/limits.ts';
import { type ByteText, byteAt, textBytes } from '../../../core/base/text/byte-text.ts';
import type { EncodedKeys } from '../../model/data.ts';
import type { KeyFields } from '../commands/key-commands.ts';
import { type KeyVersion, noBytes } from './key-version.ts';

/** The lengths of an encoder's buffers, bytes. The first is short, because most ranges are. Each
 * further buffer is `bufferGrowth` times as long as the buffer before, up to what a client gets
 * in one write. */
const bufferBytes = { first: 1024, most: clientWriteBytesMax };
const bufferGrowth = 4;

/** Protobuf's wire types, which are the low three bits of a field's tag. */
const wireType = { varint: 0, bytes: 2 };

/** Encodes the keys of one answer. As proto3 prescribes, an empty value and the lease 0 are left
 * out. All other fields of a live key are never empty or 0. */
export class KeyEncoder {
  #count = 0;
  readonly #fields: KeyFields;
  readonly #parts: Uint8Array[] = [];
  #buffer: Uint8Array = noBytes;
  /** The offset in the buffer at which the next byte is written. */
  #at = 0;
  #lastKey: ByteText = '';
  /** The lease of the last key that had one, and its encoded field. Neighbouring keys often share a
   * lease, and encoding 64 bits takes a bigint. */
  #lease: KeyVersion['lease'] = 0;
  #leaseField: readonly number[] = [];

  constructor(fields: KeyFields) {
    this.#fields = fields;
  }

  /** Appends a live key with this value. */
  add(version: KeyVersion, value: Uint8Array): void {
    const bytes = this.lengthOf(version, value.length);
    this.#ensure(headBytes(bytes) + bytes);
    this.#head(this.#fields.list, wireType.bytes, bytes);
    this.#write(version, value);
    this.#lastKey = version.key;
    this.#count += 1;
  }

  /** Encodes a live key as a message of its own. Do not use it together with `add`. */
  alone(version: KeyVersion, value: Uint8Array): Uint8Array {
    // Without this, `#ensure` would keep all buffers for `finish`.
    if (this.#parts.length > 0) this.#parts.length = 0;
    this.#ensure(this.lengthOf(version, value.length));
    const start = this.#at;
    this.#write(version, value);
    return this.#buffer.subarray(start, this.#at);
  }

  /** The length of the message of a live key, bytes. */
  lengthOf({ key, createRevision, modRevision, version, lease }: KeyVersion, valueBytes: number) {
    if (lease !== 0 && lease !== this.#lease) this.#encodeLease(lease);
    return (
      headBytes(key.length) +
      key.length +
      headBytes(createRevision) +
      headBytes(modRevision) +
      headBytes(version) +
      (valueBytes === 0 ? 0 : headBytes(valueBytes) + valueBytes) +
      (lease === 0 ? 0 : this.#leaseField.length)
    );
  }

  /** Returns all keys that were added. No key may be added afterwards. */
  finish(): EncodedKeys {
    this.#endPart();
    return { parts: this.#parts, count: this.#count, lastKey: textBytes(this.#lastKey) };
  }

  /** Writes the fields of a key. `lengthOf` must have encoded its lease. */
  #write({ key, createRevision, modRevision, version, lease }: KeyVersion, value: Uint8Array) {
    const fields = this.#fields;
    const keyBytes = key.length;
    const valueBytes = value.length;
    this.#head(fields.key, wireType.bytes, keyBytes);
    const into = this.#buffer;
    const keyAt = this.#at;
    for (let i = 0; i < keyBytes; i++) into[keyAt + i] = byteAt(key, i);
    this.#at += keyBytes;
    this.#head(fields.createRevision, wireType.varint, createRevision);
    this.#head(fields.modRevision, wireType.varint, modRevision);
    this.#head(fields.version, wireType.varint, version);
    if (valueBytes > 0) {
      this.#head(fields.value, wireType.bytes, valueBytes);
      into.set(value, this.#at);
      this.#at += valueBytes;
    }
    if (lease !== 0) for (const byte of this.#leaseField) into[this.#at++] = byte;
  }

  /** Writes the tag of a field, and its number or its length. */
  #head(field: number, type: number, number: number): void {
    const into = this.#buffer;
    let at = this.#at;
    let rest = number;
    into[at++] = (field << 3) | type;
    // The loop divides, because a shift would lose the bits of a revision above 32.
    for (; rest > 0x7f; rest = Math.floor(rest / 0x80)) into[at++] = (rest & 0x7f) | 0x80;
    into[at++] = rest;
    this.#at = at;
  }

  #encodeLease(lease: KeyVersion['lease']): void {
    const field = [(this.#fields.lease << 3) | wireType.varint];
    let rest = BigInt.asUintN(64, BigInt(lease));
    for (; rest > 0x7fn; rest >>= 7n) field.push(Number(rest & 0x7fn) | 0x80);
    field.push(Number(rest));
    this.#lease = lease;
    this.#leaseField = field;
  }

  #ensure(bytes: number): void {
    const { length } = this.#buffer;
    if (this.#at + bytes <= length) return;
    this.#endPart();
    const usual = Math.min(bufferGrowth * length || bufferBytes.first, bufferBytes.most);
    this.#buffer = new Uint8Array(Math.max(bytes, usual));
    this.#at = 0;
  }

  #endPart(): void {
    const part = this.#buffer.subarray(0, this.#at);
    // The memory budget for clients counts only the part, so a long buffer must not be much longer.
    const isWasteful = this.#buffer.length - part.length > bufferBytes.most / 8;
    if (part.length > 0) this.#parts.push(isWasteful ? part.slice() : part);
  }
}

/** The length of a field's tag, and of the number or length that follows the tag, bytes. */
function headBytes(number: number): number {
  let bytes = 2;
  for (let limit = 0x80; number >= limit; limit *= 0x80) bytes += 1;
  return bytes;
}
