/**
 * Texts for people are a single line of limited length. Without control characters, no peer can
 * manipulate a log or a terminal. Encoders clean and truncate a text; decoders reject a text that
 * breaks these rules.
 */

import { utf8Length } from './utf8.ts';

/** Whether text is well-formed Unicode and stays on one line when it is logged or printed. */
export function isOneLine(text: string): boolean {
  for (let i = 0; i < text.length; i++) if (breaksLine(text.charCodeAt(i))) return false;
  return text.isWellFormed();
}

/** Replaces characters that break the line with spaces, and cuts the text to `bytesMax` bytes. */
export function oneLine(text: string, bytesMax: number): string {
  if (text.length <= bytesMax && isOneLine(text) && utf8Length(text) <= bytesMax) return text;
  let line = '';
  let bytes = 0;
  for (const point of text.toWellFormed()) {
    const character = breaksLine(point.charCodeAt(0)) ? ' ' : point;
    bytes += utf8Length(character);
    if (bytes > bytesMax) break;
    line += character;
  }
  return line;
}

/** Whether a UTF-16 code unit is a control character (C0, DEL, C1), or one of Unicode's two line
 * separators. */
function breaksLine(unit: number): boolean {
  if (unit >= 0x20 && unit < 0x7f) return false;
  return unit <= 0x9f || unit === 0x2028 || unit === 0x2029;
}

/**
 * Text for a terminal: control characters, except tabs, as \u escapes. That includes those that
 * change the direction of a line. JSON on one line keeps its meaning.
 */
export function printable(text: string): string {
  return text.replace(
    /[\u0000-\u0008\u000a-\u001f\u007f-\u009f\u061c\u200e\u200f\u2028\u2029\u202a-\u202e\u2066-\u2069]/g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** Like `printable`, for a text whose line breaks are meant. */
export function printableLines(text: string): string {
  return text.split('\n').map(printable).join('\n');
}
