/**
 * The bytes that a program passes in: text as UTF-8, and arrays. A program may change an array as
 * soon as its call has returned, so everything that is kept longer is a copy. Copies are plain
 * Uint8Arrays, next to each other in larger buffers that nothing else writes to.
 */

import * as v from 'valibot';
import { text, wrong } from '../../../core/base/arguments.ts';
import { ByteWriter } from '../../../core/base/encoding/byte-writer.ts';
import { QuorateError } from '../../../core/base/errors.ts';
import { commandBytesMax } from '../../../core/base/limits.ts';
import { isOneLine } from '../../../core/base/text/one-line.ts';
import { utf8Length } from '../../../core/base/text/utf8.ts';
import { keyBytesMax, streamNameBytesMax } from '../../model/limits.ts';
import type { Data } from '../types/calls.ts';

/**
 * Copies of a program's bytes share buffers of this size, because an array of its own costs a
 * microsecond. The buffers are small, because one key that is kept keeps its whole buffer in
 * memory.
 */
const pieceBytes = 16 * 1024;

/** A copy of more bytes than this gets a buffer of its own. */
const sharingBytesMax = pieceBytes / 4;

const encoder = new TextEncoder();

/**
 * The getter of a typed array's `Symbol.toStringTag`. Unlike `instanceof`, it recognizes the
 * Uint8Arrays of every JavaScript context, and it rejects objects that only look like one.
 */
const typeOfArray = Object.getOwnPropertyDescriptor(
  Object.getPrototypeOf(Uint8Array.prototype),
  Symbol.toStringTag,
)?.get as (this: unknown) => string | undefined;

const pieces = new ByteWriter(pieceBytes);

/** The schema of a string or a Uint8Array. */
const textOrArray = v.custom<Data>(
  (data) => typeof data === 'string' || typeOfArray.call(data) === 'Uint8Array',
  'text or a Uint8Array; JSON.stringify makes text, Uint8Array.from bytes',
);

/** The schema of data: encodes text as UTF-8. An array is not copied, so use it within the call. */
export const bytes = v.pipe(textOrArray, v.transform(bytesOf));

/** The schema of data that is kept after the call: encodes text as UTF-8, and copies an array. */
export const ownBytes = v.pipe(textOrArray, v.transform(ownBytesOf));

/** The schema of a key of the store: text or bytes, not empty. */
export const key = keyFrom(1);

/** The schema of a key prefix or the start of a range. Unlike a key, it may be empty. */
export const prefix = keyFrom(0);

/** The schema of one line of text with `least` to `most` bytes of UTF-8. */
export function line(least: number, most: number) {
  const checked = (given: string): string => {
    // Each character has at least one byte, so very long text is rejected without counting bytes.
    checkLength(given.length > most ? given.length : utf8Length(given), least, most);
    if (isOneLine(given)) return given;
    throw wrong('must be one line of valid Unicode, without tabs or other control characters');
  };
  return v.pipe(text, v.transform(checked));
}

/** The name of a stream or a consumer group. */
export const streamName = line(1, streamNameBytesMax);

/** Copies an array. */
export function copied(array: Uint8Array): Uint8Array {
  if (array.length > sharingBytesMax) return new Uint8Array(array);
  pieces.raw(array);
  return pieces.finish();
}

function keyFrom(least: number) {
  const checked = (data: Data): Uint8Array => {
    const read = bytesOf(data);
    checkLength(read.length, least, keyBytesMax);
    return read === data ? copied(read) : read;
  };
  return v.pipe(textOrArray, v.transform(checked));
}

function checkLength(length: number, least: number, most: number): void {
  if (length >= least && length <= most) return;
  throw wrong(`must have ${least} to ${most} bytes, not ${length}`);
}

function bytesOf(data: Data): Uint8Array {
  if (typeof data === 'string') return encoded(data);
  // An array whose memory was transferred to another thread looks empty. `at` throws for such an
  // array, which would otherwise be written as empty data.
  if (data.length === 0) data.at(0);
  return data;
}

function ownBytesOf(data: Data): Uint8Array {
  return typeof data === 'string' ? encoded(data) : copied(bytesOf(data));
}

function encoded(text: string): Uint8Array {
  const { length } = text;
  if (length > commandBytesMax) {
    const most = `a write has at most ${commandBytesMax} bytes`;
    throw new QuorateError('TOO_LARGE', `a text of ${length} characters: ${most}`);
  }
  // UTF-8 cannot encode a lone surrogate. A replacement character could make two keys equal.
  if (!text.isWellFormed()) throw wrong('has half a character (a lone surrogate)');
  // One UTF-16 code unit takes at most three bytes of UTF-8.
  if (3 * length > sharingBytesMax) return encoder.encode(text);
  pieces.utf8(text, sharingBytesMax, 'text');
  return pieces.finish().subarray(Uint32Array.BYTES_PER_ELEMENT);
}
