/**
 * The files of exports, for the command and the console: one line of JSON for each key. The fields
 * are those of `quorate range --json`. Data that is not UTF-8 is in `keyBase64` or `valueBase64`.
 *
 * Invariant: a line means exactly one key and one value, or it is rejected. Nothing is repaired.
 */

import { unlessThrown } from '../../../core/base/errors.ts';
import { printable } from '../../../core/base/text/one-line.ts';
import { decodeUtf8, utf8Bytes } from '../../../core/base/text/utf8.ts';
import { formatLeaseId, type LeaseId, leaseIdsMeantBy } from '../../model/lease-id.ts';

/** The contents of one line of an export of keys. */
export interface KeyLine {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The lease of the key; 0: none. */
  readonly lease: LeaseId;
}

/** The fields that a line may have. Lines with other fields are rejected: in the JSON of etcdctl,
 * keys are base64, and would be imported as text. */
const knownField = /^(?:(?:key|value)(?:Base64)?|lease|version|(?:create|mod)Revision)$/;

/** Formats a key as a line of an export, including the newline. */
export function formatKeyLine({ key, value, lease }: KeyLine): string {
  const field = (name: string, bytes: Uint8Array): string => {
    const text = decodeUtf8(bytes);
    if (text === null) return `"${name}Base64":"${bytes.toBase64()}"`;
    return `"${name}":${printable(JSON.stringify(text))}`;
  };
  const more = lease === 0 ? '' : `,"lease":"${formatLeaseId(lease)}"`;
  return `{${field('key', key)},${field('value', value)}${more}}\n`;
}

/** Parses a line of an export. @throws Error that says what is wrong */
export function parseKeyLine(line: string): KeyLine {
  const fields = objectIn(line);
  const unknown = Object.keys(fields).find((name) => !knownField.test(name));
  if (unknown !== undefined) {
    throw new Error(`an export has no field ${JSON.stringify(unknown.slice(0, 40))}`);
  }
  const key = bytesIn(fields, 'key');
  if (key.length === 0) throw new Error('the key is empty');
  return { key, value: bytesIn(fields, 'value'), lease: leaseIn(fields) };
}

type Fields = Readonly<Record<string, unknown>>;

function objectIn(line: string): Fields {
  try {
    return Object(JSON.parse(line));
  } catch (error) {
    throw new Error(`it is not JSON such as {"key":"a","value":"b"}: ${(error as Error).message}`);
  }
}

function bytesIn(fields: Fields, name: string): Uint8Array {
  const [text, encoded] = [fields[name], fields[`${name}Base64`]];
  if (typeof text === 'string' && encoded === undefined) {
    if (text.isWellFormed()) return utf8Bytes(text);
    throw new Error(`"${name}" is not UTF-8: use "${name}Base64"`);
  }
  if (typeof encoded !== 'string' || text !== undefined) {
    throw new Error(`it needs either "${name}" or "${name}Base64", as a string`);
  }
  return bytesOfBase64(encoded, `"${name}Base64"`);
}

/** Decodes base64, and rejects the white space and missing padding that `fromBase64` accepts.
 * @throws Error that begins with `what` */
export function bytesOfBase64(encoded: unknown, what: string): Uint8Array {
  const bytes =
    typeof encoded === 'string' ? unlessThrown(() => Uint8Array.fromBase64(encoded)) : null;
  if (bytes && bytes.toBase64() === encoded) return bytes;
  throw new Error(`${what} is not valid base64`);
}

function leaseIn({ lease = null }: Fields): LeaseId {
  if (lease === null) return 0;
  const [id, other] = typeof lease === 'string' ? leaseIdsMeantBy(lease) : [];
  if (id !== undefined && other === undefined) return id;
  throw new Error('"lease" is not an id as quorate lease ls shows it');
}
