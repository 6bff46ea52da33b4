/**
 * Makes names, messages and JSON safe to print. Data from a cluster may contain anything. So
 * control characters are escaped for terminals. In JSON, bytes that are not UTF-8 are in base64, in
 * a field whose name ends with `Base64`. Keys and values for people are in notation.ts.
 */

import { printableLines } from '../../../core/base/text/one-line.ts';
import { decodeUtf8 } from '../../../core/base/text/utf8.ts';

/**
 * Formats data for a terminal: text keeps its line breaks, except a final one; other bytes are
 * base64.
 */
export function terminalText(bytes: Uint8Array): string {
  const text = decodeUtf8(bytes);
  if (text === null) return `base64:${bytes.toBase64()}`;
  return printableLines(text.replace(/\n$/, ''));
}

/** A field for JSON: `{name: text}`, or `{nameBase64: …}` for bytes that are not UTF-8. */
export function jsonBytes(name: string, bytes: Uint8Array): Record<string, string> {
  const text = decodeUtf8(bytes);
  return text === null ? { [`${name}Base64`]: bytes.toBase64() } : { [name]: text };
}
