/**
 * How bytes are written on the command line: one notation for what people read and for what
 * commands take. Text is written as it is, other bytes as `base64:…`. A value or record that has
 * control characters, or spaces at an end, is written as a JSON string, so that people can read it;
 * a key is `base64:…` then too. `--json` has a form of its own (printable.ts).
 *
 * Invariant: what is printed is one line and means exactly one sequence of bytes; `keyOf` and
 * `dataOf` return these bytes.
 */

import { unlessThrown } from '../../../core/base/errors.ts';
import { printable } from '../../../core/base/text/one-line.ts';
import { decodeUtf8 } from '../../../core/base/text/utf8.ts';
import { UsageError } from '../common/error-text.ts';
import { argumentBytes } from './argument-bytes.ts';

const mark = 'base64:';

/** Formats a value or a record for people: as plain text, as a JSON string, or as `base64:…`. */
export function shownData(bytes: Uint8Array): string {
  const text = decodeUtf8(bytes);
  if (text === null) return encoded(bytes);
  return isPlain(text) && !text.startsWith('"') ? text : printable(JSON.stringify(text));
}

/** Formats a key as plain text or as `base64:…`. All commands that take a key accept this form. */
export function shownKey(bytes: Uint8Array): string {
  const text = decodeUtf8(bytes);
  return text !== null && isPlain(text) ? text : encoded(bytes);
}

/**
 * Parses a key on the command line; the inverse of `shownKey`. Bytes that are not UTF-8 are
 * rejected: most come from a terminal with another encoding, and other terminals could not find the
 * key.
 * @throws UsageError
 */
export function keyOf(argument: string): Uint8Array {
  if (argument.startsWith(mark)) return decoded(argument);
  const bytes = argumentBytes(argument);
  if (argument.isWellFormed()) return bytes;
  throw new UsageError(`the key is not UTF-8; to use these bytes, write ${encoded(bytes)}`);
}

/**
 * Parses a value or a record on the command line; the inverse of `shownData`.
 * @throws UsageError
 */
export function dataOf(argument: string): Uint8Array {
  if (argument.startsWith(mark)) return decoded(argument);
  if (!argument.startsWith('"')) return argumentBytes(argument);
  const text: unknown = unlessThrown(() => JSON.parse(argument));
  if (typeof text === 'string') return Buffer.from(text);
  // Invalid JSON gets this usage error too.
  throw new UsageError(`${printable(argument)} begins with a quote but is not a JSON string`);
}

/** Whether a terminal shows the text exactly as it is, and it cannot be mistaken for `base64:…`. */
function isPlain(text: string): boolean {
  const isVisible = printable(text) === text && !text.includes('\t') && text.trim() === text;
  return isVisible && text !== '' && !text.startsWith(mark);
}

function decoded(argument: string): Uint8Array {
  const text = argument.slice(mark.length);
  const bytes = Buffer.from(text, 'base64');
  if (bytes.toString('base64') === text) return bytes;
  const itself = encoded(argumentBytes(argument));
  throw new UsageError(
    `"${printable(argument)}" is not valid base64; for this text itself, write ${itself}`,
  );
}

function encoded(bytes: Uint8Array): string {
  return `${mark}${bytes.toBase64()}`;
}
