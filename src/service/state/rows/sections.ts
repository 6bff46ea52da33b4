/**
 * Divides the rows of a table into sections of a few hundred adjacent rows, and keeps the sums
 * (such as count and bytes) of each section in memory: about one byte for each row. So a key range
 * is measured by reading only the two sections at its ends. The sections are stored in a table of
 * their own, by their first keys.
 *
 * Invariant: the sections cover all possible keys, without overlaps.
 */

import sortedBTree from 'sorted-btree';
import { ascending } from '../../../core/base/byte-order.ts';
import { decode, encode, type Format } from '../../../core/base/encoding/format.ts';
import type { RowSpan } from '../../../core/base/store.ts';
import { rowsIn, withPrefix } from '../../../core/base/store-keys.ts';
import type { ByteText } from '../../../core/base/text/byte-text.ts';
import type { Rows } from './rows.ts';

/** Estimated heap bytes of one section (a summary of adjacent rows), without its first key. */
const sectionCost = 200;

/** How many copies of a section's first key may be in memory at once. One deletion can change all
 * sections. The next checkpoint then copies each first key into a row key, and into the write
 * batch. */
export const borderCopies = 3;

/** A section: a key range of adjacent rows, together with a summary of these rows. */
export type SectionOf<Summary> = Summary & {
  readonly from: ByteText;
  /** The first key of the next section; null: this section is the last. */
  end: ByteText | null;
};

/** Describes how the sections (summaries of adjacent rows) of one table are summed and stored. */
export interface SectionTable<Sum extends string, Summary> {
  /** The one-letter key prefix under which the sections themselves are stored. */
  readonly letter: string;
  /** The fields of a summary that are sums over its rows. A split divides these fields between the
   * two sections, and copies all other fields. */
  readonly sums: readonly Sum[];
  readonly empty: Summary;
  readonly format: Format<Summary>;
}

/** The sections of one table: key ranges with sums over their rows. Code that modifies a section
 * must call `changed`, or the modification is never stored. */
export class Sections<Sum extends string, Summary extends Record<Sum, number>> {
  readonly #rows: Rows;
  readonly #table: SectionTable<Sum, Summary>;
  readonly #byFirstKey = new sortedBTree.default<ByteText, SectionOf<Summary>>(
    undefined,
    ascending,
  );
  /** The sections that were modified since `flush` last stored them. */
  readonly #changed = new Set<SectionOf<Summary>>();
  /** The section that `of` found last. Successive writes and scans often stay in one section. */
  #last: SectionOf<Summary>;
  #heapBytes = 0;

  constructor(rows: Rows, table: SectionTable<Sum, Summary>) {
    this.#rows = rows;
    this.#table = table;
    this.#last = { ...table.empty, from: '', end: null };
    this.#byFirstKey.set('', this.#last);
  }

  /** Estimated memory of the sections after the first, bytes. */
  get heapBytes(): number {
    return this.#heapBytes;
  }

  /** The section that contains a key. */
  of(key: ByteText): SectionOf<Summary> {
    const { from, end } = this.#last;
    if (key < from || (end !== null && key >= end)) {
      this.#last = this.#byFirstKey.getPairOrNextLower(key)?.[1] as SectionOf<Summary>;
    }
    return this.#last;
  }

  /** The section just before the given section; undefined for the first section. */
  before({ from }: SectionOf<Summary>): SectionOf<Summary> | undefined {
    return this.#byFirstKey.nextLowerPair(from)?.[1];
  }

  /** Yields the sections that overlap a key range. No section may be split or merged meanwhile. */
  *within(
    { from, end }: RowSpan,
    direction: 'ascending' | 'descending' = 'ascending',
  ): Generator<SectionOf<Summary>> {
    if (end !== null && end <= from) return;
    const sections =
      direction === 'ascending'
        ? this.#byFirstKey.entries(this.of(from).from, [])
        : this.#byFirstKey.entriesReversed(end ?? undefined, [], end !== null);
    for (const [, section] of sections) {
      if ((end !== null && section.from >= end) || (section.end !== null && section.end <= from))
        return;
      yield section;
    }
  }

  /** Adds up `weightOf` from the first section on, and returns the section in which the sum passes
   * `offset`, with the part of `offset` that falls into this section. No row is read. */
  seek(offset: number, weightOf: (section: Summary) => number) {
    let rest = offset;
    for (const section of this.#byFirstKey.values()) {
      if (rest < weightOf(section)) return { section, rest };
      rest -= weightOf(section);
    }
    return undefined;
  }

  changed(section: SectionOf<Summary>): void {
    this.#changed.add(section);
  }

  /** Splits the section that contains `border`, so that a new section begins at `border`.
   * @param lower the sums over the section's rows below `border` */
  split(border: ByteText, lower: Readonly<Pick<Summary, Sum>>): void {
    const section = this.of(border);
    const upper = { ...section, from: border };
    this.#addTo(upper, lower, -1);
    this.#addTo(section, upper, -1);
    section.end = border;
    this.#insert(upper);
    this.#changed.add(section).add(upper);
  }

  /** Merges the section `upper` into `lower`, which must be the section just before it. */
  merge(lower: SectionOf<Summary>, upper: SectionOf<Summary>): void {
    this.#addTo(lower, upper, 1);
    lower.end = upper.end;
    this.#last = lower;
    this.#byFirstKey.delete(upper.from);
    this.#heapBytes -= sectionCost + borderCopies * upper.from.length;
    this.#changed.add(lower).delete(upper);
    this.#rows.delete(this.#table.letter + upper.from);
  }

  /** Writes the rows of the changed sections. */
  flush(): void {
    const { letter, format } = this.#table;
    for (const section of this.#changed) {
      this.#rows.put(letter + section.from, encode(format, section));
    }
    this.#changed.clear();
  }

  /** Loads the sections from the store. @returns the sums over all sections */
  load(): Summary {
    const { letter, format, empty } = this.#table;
    const all = { ...empty };
    for (const [key, row] of rowsIn(this.#rows, withPrefix(letter))) {
      const section = { ...decode(format, row), from: key.slice(1), end: null };
      this.#last.end = section.from;
      this.#last = section;
      this.#insert(section);
      this.#addTo(all, section, 1);
    }
    return all;
  }

  #insert(section: SectionOf<Summary>): void {
    const isNew = this.#byFirstKey.set(section.from, section);
    if (isNew) this.#heapBytes += sectionCost + borderCopies * section.from.length;
  }

  #addTo(sums: Record<Sum, number>, others: Readonly<Record<Sum, number>>, sign: 1 | -1): void {
    for (const sum of this.#table.sums) sums[sum] += sign * others[sum];
  }
}

/** The intersection of a key range with the key range of a section. */
export function overlap(span: RowSpan, section: RowSpan): RowSpan {
  const beginsLast = span.from > section.from;
  const endsFirst = span.end !== null && (section.end === null || span.end < section.end);
  return { from: beginsLast ? span.from : section.from, end: endsFirst ? span.end : section.end };
}

/** Whether the key range of `section` lies completely inside the first range. */
export function contains({ from, end }: RowSpan, section: RowSpan): boolean {
  return from <= section.from && (end === null || (section.end !== null && section.end <= end));
}

/** Returns a short separator between two adjacent keys: the shortest prefix of `next` that sorts
 * after `last`. */
export function shortestAbove(last: ByteText, next: ByteText): ByteText {
  let common = 0;
  while (last[common] === next[common]) common += 1;
  // The concatenation forces a copy. A plain slice would keep all of a long key in memory.
  return ` ${next.slice(0, common + 1)}`.slice(1);
}
