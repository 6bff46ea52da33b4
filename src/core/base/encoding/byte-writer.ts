/**
 * Writes numbers, bytes and strings one after the other into a slab, which is a large buffer that
 * many messages share. `finish` returns the written bytes as a view, and the next message follows
 * in the same slab. So a run of small messages costs one allocation and no copy, and is contiguous
 * in memory. Returned bytes are never changed. All numbers are little-endian. Counters are u64 and
 * must be safe integers, because they are read back as numbers.
 */

import { encodeUtf8, utf8Length } from '../text/utf8.ts';
import { checkLength, WireError } from './wire-error.ts';

const two32 = 0x1_0000_0000;

/** The default size of a shared buffer (slab), bytes. It is large enough that the messages of a
 * busy turn of the event loop need only one allocation. */
const slabBytesDefault = 64 * 1024;

/** The room that a larger slab has for the fields after a long value, bytes. Without it, these
 * would have the value copied again. */
const tailBytes = 256;

/** Encodes messages into shared buffers (slabs), and allocates a new slab when one is full. */
export class ByteWriter {
  readonly #slabBytes: number;
  #bytes: Uint8Array;
  #view: DataView;
  /** The offset in the buffer at which the unfinished message starts. */
  #start = 0;
  /** The offset in the buffer at which the next byte is written. */
  #at = 0;

  /**
   * @param slabBytes how much to allocate at a time, bytes; a larger message gets a larger slab.
   * @param firstBytes the size of the first slab, bytes. Make it smaller if most writers write
   * little.
   */
  constructor(slabBytes: number = slabBytesDefault, firstBytes: number = slabBytes) {
    this.#slabBytes = slabBytes;
    this.#bytes = new Uint8Array(firstBytes);
    this.#view = new DataView(this.#bytes.buffer);
  }

  /** Bytes written since the last `finish`. */
  get length(): number {
    return this.#at - this.#start;
  }

  /** Returns everything since the last `finish`, as a view that never changes. */
  finish(): Uint8Array {
    const done = this.#bytes.subarray(this.#start, this.#at);
    this.#start = this.#at;
    return done;
  }

  /** Returns everything since the last `finish`, and continues the message. The view changes only
   * if `discard` follows. @param from how many bytes to leave out at the beginning */
  unfinished(from = 0): Uint8Array {
    return this.#bytes.subarray(this.#start + from, this.#at);
  }

  /** Forgets everything since the last `finish`. */
  discard(): void {
    this.#at = this.#start;
  }

  /** Makes space for `count` more bytes, so that they are in one slab. */
  ensure(count: number): void {
    if (this.#at + count > this.#bytes.length) this.#grow(count);
  }

  u8(value: number): void {
    checkRange(value, 0xff);
    this.ensure(1);
    this.#bytes[this.#at++] = value;
  }

  u16(value: number): void {
    checkRange(value, 0xffff);
    this.ensure(2);
    this.#view.setUint16(this.#at, value, true);
    this.#at += 2;
  }

  u32(value: number): void {
    checkRange(value, 0xffff_ffff);
    this.ensure(4);
    this.#view.setUint32(this.#at, value, true);
    this.#at += 4;
  }

  /** @throws WireError unless `value` is a whole number in 0 … 2⁵³−1. */
  u64(value: number): void {
    checkRange(value, Number.MAX_SAFE_INTEGER);
    this.ensure(8);
    this.#view.setUint32(this.#at, value % two32, true);
    this.#view.setUint32(this.#at + 4, Math.floor(value / two32), true);
    this.#at += 8;
  }

  /** @throws WireError unless `value` is a safe integer, or a bigint of 64 bits with a sign. */
  i64(value: number | bigint): void {
    if (typeof value === 'number' && value >= 0) {
      this.u64(value);
      return;
    }
    const fits =
      typeof value === 'number' ? Number.isSafeInteger(value) : BigInt.asIntN(64, value) === value;
    if (!fits) throw new WireError(`${value} is not a whole number of 64 bits`);
    this.ensure(8);
    this.#view.setBigInt64(this.#at, BigInt(value), true);
    this.#at += 8;
  }

  /** A whole number in 0 … 2⁵³−1, in one to eight bytes of seven bits, the lowest first
   * (LEB128). */
  varint(value: number): void {
    checkRange(value, Number.MAX_SAFE_INTEGER);
    this.ensure(8);
    const into = this.#bytes;
    let rest = value;
    // JavaScript's `&` gives the right low bits of any safe integer, but `>>>` would lose the bits
    // above 32. So the loop divides instead of shifting.
    for (; rest > 0x7f; rest = Math.floor(rest / 0x80)) into[this.#at++] = (rest & 0x7f) | 0x80;
    into[this.#at++] = rest;
  }

  /** A string of characters up to U+00FF, one byte each, without a length. */
  latin1(value: string): void {
    this.ensure(value.length);
    const into = this.#bytes;
    for (let i = 0; i < value.length; i++) into[this.#at + i] = value.charCodeAt(i);
    this.#at += value.length;
  }

  /** Writes bytes without a length prefix, so the reader must know their length. */
  raw(value: Uint8Array): void {
    this.ensure(value.length);
    this.#bytes.set(value, this.#at);
    this.#at += value.length;
  }

  /**
   * A u32 length, then the bytes.
   * @param name what the bytes are, for the error.
   * @throws WireError when there are more than `bytesMax`.
   */
  bytes(value: Uint8Array, bytesMax: number, name: string): void {
    this.u32(checkLength(value.length, bytesMax, name));
    this.raw(value);
  }

  /**
   * A u32 length in bytes, then the string as UTF-8.
   * @param name what the string is, for the error.
   * @throws WireError when it takes more than `bytesMax` bytes.
   */
  utf8(value: string, bytesMax: number, name: string): void {
    const count = checkLength(utf8Length(value), bytesMax, name);
    this.u32(count);
    this.ensure(count);
    this.#at = encodeUtf8(value, this.#bytes, this.#at);
  }

  #grow(count: number): void {
    const unfinished = this.length;
    // The buffer doubles. Otherwise a message that grows byte by byte would be copied again and
    // again, in quadratic time.
    const space = Math.max(this.#slabBytes, 2 * unfinished + count + tailBytes);
    const next = new Uint8Array(space);
    next.set(this.#bytes.subarray(this.#start, this.#at));
    this.#bytes = next;
    this.#view = new DataView(next.buffer);
    this.#start = 0;
    this.#at = unfinished;
  }
}

function checkRange(value: number, max: number): void {
  if (!(Number.isSafeInteger(value) && value >= 0 && value <= max)) {
    throw new WireError(`${value} is not a whole number in 0 … ${max}`);
  }
}
