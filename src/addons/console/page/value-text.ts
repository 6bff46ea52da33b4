/**
 * Lays a value out as lines of text, and finds the lines in which two values differ.
 *
 * Invariant: the difference of two unequal values has a changed line, and says so if it leaves
 * changes out.
 */

import { diffLines } from 'diff';
import { sizeText } from '../../../core/base/text/units.ts';
import { counted, hexOf, isText, lineEndOf, shown } from './text.ts';

/** Longer values are shown without indentation and syntax colours, and hex dumps are cut off at
 * `hexRowsMax`, because the page would freeze. */
export const laidOutCharsMax = 100_000;
const hexRowsMax = 4096;
const rowBytes = 16;

/** Unchanged lines that are shown around a change. */
const contextLines = 3;

/** Whether a text is an object, an array or null in JSON. */
export function isJson(text: string): boolean {
  try {
    return typeof JSON.parse(text) === 'object';
  } catch {
    return false;
  }
}

/** Indents JSON as text, because parsing and printing it would round large numbers. Other text
 * stays as it is. */
export function indented(json: string): string {
  if (json.length > laidOutCharsMax || !isJson(json)) return json;
  let depth = 0;
  const line = (): string => `\n${'  '.repeat(Math.min(depth, 40))}`;
  return json.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, (token) => {
    if (token === '{' || token === '[') depth += 1;
    if (token === '}' || token === ']') depth -= 1;
    if (token === '{' || token === '[' || token === ',') return token + line();
    if (token === '}' || token === ']') return line() + token;
    return token === ':' ? ': ' : token.trim();
  });
}

function hexRow(bytes: string, at: number): string {
  const part = bytes.slice(at, at + rowBytes);
  const offset = at.toString(16).padStart(4, '0');
  return `${offset}  ${hexOf(part).padEnd(47)}  ${part.replace(/[^ -~]/g, '.')}`;
}

/** The offsets of the rows that a hex dump of this many bytes has. */
function rowsOf(length: number): number[] {
  return Array.from({ length: Math.ceil(length / rowBytes) }, (_, row) => row * rowBytes);
}

/** Formats bytes as rows with their offset, their hex digits and their ASCII characters. */
export function hexDump(bytes: string): string {
  const more = bytes.length - hexRowsMax * rowBytes;
  const lines = rowsOf(bytes.length - Math.max(0, more)).map((at) => hexRow(bytes, at));
  return [...lines, ...(more > 0 ? [`… and ${sizeText(more)} more`] : [])].join('\n');
}

/** Some lines of a difference, with their sign. */
export type Lines = readonly [sign: '+' | '−' | ' ', lines: readonly string[]];

/** The lines in which two values differ. JSON is indented first. */
export function differenceOf(before: string, after: string): readonly Lines[] {
  if (before === after) return [[' ', ['The value is the same.']]];
  if (!isText(before) || !isText(after)) return rowsBetween(before, after);
  // Windows line ends are shown only if they may be what has changed.
  const isWindows = [before, after].every(
    (one) => !one.includes('\n') || lineEndOf(one) === '\r\n',
  );
  const [a = '', b = ''] = [before, after].map((one) =>
    isWindows ? one.replaceAll('\r\n', '\n') : one,
  );
  const [bodyA, bodyB] = [a.replace(/\n$/, ''), b.replace(/\n$/, '')];
  const [laidA, laidB] = [indented(bodyA), indented(bodyB)];
  // If only the layout of JSON has changed, the indented texts are equal.
  const lines =
    laidA === laidB && bodyA !== bodyB ? linesBetween(bodyA, bodyB) : linesBetween(laidA, laidB);
  if (a.endsWith('\n') === b.endsWith('\n')) return lines;
  return [...lines, [b.endsWith('\n') ? '+' : '−', ['(a line break at the end)']]];
}

function linesBetween(before: string, after: string): readonly Lines[] {
  const [a = '', b = ''] = [before, after].map((one) => one && `${shown(one, true)}\n`);
  const whole = [
    { removed: true, added: false, value: a },
    { removed: false, added: true, value: b },
  ];
  return (diffLines(a, b, { timeout: 500 }) ?? whole).map(({ added, removed, value }) => {
    const lines = value.slice(0, -1).split('\n');
    // White space at the end of a line would be an invisible change.
    const marked = (line: string): string => line.replace(/[ \t]$/, (end) => `\\x${hexOf(end)}`);
    if (added || removed) return [added ? '+' : '−', lines.map(marked)];
    const hidden = lines.length - 2 * contextLines;
    return [' ', hidden > 1 ? lines.toSpliced(contextLines, hidden, '…') : lines];
  });
}

/** The rows of the hex dumps that differ, wherever in the values they are. */
function rowsBetween(a: string, b: string): readonly Lines[] {
  const differs = (at: number) => a.slice(at, at + rowBytes) !== b.slice(at, at + rowBytes);
  const rows = rowsOf(Math.max(a.length, b.length)).filter(differs);
  const lines = rows.slice(0, hexRowsMax / 2).flatMap((at): Lines[] => [
    ['−', at < a.length ? [hexRow(a, at)] : []],
    ['+', at < b.length ? [hexRow(b, at)] : []],
  ]);
  const more = rows.slice(hexRowsMax / 2);
  const last = more.at(-1)?.toString(16);
  if (last) lines.push([' ', [`… and ${counted(more.length, 'more changed row')}, up to ${last}`]]);
  return lines.filter(([, some]) => some.length > 0);
}
