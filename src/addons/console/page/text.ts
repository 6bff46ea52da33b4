/**
 * Turns bytes, numbers and times into text for people. Bytes are strings with one character each.
 */

import { textBytes, utf8Text } from '../../../core/base/text/byte-text.ts';
import { decodeUtf8 } from '../../../core/base/text/utf8.ts';
import type { RevisionTime } from '../../../proto/generated/json/quorate/console/v1/console.ts';

/** Decodes a string with one character per byte as UTF-8; null: the bytes are not valid UTF-8. */
export function textOf(bytes: string): string | null {
  return /[\x80-\xff]/.test(bytes) ? decodeUtf8(textBytes(bytes)) : bytes;
}

/** Patterns for the scripts whose spelling needs no joiners, for a letter of any other script, and
 * for a letter that is written from right to left. */
const unjoined = String.raw`[\p{sc=Latn}\p{sc=Grek}\p{sc=Cyrl}\p{sc=Hani}\p{sc=Zinh}]`;
const joining = String.raw`[[\p{L}\p{M}]--${unjoined}]\p{M}{0,3}`;
const rightToLeft = String.raw`[\p{sc=Arab}\p{sc=Hebr}]`;

/** Matches a control or format character. The group has those that are part of ordinary text: the
 * joiners in emoji and in scripts such as Persian, regional flags, and marks beside Arabic or
 * Hebrew. Elsewhere, as between Latin letters, they would make two names look the same. */
const invisible = new RegExp(
  String.raw`(?=[\p{Cc}\p{Cf}\u{1f3f4}])(?:(` +
    [
      String.raw`(?<=[\p{ExtPict}\p{EMod}]\ufe0f?)\u200d(?=\p{ExtPict})`,
      String.raw`\u{1f3f4}(?:[\u{e0061}-\u{e007a}]{4,6}\u{e007f})?`,
      String.raw`(?<=${joining})[\u200c\u200d]`,
      String.raw`(?<=${rightToLeft})[\u200e\u200f\u061c]|[\u200e\u200f\u061c](?=${rightToLeft})`,
    ].join('|') +
    String.raw`)|[\p{Cc}\p{Cf}])`,
  'gv',
);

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
  if (text === null) return bytes.replace(/[^ -~]/g, escaped);
  return text.replace(invisible, (char, ordinary?: string) => ordinary ?? escaped(char));
}

/** Formats a part of a value for a list, on one line. */
export function flat(bytes: string): string {
  return shown(bytes.replace(/\r?\n|\t/g, ' '));
}

/** Formats the name of a key, a user or the like. Spaces at its ends would be invisible, so they
 * are escaped too. */
export function shownName(bytes: string): string {
  return shown(bytes).replace(/^ | $/g, '\\x20');
}

/** Like `shown`, for text that arrives decoded. */
export function shownText(text: string, keepsLines = false): string {
  return shown(utf8Text(text), keepsLines);
}

/** Formats bytes as two hexadecimal digits each, with spaces between them. */
export function hexOf(bytes: string): string {
  return Array.from(bytes, (char) => char.charCodeAt(0).toString(16).padStart(2, '0')).join(' ');
}

/** How all lines of a text end; null: they end in different ways. */
export function lineEndOf(bytes: string): '\n' | '\r\n' | null {
  if (!bytes.includes('\r')) return '\n';
  return /\r(?!\n)|(?<!\r)\n/.test(bytes) ? null : '\r\n';
}

/** Whether bytes are text for people, however its lines end. */
export function isText(bytes: string): boolean {
  return !/[\0-\x08\x0b\x0c\x0e-\x1f]/.test(bytes) && textOf(bytes) !== null;
}

/** Stands for a carriage return in a text field, if the lines of a value end in different ways. The
 * field itself would turn a carriage return into a line feed. */
export const returnSign = '\u240d';

/** Whether a text field can hold these bytes without changing them. */
export function isPlainText(bytes: string): boolean {
  return isText(bytes) && (lineEndOf(bytes) !== null || !textOf(bytes)?.includes(returnSign));
}

/** The content of a text field for plain text. */
export function fieldText(bytes: string): string {
  const isMixed = lineEndOf(bytes) === null;
  return (textOf(bytes) ?? '').replaceAll('\r', isMixed ? returnSign : '');
}

/** The bytes that a text field stands for. @param lineEnd that of the value that it began with */
export function fieldBytes(text: string, lineEnd: ReturnType<typeof lineEndOf>): string {
  return utf8Text(lineEnd ? text.replaceAll('\n', lineEnd) : text.replaceAll(returnSign, '\r'));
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
export function nounOf(space: string): string {
  return space.slice(0, -1);
}
