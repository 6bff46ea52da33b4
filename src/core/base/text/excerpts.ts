/**
 * Finds and cuts text in bytes that are usually UTF-8, but need not be.
 *
 * Invariant: a character is changed or kept as a whole, never byte by byte.
 */

import { type ByteText, byteText, textBytes } from './byte-text.ts';

/** The characters of two bytes end here. They include the Latin, Greek and Cyrillic letters. */
const twoBytesEnd = 0x800;

/** The lower case of each character below `twoBytesEnd`, unless that has another length in UTF-8.
 * The way over the upper case joins the two forms of the Greek sigma. */
const lowerCase = Uint16Array.from({ length: twoBytesEnd }, (_, code) => {
  const lower = String.fromCharCode(code).toUpperCase().toLowerCase();
  const to = lower.charCodeAt(0);
  return lower.length === 1 && to < twoBytesEnd && to < 0x80 === code < 0x80 ? to : code;
});

const isContinuation = (byte = 0): boolean => (byte & 0xc0) === 0x80;

/** Turns letters into lower case. Every character keeps its position. */
function folded(text: ByteText): ByteText {
  const bytes = textBytes(text);
  for (let at = 0; at < bytes.length; at++) {
    const [first, second] = [bytes[at] as number, bytes[at + 1] ?? 0];
    if (first < 0x80) bytes[at] = lowerCase[first] as number;
    else if (first >= 0xc2 && first < 0xe0 && isContinuation(second)) {
      const code = lowerCase[((first & 0x1f) << 6) | (second & 0x3f)] as number;
      bytes[at] = 0xc0 | (code >> 6);
      bytes[at + 1] = 0x80 | (code & 0x3f);
    }
  }
  return byteText(bytes);
}

/** Returns a function that finds the first position of `wanted` in either case; -1: none. */
export function finderOf(wanted: ByteText): (text: ByteText) => number {
  // `toLowerCase` is faster. It garbles the bytes above 0x7f, which cannot match ASCII anyway.
  const fold = /[\x80-\xff]/.test(wanted) ? folded : (text: ByteText) => text.toLowerCase();
  const lower = fold(wanted);
  return (text) => fold(text).indexOf(lower);
}

/** Like `slice`, but each end moves back to the start of the character in which it lies. */
export function excerpt(text: ByteText, from: number, end: number): ByteText {
  const startOf = (at: number): number =>
    [at, at - 1, at - 2, at - 3].find((one) => !isContinuation(text.charCodeAt(one))) ?? at;
  return text.slice(Math.max(0, startOf(from)), Math.max(0, startOf(end)));
}
