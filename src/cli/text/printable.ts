/**
 * Makes names, messages and JSON safe to print. Data from a cluster may contain anything. So
 * control characters are escaped for terminals. In JSON, bytes that are not UTF-8 are in base64, in
 * a field whose name ends with `Base64`. Keys and values for people are in notation.ts.
 */

import type { Base64 } from '../../base/key-lines.js';
import { decodeUtf8 } from '../../base/utf8.js';

/** Text for a terminal: control characters, except tabs, as \u escapes. */
export function printable(text: string): string {
  return text.replace(
    /[\u0000-\u0008\u000a-\u001f\u007f-\u009f\u2028\u2029\u202a-\u202e\u2066-\u2069]/g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** Data for a terminal: text with its line breaks, without the last one; or base64. */
export function terminalText(bytes: Uint8Array): string {
  const text = decodeUtf8(bytes);
  if (text === null) return `base64:${base64.encode(bytes)}`;
  return text.replace(/\n$/, '').split('\n').map(printable).join('\n');
}

/** A field for JSON: `{name: text}`, or `{nameBase64: …}` for bytes that are not UTF-8. */
export function jsonBytes(name: string, bytes: Uint8Array): Record<string, string> {
  const text = decodeUtf8(bytes);
  return text === null ? { [`${name}Base64`]: base64.encode(bytes) } : { [name]: text };
}

/** Node's base64. */
export const base64: Base64 = {
  encode: (bytes) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64'),
  decode: (text) => Buffer.from(text, 'base64'),
};
