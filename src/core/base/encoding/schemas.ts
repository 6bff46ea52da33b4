/**
 * Checks structured data from a file or another server against a schema. The result is a new object
 * with only the fields of the schema. Errors are a WireError that names the field, and never quote
 * the input.
 */

import * as v from 'valibot';
import { isOneLine } from '../text/one-line.ts';
import { decodeUtf8, utf8Length } from '../text/utf8.ts';
import { checkLength, WireError } from './wire-error.ts';

/** Checks a value, and returns it as a `T`. */
export type Schema<T> = v.GenericSchema<unknown, T>;

/** Checks a value against a schema, and returns the result. @param name describes the value in
 * errors @throws WireError */
export function validated<T>(schema: Schema<T>, value: unknown, name: string): T {
  const result = v.safeParse(schema, value, { abortEarly: true, message: 'is missing or wrong' });
  if (result.success) return result.output;
  const [issue] = result.issues;
  const path = v.getDotPath(issue);
  throw new WireError(`${name}${path === null ? '' : `.${path}`} ${issue.message}`);
}

/** Parses JSON, given as a string or as UTF-8, and checks it against a schema.
 * @throws WireError */
export function parseJson<T>(schema: Schema<T>, json: Uint8Array | string, name: string): T {
  let value: unknown;
  try {
    value = JSON.parse(typeof json === 'string' ? json : (decodeUtf8(json) ?? ''));
  } catch (cause) {
    // The engine's message may quote several lines of the input, so it is only the cause.
    throw new WireError(`${name} is not JSON`, { cause });
  }
  return validated(schema, value, name);
}

/** Returns `bytes` unchanged.
 * @throws WireError if they are longer than `bytesMax` */
export function withinSize<Bytes extends { readonly length: number }>(
  bytes: Bytes,
  bytesMax: number,
  name: string,
): Bytes {
  checkLength(bytes.length, bytesMax, name);
  return bytes;
}

/** A whole number from `min` to 2⁵³−1. */
function wholeFrom(min: number): Schema<number> {
  const message = `is not a whole number from ${min} to 2^53 - 1`;
  return v.pipe(v.number(message), v.safeInteger(message), v.minValue(min, message));
}

/** A schema for whole numbers from 0 on. */
export const counter = wholeFrom(0);

/** A schema for whole numbers from 1 on. */
export const positive = wholeFrom(1);

/** A schema for one line of text: at most `bytesMax` bytes of UTF-8, without control characters. */
export function line(bytesMax: number): Schema<string> {
  const fits = (text: string) => text.length <= bytesMax && utf8Length(text) <= bytesMax;
  return v.pipe(
    v.string(),
    v.check(fits, `has more than ${bytesMax} bytes`),
    v.check(isOneLine, 'has control characters'),
  );
}

/** A schema for one line of text, like `line`, that must not be empty. */
export function label(bytesMax: number): Schema<string> {
  return v.pipe(line(bytesMax), v.nonEmpty('is empty'));
}

/** A schema for a string of `min` to `max` hexadecimal digits, in lower case. */
export function hex(min: number, max: number): Schema<string> {
  const message = `is not ${min} to ${max} hexadecimal digits`;
  return v.pipe(v.string(message), v.regex(new RegExp(`^[0-9a-f]{${min},${max}}$`), message));
}

/** A schema for an array of at most `countMax` items. */
export function list<T>(item: Schema<T>, countMax: number): Schema<readonly T[]> {
  return v.pipe(v.array(item), v.maxLength(countMax, `has more than ${countMax} items`));
}
