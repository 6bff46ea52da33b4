/**
 * Jute, the encoding of ZooKeeper's protocol. Numbers are big-endian. Frames, buffers and strings
 * begin with their length, vectors with their count; −1 means null. Source: zookeeper.jute.
 *
 * Invariant: a length or count from a client allocates nothing before the bytes have arrived.
 */

import { WireError } from '../../../core/base/encoding/wire-error.ts';
import { byteText } from '../../../core/base/text/byte-text.ts';
import { decodeUtf8, encodeUtf8 } from '../../../core/base/text/utf8.ts';
import type { LeaseId } from '../../../service/model/lease-id.ts';

const two32 = 0x1_0000_0000;
const noBytes = new Uint8Array(0);
const noView = new DataView(noBytes.buffer);

/** The reader shrinks its buffer only if more than about this many bytes are spare. Freeing less is
 * not worth a copy. */
const spareBytesMax = 4096;

/** Collects the bytes of a connection, and reads them frame by frame. Bytes that were read are
 * never overwritten, so views of them stay valid. Reading beyond a frame throws WireError. */
export class JuteReader {
  #bytes: Uint8Array = noBytes;
  #view: DataView = noView;
  /** Offsets in the buffer: the next byte to read, the end of the current frame, and the end of all
   * bytes that have arrived. */
  #at = 0;
  #end = 0;
  #filled = 0;

  /** Bytes of the current frame that are not read yet. */
  get remaining(): number {
    return this.#end - this.#at;
  }

  /** The number of bytes that have arrived after the current frame. */
  get waiting(): number {
    return this.#filled - this.#end;
  }

  /** Adds received bytes, which the caller must not change afterwards. The current frame can no
   * longer be read after this call. */
  push(bytes: Uint8Array): void {
    const { waiting } = this;
    if (waiting === 0) return this.#use(bytes, bytes.length);
    if (this.#filled + bytes.length > this.#bytes.length) {
      const larger = new Uint8Array(2 * waiting + bytes.length);
      larger.set(this.#bytes.subarray(this.#end, this.#filled));
      this.#use(larger, waiting);
    }
    this.#bytes.set(bytes, this.#filled);
    this.#filled += bytes.length;
  }

  /** The length of the next frame, bytes; null if its length prefix has not arrived. */
  get nextLength(): number | null {
    return this.waiting < 4 ? null : this.#view.getUint32(this.#end);
  }

  /** Whether the next frame is complete. */
  get hasFrame(): boolean {
    return this.waiting >= 4 + (this.nextLength ?? 0);
  }

  /** The operation code of the request in the next frame; null if the code has not arrived. */
  get nextCode(): number | null {
    return this.waiting < 12 ? null : this.#view.getInt32(this.#end + 8);
  }

  /** Moves to the next frame. @returns false if that frame has not arrived completely. */
  nextFrame(): boolean {
    if (!this.hasFrame) return false;
    this.#at = this.#end + 4;
    this.#end = this.#at + this.#view.getUint32(this.#end);
    return true;
  }

  /** Frees or shrinks the buffer if most of it has been read. The current frame can no longer be
   * read after this call. */
  trim(): void {
    const { waiting } = this;
    if (waiting === 0) this.#use(noBytes, 0);
    else if (this.#bytes.length > 4 * waiting + spareBytesMax) {
      this.#use(new Uint8Array(this.#bytes.subarray(this.#end, this.#filled)), waiting);
    }
  }

  boolean(): boolean {
    return this.#bytes[this.#step(1)] !== 0;
  }

  int(): number {
    return this.#view.getInt32(this.#step(4));
  }

  /** Reads a 64-bit integer: as a number within ±(2⁵³−1), else as a bigint. */
  long(): LeaseId {
    const at = this.#step(8);
    const value = this.#view.getInt32(at) * two32 + this.#view.getUint32(at + 4);
    return Number.isSafeInteger(value) ? value : this.#view.getBigInt64(at);
  }

  /** Reads a byte array, or null. The result is a view of the reader's buffer, not a copy. */
  buffer(): Uint8Array | null {
    const length = this.int();
    if (length === -1) return null;
    const at = this.#step(length);
    return this.#bytes.subarray(at, at + length);
  }

  /** Reads a string. Null is read as an empty string. In ill-formed UTF-8, all bytes but ASCII
   * become U+007F. No path may have that character, just as no path may have the U+FFFD that Java
   * would read. */
  string(): string {
    const length = this.int();
    if (length === -1) return '';
    const at = this.#step(length);
    const text = decodeUtf8(this.#bytes, at, at + length);
    return text ?? byteText(this.#bytes.subarray(at, at + length)).replace(/[^\0-~]/g, '\x7f');
  }

  /** Reads a vector. Null is read as an empty vector.
   * @param item reads one element, and must consume at least one byte */
  vector<T>(item: () => T): readonly T[] {
    const items: T[] = [];
    for (let left = this.int(); left > 0; left--) items.push(item());
    return items;
  }

  #use(bytes: Uint8Array, filled: number): void {
    this.#bytes = bytes;
    this.#view =
      bytes === noBytes ? noView : new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#at = 0;
    this.#end = 0;
    this.#filled = filled;
  }

  #step(count: number): number {
    const at = this.#at;
    if (count < 0 || count > this.#end - at) throw new WireError('a record goes beyond its frame');
    this.#at = at + count;
    return at;
  }
}

/** The initial spare capacity of a writer's buffer, and the largest buffer that a writer keeps
 * while it is empty, bytes. */
const firstBytes = 256;
const keptBytesMax = 32 * 1024;

/** Thrown when the output for a client exceeds a limit, such as the capacity of a `JuteWriter`. */
export class WriterFull extends Error {
  override readonly name = 'WriterFull';
}

/** Writes frames one after the other into a buffer that it reuses. */
export class JuteWriter {
  readonly #bytesMax: number;
  #bytes = noBytes;
  #view = noView;
  #at = 0;
  #frameAt = 0;

  /** @param bytesMax writing more bytes than this between two calls of `take` throws WriterFull */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Bytes written since the last `take`. */
  get length(): number {
    return this.#at;
  }

  /** Removes and returns the bytes that were written. Later writes do not change the returned
   * bytes. */
  take(): Uint8Array {
    const [bytes, length] = [this.#bytes, this.#at];
    this.#at = 0;
    if (bytes.length <= keptBytesMax) return bytes.slice(0, length);
    this.#bytes = noBytes;
    this.#view = noView;
    return bytes.subarray(0, length);
  }

  beginFrame(): void {
    this.#frameAt = this.#step(4);
  }

  endFrame(): void {
    this.#view.setInt32(this.#frameAt, this.#at - this.#frameAt - 4);
  }

  boolean(value: boolean): void {
    const at = this.#step(1);
    this.#bytes[at] = value ? 1 : 0;
  }

  int(value: number): void {
    const at = this.#step(4);
    this.#view.setInt32(at, value);
  }

  long(value: number | bigint): void {
    const at = this.#step(8);
    if (typeof value === 'bigint') return this.#view.setBigInt64(at, value);
    this.#view.setInt32(at, Math.floor(value / two32));
    this.#view.setInt32(at + 4, value | 0);
  }

  /** Writes bytes without a length prefix. */
  raw(bytes: Uint8Array): void {
    const at = this.#step(bytes.length);
    this.#bytes.set(bytes, at);
  }

  buffer(bytes: Uint8Array | null): void {
    this.int(bytes === null ? -1 : bytes.length);
    if (bytes !== null) this.raw(bytes);
  }

  string(text: string): void {
    // Reserve for the worst case: one UTF-16 unit takes at most three bytes in UTF-8.
    const at = this.#step(4 + 3 * text.length);
    this.#at = encodeUtf8(text, this.#bytes, at + 4);
    this.#view.setInt32(at, this.#at - at - 4);
  }

  strings(texts: readonly string[]): void {
    this.int(texts.length);
    for (const text of texts) this.string(text);
  }

  /** Reserves `count` bytes, and grows the buffer if necessary.
   * @returns the offset of the reserved bytes. */
  #step(count: number): number {
    const at = this.#at;
    const end = at + count;
    if (end > this.#bytes.length) {
      if (end > this.#bytesMax) throw new WriterFull(`more than ${this.#bytesMax} bytes`);
      const wanted = Math.max(firstBytes + end, 2 * this.#bytes.length);
      const larger = new Uint8Array(Math.min(wanted, this.#bytesMax));
      larger.set(this.#bytes.subarray(0, at));
      this.#bytes = larger;
      this.#view = new DataView(larger.buffer);
    }
    this.#at = end;
    return at;
  }
}
