/**
 * Reads what `ByteWriter` wrote. Every step is checked against the end of the view, and every
 * length against a limit before anything is allocated. So hostile bytes cost at most their own
 * size. Byte fields are views of the input, not copies. Only WireError is thrown.
 */

import { decodeUtf8 } from '../text/utf8.ts';
import { checkLength, WireError } from './wire-error.ts';

const two32 = 0x1_0000_0000;

/** The largest upper half of a u64 that a double represents exactly: 2²¹ − 1. */
const highMax = 0x1f_ffff;

/** A reader over bytes start … end−1 of an array. */
export class ByteReader {
  readonly #bytes: Uint8Array;
  readonly #end: number;
  #at: number;

  constructor(bytes: Uint8Array, start = 0, end: number = bytes.length) {
    if (start < 0 || end > bytes.length || start > end) {
      throw new WireError(`cannot read ${start} … ${end} of ${bytes.length} bytes`);
    }
    this.#bytes = bytes;
    this.#at = start;
    this.#end = end;
  }

  /** Offset of the next byte in the array given to the constructor. */
  get position(): number {
    return this.#at;
  }

  /** Bytes not read yet. */
  get remaining(): number {
    return this.#end - this.#at;
  }

  /** Reads a little-endian int32 byte by byte. Creating a DataView for it would take longer than
   * reading a whole small message. */
  #int32At(at: number): number {
    const bytes = this.#bytes;
    const low = (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
    return low | ((bytes[at + 2] as number) << 16) | ((bytes[at + 3] as number) << 24);
  }

  /** Reads an unsigned LEB128 number, as `ByteWriter.varint` writes it. */
  varint(): number {
    const first = this.u8();
    if (first < 0x80) return first;
    let value = first & 0x7f;
    for (let unit = 0x80; unit < 2 ** 56; unit *= 0x80) {
      const byte = this.u8();
      if (byte === 0) throw new WireError('a number with more bytes than it needs');
      value += (byte & 0x7f) * unit;
      if (byte < 0x80 && value <= Number.MAX_SAFE_INTEGER) return value;
    }
    throw new WireError(`a number before byte ${this.#at} is above 2^53 - 1`);
  }

  u8(): number {
    return this.#bytes[this.#step(1)] as number;
  }

  u16(): number {
    const at = this.#step(2);
    return (this.#bytes[at] as number) | ((this.#bytes[at + 1] as number) << 8);
  }

  u32(): number {
    return this.#int32At(this.#step(4)) >>> 0;
  }

  /** @throws WireError for a number above 2⁵³−1: rejected, never rounded. */
  u64(): number {
    const at = this.#step(8);
    const high = this.#int32At(at + 4) >>> 0;
    if (high > highMax) throw new WireError(`a number at byte ${at} is above 2^53 - 1`);
    return high * two32 + (this.#int32At(at) >>> 0);
  }

  /** A signed number of 64 bits: a bigint only outside ±(2⁵³−1). */
  i64(): number | bigint {
    const at = this.#step(8);
    const high = this.#int32At(at + 4);
    const low = this.#int32At(at) >>> 0;
    const value = high * two32 + low;
    return Number.isSafeInteger(value) ? value : (BigInt(high) << 32n) + BigInt(low);
  }

  /** The next `count` bytes as a view. */
  raw(count: number): Uint8Array {
    const at = this.#step(count);
    return this.#bytes.subarray(at, at + count);
  }

  /** Marks all bytes as read.
   * @returns the whole underlying array, for a caller that decodes it by other means */
  takeAll(): Uint8Array {
    this.#at = this.#end;
    return this.#bytes;
  }

  /**
   * A u32 length and as many bytes, as a view.
   * @throws WireError when the length is above `bytesMax` or beyond the end.
   */
  bytes(bytesMax: number, name: string): Uint8Array {
    return this.raw(checkLength(this.u32(), bytesMax, name));
  }

  /**
   * A u32 length in bytes and a string.
   * @throws WireError when it is too long, beyond the end or not well-formed UTF-8.
   */
  utf8(bytesMax: number, name: string): string {
    const count = checkLength(this.u32(), bytesMax, name);
    const at = this.#step(count);
    const text = decodeUtf8(this.#bytes, at, at + count);
    if (text === null) throw new WireError(`${name} is not well-formed UTF-8`);
    return text;
  }

  /** Steps over the next `count` bytes if they all are `byte`. @returns whether they are */
  skipRun(byte: number, count: number): boolean {
    if (count > this.remaining) return false;
    for (let at = this.#at; at < this.#at + count; at++) if (this.#bytes[at] !== byte) return false;
    this.#at += count;
    return true;
  }

  /** Steps over `count` bytes. */
  skip(count: number): void {
    this.#step(count);
  }

  /** @throws WireError when bytes are left: the message has another form, or a newer version. */
  expectEnd(name: string): void {
    if (this.#at !== this.#end) throw new WireError(`${name} has ${this.remaining} bytes too many`);
  }

  #step(count: number): number {
    const at = this.#at;
    // The condition is negated so that a count of NaN is rejected as well.
    if (!(count >= 0 && count <= this.#end - at)) {
      throw new WireError(`${count} bytes wanted at byte ${at}, ${this.remaining} are left`);
    }
    this.#at = at + count;
    return at;
  }
}
