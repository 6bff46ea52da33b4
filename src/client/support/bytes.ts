/**
 * The bytes that a program passes in: text as UTF-8, and arrays. A program may change an array as
 * soon as its call has returned, so everything that is kept longer is a copy. Copies are plain
 * Uint8Arrays, next to each other in larger buffers that nothing else writes to.
 */

import * as v from 'valibot';
import { text, wrong } from '../../base/arguments.js';
import { ByteWriter } from '../../base/encoding/byte-writer.js';
import { QuorateError } from '../../base/errors.js';
import { commandBytesMax, keyBytesMax, streamNameBytesMax } from '../../base/limits.js';
import { isOneLine } from '../../base/text/one-line.js';
import { utf8Length } from '../../base/text/utf8.js';
import type { Data } from '../types/calls.js';

/** Copies share buffers of this size, because an array of its own costs a microsecond. The buffers
 * are small, because one key that is kept keeps its whole buffer in memory. */
const pieceBytes = 16 * 1024;

/** A larger copy has memory of its own. */
const sharingBytesMax = pieceBytes / 4;

const encoder = new TextEncoder();

/** Recognizes the Uint8Arrays of every JavaScript context, and nothing that only looks like one. */
const typeOfArray = Object.getOwnPropertyDescriptor(
  Object.getPrototypeOf(Uint8Array.prototype),
  Symbol.toStringTag,
)?.get as (this: unknown) => string | undefined;

const pieces = new ByteWriter(pieceBytes);

/** Text or an array. */
const textOrArray = v.custom<Data>(
  (data) => typeof data === 'string' || typeOfArray.call(data) === 'Uint8Array',
  'text or a Uint8Array; JSON.stringify makes text, Uint8Array.from bytes',
);

/** Encodes text. Returns an array as it is, to be used within the call or copied. */
export const bytes = v.pipe(textOrArray, v.transform(bytesOf));

/** The same, but an array is copied. */
export const ownBytes = v.pipe(textOrArray, v.transform(ownBytesOf));

/** A key. */
export const key = keyFrom(1);

/** The beginning of keys, or of a range of them. */
export const prefix = keyFrom(0);

/** One line of text. */
export function line(least: number, most: number) {
  const checked = (given: string): string => {
    // No character has less than a byte: very long text is rejected without counting.
    checkLength(given.length > most ? given.length : utf8Length(given), least, most);
    if (isOneLine(given)) return given;
    throw wrong('must be one line of whole characters');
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
  // The array's memory may have been transferred to another thread. This throws then.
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
  // UTF-8 has no half characters. A substitute could make two keys equal.
  if (!text.isWellFormed()) throw wrong('has half a character (a lone surrogate)');
  // A character of a string has at most three bytes.
  if (3 * length > sharingBytesMax) return encoder.encode(text);
  pieces.utf8(text, sharingBytesMax, 'text');
  return pieces.finish().subarray(Uint32Array.BYTES_PER_ELEMENT);
}
