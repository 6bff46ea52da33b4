/**
 * Shows a value as text, JSON, YAML or hex, and the difference between two values.
 */

import type { VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { Choice } from './parts.tsx';
import { isText, lineEndOf, shown } from './text.ts';
import { differenceOf, hexDump, indented, isJson, laidOutCharsMax } from './value-text.ts';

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

function formatOf(bytes: string): Format {
  if (!isText(bytes)) return 'hex';
  if (isJson(bytes)) return 'json';
  return /^[\w.-]{1,200}:(?: .*)?\r?\n/m.test(bytes) ? 'yaml' : 'text';
}

function coloured(bytes: string, format: Format): readonly (string | VNode)[] {
  if (format === 'hex') return [hexDump(bytes)];
  const lines = lineEndOf(bytes) === '\r\n' ? bytes.replaceAll('\r\n', '\n') : bytes;
  const text = shown(format === 'json' ? indented(lines) : lines, true);
  if (format === 'text' || bytes.length > laidOutCharsMax) return [text];
  const parts: (string | VNode)[] = [];
  let end = 0;
  for (const { 0: token, index, groups = {} } of text.matchAll(tokens[format])) {
    const kind = Object.keys(groups).find((name) => groups[name] !== undefined);
    parts.push(text.slice(end, index), <span class={`token-${kind}`}>{token}</span>);
    end = index + token.length;
  }
  return [...parts, text.slice(end)];
}

/** The formats of an encoded value. Read as text, its bytes would mislead. */
const encodedFormats = { text: 'Decoded', hex: 'Hex' };

/**
 * Shows a value as text, JSON, YAML or hex. The format is guessed until the user chooses a format.
 * @param props.decoded the text for which encoded bytes stand; null: they cannot be decoded
 */
export function Value({ bytes: stored, decoded }: { bytes: string; decoded?: string | null }) {
  const [chosen, choose] = useState<Format | null>(null);
  const guessed = useMemo(() => formatOf(stored), [stored]);
  const format = decoded === null ? 'hex' : (chosen ?? (decoded === undefined ? guessed : 'text'));
  const bytes = format === 'hex' ? stored : (decoded ?? stored);
  const parts = useMemo(() => coloured(bytes, format), [bytes, format]);
  const options = (decoded === undefined ? formats : encodedFormats) as typeof formats;
  return (
    <div class="value">
      {decoded !== null && <Choice label="Format" {...{ options, choose }} value={format} />}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: to scroll it by keyboard */}
      <pre class={format} tabIndex={0}>
        {bytes === '' ? <span class="token-comment">(empty)</span> : parts}
      </pre>
      {format !== 'hex' && lineEndOf(bytes) === '\r\n' && <small>Lines end as on Windows.</small>}
    </div>
  );
}

/** The lines that differ between two values. JSON is indented first. */
export function Difference({ before, after }: { before: string; after: string }): VNode {
  const lines = useMemo(() => differenceOf(before, after), [before, after]);
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it
    <pre class="difference" tabIndex={0}>
      {lines.map(([sign, some], at) => {
        const Tag = sign === '+' ? 'ins' : sign === '−' ? 'del' : 'span';
        return <Tag key={at}>{some.map((line) => `${sign} ${line}`).join('\n')}</Tag>;
      })}
    </pre>
  );
}
