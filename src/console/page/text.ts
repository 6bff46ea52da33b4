/**
 * Turns bytes, numbers and times into text for people. Bytes are strings with one character each.
 */

import { textBytes } from '../../base/text/byte-text.ts';
import { decodeUtf8 } from '../../base/text/utf8.ts';
import type { RevisionTime } from '../../proto/generated/json/quorate/console/v1/console.ts';
import type { Space } from './stored.ts';

/** Decodes a string with one character per byte as UTF-8; null: the bytes are not valid UTF-8. */
export function textOf(bytes: string): string | null {
  return /[\x80-\xff]/.test(bytes) ? decodeUtf8(textBytes(bytes)) : bytes;
}

/**
 * Formats bytes as text, with escapes for characters that are invisible or would reorder their
 * neighbours.
 * @param keepsLines whether line breaks and tabs stay unescaped
 */
export function shown(bytes: string, keepsLines = false): string {
  const escaped = (char: string): string => {
    const code = char.codePointAt(0) as number;
    if (keepsLines && (char === '\n' || char === '\t')) return char;
    return code < 256 ? `\\x${hexOf(char)}` : `\\u{${code.toString(16)}}`;
  };
  const text = textOf(bytes);
  return text?.replace(/[\p{Cc}\p{Cf}]/gu, escaped) ?? bytes.replace(/[^ -~]/g, escaped);
}

/** Formats the name of a key, a user or the like. Spaces at its ends would be invisible, so they
 * are escaped too. */
export function shownName(bytes: string): string {
  return shown(bytes).replace(/^ | $/g, '\\x20');
}

/** Formats bytes as two hexadecimal digits each, with spaces between them. */
export function hexOf(bytes: string): string {
  return Array.from(bytes, (char) => char.charCodeAt(0).toString(16).padStart(2, '0')).join(' ');
}

/** Whether a text field can hold these bytes without changing them. */
export function isPlainText(bytes: string): boolean {
  return !/[\0-\x08\x0b-\x1f]/.test(bytes) && textOf(bytes) !== null;
}

/** Formats a number with thousands separators, such as `12,345`. */
export function number(value: number): string {
  return value.toLocaleString('en', { maximumFractionDigits: value < 10 ? 2 : 0 });
}

/** Formats a count with its noun, such as `1 key` or `3 keys`. */
export function counted(count: number, noun: string): string {
  return `${number(count)} ${noun}${count === 1 ? '' : 's'}`;
}

/** Formats a duration in a single unit that suits its length, such as `12 s`. */
export function duration(millis: number): string {
  if (millis < 1000) return `${number(millis)} ms`;
  if (millis < 120_000) return `${number(Math.round(millis / 100) / 10)} s`;
  if (millis < 7_200_000) return `${Math.floor(millis / 60_000)} min`;
  const hours = Math.floor(millis / 3_600_000);
  return hours < 48 ? `${hours} h` : `${number(Math.floor(hours / 24))} days`;
}

/** Formats milliseconds since 1970 as local time, with the date unless it is today. */
export function moment(time: number): string {
  const date = new Date(time);
  const clock = date.toLocaleTimeString('en-GB');
  if (date.toDateString() === new Date().toDateString()) return clock;
  return `${date.toLocaleDateString('en-GB', { dateStyle: 'medium' })}, ${clock}`;
}

/** Formats the estimated time of a revision, such as `about 12:00:05`. A revision that the server
 * has not seen being written may be of any age. */
export function roughly({ time, isBefore }: RevisionTime): string {
  return isBefore ? 'time unknown' : `about ${moment(time)}`;
}

/** Turns a message of the server into a sentence, with a capital letter and a full stop. A name at
 * the beginning is not capitalised. */
export function sentence(line: string): string {
  const isName = /^\S*[\d_.=-]/.test(line);
  const text = isName ? line : line.charAt(0).toUpperCase() + line.slice(1);
  return /[.?!]$/.test(text) ? text : `${text}.`;
}

/** Formats ascending whole numbers with their runs joined, such as `0–3, 7`. */
export function runs(numbers: readonly number[]): string {
  const texts = numbers.map((one, at) => {
    const [follows, isFollowed] = [numbers[at - 1] === one - 1, numbers[at + 1] === one + 1];
    return follows ? (isFollowed ? '' : `–${one}`) : `, ${one}`;
  });
  return texts.join('').slice(2);
}

/** What one entry of a namespace is called: `key` or `znode`. */
export function nounOf(space: Space): string {
  return space.slice(0, -1);
}
