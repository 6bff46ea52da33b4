/**
 * Keys as strings, with one character per byte: U+0000 to U+00FF. Such strings are compared, sorted
 * and hashed natively, in the order of their bytes, and take half the memory of a typed array. They
 * are not readable text: UTF-8 is not decoded here.
 */

import { decodeUtf8, utf8Bytes } from './utf8.ts';

/** Bytes as a string, one character each. */
export type ByteText = string;

/** V8 hashes a longer string by its length alone, so a `Map` or `Set` of such strings is as slow as
 * a list. */
export const hashedCharsMax = 16_383;

/** Most bytes passed to one call of `String.fromCharCode`. Each byte is an argument, and too many
 * arguments would overflow the stack. */
const charsAtOnce = 4096;

/** Converts bytes to a string. */
export function byteText(bytes: Uint8Array): ByteText {
  const { length } = bytes;
  if (length <= charsAtOnce) return charsOf(bytes);
  let text = '';
  for (let at = 0; at < length; at += charsAtOnce) {
    text += charsOf(bytes.subarray(at, at + charsAtOnce));
  }
  return text;
}

/** Converts bytes to a string in one call. It uses `apply`, because spread syntax iterates over the
 * bytes, which is five times as slow. */
function charsOf(bytes: Uint8Array): ByteText {
  // `apply` accepts any array-like of numbers, but its type allows only arrays.
  return String.fromCharCode.apply(null, bytes as unknown as number[]);
}

/** The byte at an offset of a string. In V8, keys are flat, sliced or joined strings. With so many
 * shapes, a loop over `text.charCodeAt(at)` would look up that method again for each character. */
export function byteAt(text: ByteText, at: number): number {
  return String.prototype.charCodeAt.call(text, at);
}

/** Converts a string with one character per byte back to bytes. */
export function textBytes(text: ByteText): Uint8Array {
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < bytes.length; i++) bytes[i] = byteAt(text, i);
  return bytes;
}

const ascii = /^[\0-\x7f]*$/;

/** Encodes text as UTF-8, and returns the bytes as a string with one character per byte. */
export function utf8Text(text: string): ByteText {
  return ascii.test(text) ? text : byteText(utf8Bytes(text));
}

/** Decodes a string that has one character per UTF-8 byte. This is the reverse of `utf8Text`. */
export function fromUtf8Text(text: ByteText): string {
  return ascii.test(text) ? text : (decodeUtf8(textBytes(text)) as string);
}
