/**
 * Divides the rows of a table into sections of a few hundred neighbours, and keeps the sums of each
 * in memory: about one byte for each row. So a span is measured by reading only the two sections at
 * its ends. The sections are stored in a table of their own, by their first keys.
 *
 * Invariant: the sections cover all possible keys, without overlaps.
 */

import sortedBTree from 'sorted-btree';
import { decode, encode, type Format } from '../../base/encoding/format.js';
import type { RowSpan } from '../../base/store.js';
import type { ByteText } from '../../base/text/byte-text.js';
import { ascending } from '../commands/byte-order.js';
import { type Rows, rowsIn } from './rows.js';
import { withPrefix } from './tables.js';

/** Estimated bytes in V8 of a section without its first key. */
const sectionCost = 200;

/** How often that key may be in memory. One deletion can change all sections. The next checkpoint
 * then copies each of these keys into the key of a row, and into the batch. */
export const borderCopies = 3;

/** Neighbouring rows, and what is known about them. */
export type SectionOf<Summary> = Summary & {
  readonly from: ByteText;
  /** Where the next section begins; null: this is the last. */
  end: ByteText | null;
};

/** Describes the sections of a table. */
export interface SectionTable<Sum extends string, Summary> {
  /** The letter of the table in which they are stored. */
  readonly letter: string;
  /** The numbers of a summary that add up. A split copies the rest of it. */
  readonly sums: readonly Sum[];
  readonly empty: Summary;
  readonly format: Format<Summary>;
}

/** The sections of one table. Whoever changes one must call `changed`. */
export class Sections<Sum extends string, Summary extends Record<Sum, number>> {
  readonly #rows: Rows;
  readonly #table: SectionTable<Sum, Summary>;
  readonly #byFirstKey = new sortedBTree.default<ByteText, SectionOf<Summary>>(
    undefined,
    ascending,
  );
  /** Sections that differ from their rows. */
  readonly #changed = new Set<SectionOf<Summary>>();
  /** The last one that was found. Writes and scans often stay in one. */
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

  /** The section before this one, unless it is the first. */
  before({ from }: SectionOf<Summary>): SectionOf<Summary> | undefined {
    return this.#byFirstKey.nextLowerPair(from)?.[1];
  }

  /** The sections that overlap a span. None may be split or merged meanwhile. */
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

  /** The section in which the running total of `weightOf` passes `offset`, and the rest of that
   * offset within it. It reads no row. */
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

  /** Begins a new section at `border`. @param lower the sums of the rows below it in its section */
  split(border: ByteText, lower: Readonly<Pick<Summary, Sum>>): void {
    const section = this.of(border);
    const upper = { ...section, from: border };
    this.#addTo(upper, lower, -1);
    this.#addTo(section, upper, -1);
    section.end = border;
    this.#insert(upper);
    this.#changed.add(section).add(upper);
  }

  /** Makes a section a part of the one before it. */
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

  /** Reads the sections from their rows. @returns the sums of all */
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

/** The part of a span that lies in a section. */
export function overlap(span: RowSpan, section: RowSpan): RowSpan {
  const beginsLast = span.from > section.from;
  const endsFirst = span.end !== null && (section.end === null || span.end < section.end);
  return { from: beginsLast ? span.from : section.from, end: endsFirst ? span.end : section.end };
}

/** Whether a section lies inside a span. */
export function contains({ from, end }: RowSpan, section: RowSpan): boolean {
  return from <= section.from && (end === null || (section.end !== null && section.end <= end));
}

/** A border between two neighbouring keys: the shortest prefix of `next` that is above `last`. */
export function shortestAbove(last: ByteText, next: ByteText): ByteText {
  let common = 0;
  while (last[common] === next[common]) common += 1;
  // Not a slice, which would keep all of a long key in memory.
  return ` ${next.slice(0, common + 1)}`.slice(1);
}
