/**
 * Shows a value as text, JSON, YAML or hex, and the difference between two values.
 */

import { diffLines } from 'diff';
import type { VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { sizeText } from '../../base/text/units.ts';
import { Choice } from './parts.tsx';
import { hexOf, isPlainText, shown } from './text.ts';

/** Longer values are shown without syntax colours, and hex dumps are cut off at `hexBytesMax`,
 * because the page would freeze. */
const colouredCharsMax = 100_000;
const hexBytesMax = 64 * 1024;

/** Unchanged lines that are shown around a change. */
const contextLines = 3;

const formats = { text: 'Text', json: 'JSON', yaml: 'YAML', hex: 'Hex' };

type Format = keyof typeof formats;

/**
 * The regular expressions for syntax colours. The name of each group is the CSS class of its
 * colour. No part can take more than linear time from one position, and each is limited in length,
 * so that a stored value cannot freeze the page.
 */
const quoted = String.raw`"(?:[^"\\\n]|\\.){0,5000}"`;
const literal = String.raw`-?\d[\d.eE+-]{0,50}|true|false|null`;
const tokens = {
  json: new RegExp(`(?<name>${quoted})(?=:)|(?<string>${quoted})|(?<literal>${literal})`, 'g'),
  yaml: new RegExp(
    String.raw`(?<comment>(?<!\S)#.*)|(?<![^\s{,])(?<name>[\w./-]{1,200})(?=:(?:\s|$))|` +
      String.raw`(?<string>${quoted}|'[^'\n]{0,5000}')|` +
      `(?<=[:-] )(?<literal>${literal})(?= *(?:$| #))`,
    'gm',
  ),
};

function isJson(text: string): boolean {
  try {
    return typeof JSON.parse(text) === 'object';
  } catch {
    return false;
  }
}

function formatOf(bytes: string): Format {
  if (!isPlainText(bytes.replaceAll('\r\n', '\n'))) return 'hex';
  if (isJson(bytes)) return 'json';
  return /^[\w.-]{1,200}:(?: .*)?\n/m.test(bytes) ? 'yaml' : 'text';
}

/** Indents JSON as text, because parsing and printing it would round large numbers. Other text
 * stays as it is. */
function indented(json: string): string {
  if (json.length > colouredCharsMax || !isJson(json)) return json;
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

function hexDump(bytes: string): string {
  const lines: string[] = [];
  for (let at = 0; at < Math.min(bytes.length, hexBytesMax); at += 16) {
    const part = bytes.slice(at, at + 16);
    const offset = at.toString(16).padStart(4, '0');
    lines.push(`${offset}  ${hexOf(part).padEnd(47)}  ${part.replace(/[^ -~]/g, '.')}`);
  }
  if (bytes.length > hexBytesMax) lines.push(`… and ${sizeText(bytes.length - hexBytesMax)} more`);
  return lines.join('\n');
}

function coloured(bytes: string, format: Format): readonly (string | VNode)[] {
  if (format === 'hex') return [hexDump(bytes)];
  const text = shown(format === 'json' ? indented(bytes) : bytes, true);
  if (format === 'text' || bytes.length > colouredCharsMax) return [text];
  const parts: (string | VNode)[] = [];
  let end = 0;
  for (const { 0: token, index, groups = {} } of text.matchAll(tokens[format])) {
    const kind = Object.keys(groups).find((name) => groups[name] !== undefined);
    parts.push(text.slice(end, index), <span class={`token-${kind}`}>{token}</span>);
    end = index + token.length;
  }
  return [...parts, text.slice(end)];
}

/** Shows a value as text, JSON, YAML or hex. The format is guessed until the user chooses a
 * format. */
export function Value({ bytes }: { readonly bytes: string }): VNode {
  const [chosen, choose] = useState<Format | null>(null);
  const guessed = useMemo(() => formatOf(bytes), [bytes]);
  const format = chosen ?? guessed;
  const parts = useMemo(() => coloured(bytes, format), [bytes, format]);
  return (
    <div class="value">
      <Choice label="Format" options={formats} value={format} choose={choose} />
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: to scroll it by keyboard */}
      <pre class={format} tabIndex={0}>
        {bytes === '' ? <span class="token-comment">(empty)</span> : parts}
      </pre>
    </div>
  );
}

type Line = readonly [sign: string, text: string];

/** The lines of the diff between two values, each with its sign: `+`, `−` or a space. */
function linesOf(before: string, after: string): readonly Line[] {
  if (before === after) return [[' ', 'The value is the same.']];
  const isText = isPlainText(before) && isPlainText(after);
  const plain = (bytes: string): string => (isText ? shown(bytes, true) : hexDump(bytes));
  let [a, b] = isText
    ? [plain(indented(before)), plain(indented(after))]
    : [plain(before), plain(after)];
  // If only the layout of JSON has changed, the indented texts are equal, so the originals are
  // compared.
  if (a === b) [a, b] = [shown(before, true), shown(after, true)];
  const whole = [
    { removed: true, added: false, value: a },
    { removed: false, added: true, value: b },
  ];
  return (diffLines(a, b, { timeout: 500 }) ?? whole).flatMap(
    ({ added, removed, value }): Line[] => {
      const lines = value.replace(/\n$/, '').split('\n');
      if (added || removed)
        return [[added ? '+' : '−', lines.join(`\n${added ? '+' : '−'} `)] as const];
      if (lines.length > 2 * contextLines + 1)
        lines.splice(contextLines, lines.length - 2 * contextLines, '…');
      return [[' ', lines.join('\n  ')] as const];
    },
  );
}

/** The lines that differ between two values. JSON is indented first. */
export function Difference({ before, after }: { before: string; after: string }): VNode {
  const lines = useMemo(() => linesOf(before, after), [before, after]);
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it
    <pre class="difference" tabIndex={0}>
      {lines.map(([sign, text], at) => {
        const Tag = sign === '+' ? 'ins' : sign === '−' ? 'del' : 'span';
        return <Tag key={at}>{`${sign} ${text}`}</Tag>;
      })}
    </pre>
  );
}
