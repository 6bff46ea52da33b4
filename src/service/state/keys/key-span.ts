/**
 * Ranges of keys as the store uses them: from a first key to an exclusive end. The end of a single
 * key is the next possible key.
 */

import { firstIndex } from '../../../core/base/collections/search.ts';
import type { RowSpan } from '../../../core/base/store.ts';
import { withPrefix } from '../../../core/base/store-keys.ts';
import { type ByteText, byteText } from '../../../core/base/text/byte-text.ts';
import type { KeyRange } from '../../model/data.ts';
import { table } from '../rows/tables.ts';

/** The keys from `from` to `end`, without `end`; null: to the last key. */
export type KeySpan = RowSpan;

/** Converts a range as etcd's API has it (a null end: one key; an empty end: no upper bound) to a
 * half-open range. */
export function spanOf({ key, end }: KeyRange): KeySpan {
  const from = byteText(key);
  if (end === null) return { from, end: `${from}\0` };
  return { from, end: end.length === 0 ? null : byteText(end) };
}

/** The bytes up to which the start or end key of a range deletion counts as short: such a key takes
 * little more memory than the summary of the section that begins at the key. */
export const shortBoundBytesMax = 256;

/**
 * Returns a range inside `asked` that contains the keys from `first` to `last`, with short bounds,
 * because a large deletion keeps its bounds in memory. Each bound is no longer than its key, and
 * either short or no longer than the bound of `asked`.
 */
export function spanAround(first: ByteText, last: ByteText, asked: KeySpan): KeySpan {
  // The concatenation forces a copy. A plain slice would keep all of a long key in memory.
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

/** A union of key ranges. Finding the range that contains a key takes logarithmic time. */
export class SpanSet {
  /** The ranges, sorted. None is empty, and no two overlap or touch. */
  readonly #spans: KeySpan[] = [];

  constructor(spans: readonly KeySpan[] = []) {
    for (const span of spans) this.add(span);
  }

  get spans(): readonly KeySpan[] {
    return this.#spans;
  }

  /** Adds a key range, and merges it with all ranges that it overlaps or touches. */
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

  /** The merged range that contains a key; null: the key is in no range. */
  spanWith(key: ByteText): KeySpan | null {
    const span = this.#spans[this.#countUpTo(key) - 1];
    return span !== undefined && isWithin(key, span) ? span : null;
  }

  /** How many of the ranges begin at or before `key`. */
  #countUpTo(key: ByteText): number {
    return firstIndex(this.#spans.length, (at) => (this.#spans[at] as KeySpan).from > key);
  }
}
