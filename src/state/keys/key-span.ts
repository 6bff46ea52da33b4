/**
 * Ranges of keys as the store uses them: from a first key to an exclusive end. The end of a single
 * key is the next possible key.
 */

import { firstIndex } from '../../base/collections/search.js';
import type { KeyRange } from '../../base/data.js';
import type { RowSpan } from '../../base/store.js';
import { type ByteText, byteText } from '../../base/text/byte-text.js';
import { table, withPrefix } from '../rows/tables.js';

/** The keys from `from` to `end`, without `end`; null: to the last key. */
export type KeySpan = RowSpan;

/** Converts a range to a span. */
export function spanOf({ key, end }: KeyRange): KeySpan {
  const from = byteText(key);
  if (end === null) return { from, end: `${from}\0` };
  return { from, end: end.length === 0 ? null : byteText(end) };
}

/** A bound up to this length takes little more memory than the section that it begins, bytes. */
export const shortBoundBytesMax = 256;

/**
 * A span inside `asked` that contains the keys from `first` to `last`. A large deletion keeps its
 * bounds, so each is no longer than its key, and either short or no longer than the asked one.
 */
export function spanAround(first: ByteText, last: ByteText, asked: KeySpan): KeySpan {
  // Not a slice, which would keep all of a long key in memory.
  const cut = (key: ByteText, bound: ByteText | null): ByteText =>
    ` ${key.slice(0, Math.max(shortBoundBytesMax, bound?.length ?? 0))}`.slice(1);
  const [from, head] = [cut(first, asked.from), cut(last, asked.end)];
  if (head === last) return { from, end: `${head}\0` };
  return { from, end: withPrefix(table.keys + head).end?.slice(1) || null };
}

/** Whether a span contains a key. */
export function isWithin(key: ByteText, { from, end }: KeySpan): boolean {
  return key >= from && (end === null || key < end);
}

/** The keys of many spans. A key is found in logarithmic time. */
export class SpanSet {
  /** Sorted, not empty, and they do not touch each other. */
  readonly #spans: KeySpan[] = [];

  constructor(spans: readonly KeySpan[] = []) {
    for (const span of spans) this.add(span);
  }

  get spans(): readonly KeySpan[] {
    return this.#spans;
  }

  /** Adds a span, and joins it with those that it overlaps or touches. */
  add({ from, end }: KeySpan): void {
    if (end !== null && end <= from) return;
    const spans = this.#spans;
    const after = this.#countUpTo(from);
    const before = spans[after - 1];
    const isJoined = before !== undefined && (before.end === null || from <= before.end);
    const first = isJoined ? after - 1 : after;
    const next = end === null ? spans.length : this.#countUpTo(end);
    const lastEnd = next > first ? (spans[next - 1] as KeySpan).end : end;
    const joinedEnd = end === null || (lastEnd !== null && lastEnd < end) ? end : lastEnd;
    spans.splice(first, next - first, { from: isJoined ? before.from : from, end: joinedEnd });
  }

  /** The joined span that contains a key; null: none. */
  spanWith(key: ByteText): KeySpan | null {
    const span = this.#spans[this.#countUpTo(key) - 1];
    return span !== undefined && isWithin(key, span) ? span : null;
  }

  /** How many spans begin at a key or before it. */
  #countUpTo(key: ByteText): number {
    return firstIndex(this.#spans.length, (at) => (this.#spans[at] as KeySpan).from > key);
  }
}
