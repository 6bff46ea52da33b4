/**
 * Passes long values on without a copy. A message or a write to the log then has several parts, one
 * of which is the value itself. Besides its own time, each copy brings the next full collection of
 * garbage nearer, which V8 does after every 64 MB of new buffers.
 *
 * Invariant: a value that was passed never changes.
 */

import { ByteWriter } from './byte-writer.ts';
import { joinBytes, lengthOf } from './join-bytes.ts';

/** A value of this many bytes is passed. A part of its own costs about as much as copying that. */
const passedBytesMin = 32 * 1024;

/** Whether a value is so long that it is passed, and not copied. */
export function isLong(value: Uint8Array): boolean {
  return value.length >= passedBytesMin;
}

/** How many bytes a `PartsWriter` copies for a value. */
export function copiedLengthOf(value: Uint8Array): number {
  return isLong(value) ? 0 : value.length;
}

/** Bytes that lie in several arrays. */
export class ByteParts {
  readonly parts: readonly Uint8Array[];
  readonly length: number;

  constructor(parts: readonly Uint8Array[]) {
    this.parts = parts;
    this.length = lengthOf(parts);
  }
}

/** Bytes to send: in one array, or in parts if they have a long value. */
export type Payload = Uint8Array | ByteParts;

/** The arrays of a payload, in order. */
export function partsOf(payload: Payload): readonly Uint8Array[] {
  return payload instanceof ByteParts ? payload.parts : [payload];
}

/** A payload in one array, which is a copy if the payload has parts. */
export function wholeOf(payload: Payload): Uint8Array {
  return payload instanceof ByteParts ? joinBytes(payload.parts) : payload;
}

/** A writer that passes long values. Use `take` instead of `finish`, and `totalLength` instead of
 * `length`. */
export class PartsWriter extends ByteWriter {
  #parts: Uint8Array[] = [];

  /** Bytes written since the last `take`. */
  get totalLength(): number {
    return lengthOf(this.#parts) + this.length;
  }

  override raw(value: Uint8Array): void {
    if (!isLong(value)) return super.raw(value);
    if (this.length > 0) this.#parts.push(this.finish());
    this.#parts.push(value);
  }

  override discard(): void {
    super.discard();
    if (this.#parts.length > 0) this.#parts = [];
  }

  /** Returns everything since the last `take`. */
  take(): Payload {
    const parts = this.#parts;
    if (parts.length === 0) return this.finish();
    this.#parts = [];
    if (this.length > 0) parts.push(this.finish());
    return new ByteParts(parts);
  }
}
