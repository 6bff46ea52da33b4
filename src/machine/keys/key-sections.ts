/**
 * Divides the keys into sections of a few hundred neighbours, and keeps a summary of each in
 * memory: about one byte for each key. With the summaries, a range is counted or deleted by reading
 * only the two sections at its ends. They are stored in the table `keySections`, by their first
 * keys.
 *
 * Invariant: the sections cover all possible keys, without overlaps. Their borders may differ
 * between servers, and no result depends on them.
 */

import sortedBTree from 'sorted-btree';
import type { LeaseId } from '../../base/lease-id.js';
import { ByteReader } from '../../wire/bytes/byte-reader.js';
import { ByteWriter } from '../../wire/bytes/byte-writer.js';
import type { ByteText } from '../commands/byte-text.js';
import { type Rows, rowsIn } from '../store/rows.js';
import { table, withPrefix } from '../store/tables.js';
import type { KeySpan } from './key-span.js';
import type { KeyVersion } from './key-version.js';

/** Estimated bytes in V8 of a section without its first key. */
const sectionCost = 200;

/** A number of live keys, and the bytes of these keys and their values. */
export interface KeyTotals {
  count: number;
  bytes: number;
}

/** Estimated bytes of a key in the store, in addition to its name and value. */
const keyCost = 64;

/** What some keys count towards the quota and the limit of a user, bytes. */
export function storedBytesOf({ count, bytes }: KeyTotals): number {
  return count * keyCost + bytes;
}

/** A large deletion, as a section records it: all keys of the section that were written before
 * `position` are deleted, or only those of a lease. */
export interface RangeTombstone {
  readonly position: number;
  /** 0: the lease of a key does not matter. */
  readonly lease: LeaseId;
}

/** Neighbouring keys. The totals are those of its live keys. */
export interface Section extends KeyTotals {
  readonly from: ByteText;
  /** Where the next section begins; null: this is the last. */
  end: ByteText | null;
  /** The work to read its rows, including those of deleted keys: the sum of their `sizeOf`. */
  size: number;
  /** The position of its last deletion. */
  deletedAt: number;
  /** The large deletions whose rows are not removed yet, the oldest first. */
  tombstones: readonly RangeTombstone[];
}

/** The sections of one store. Whoever changes one must call `changed`. */
export class KeySections {
  readonly #rows: Rows;
  readonly #byFirstKey = new sortedBTree.default<ByteText, Section>(undefined, (a, b) =>
    a < b ? -1 : Number(a !== b),
  );
  /** Sections that differ from their rows. */
  readonly #changed = new Set<Section>();
  /** The last one that was found. Writes and scans often stay in one. */
  #last: Section = emptySection();
  #heapBytes = 0;

  constructor(rows: Rows) {
    this.#rows = rows;
    this.#add(this.#last);
    this.#heapBytes = 0;
  }

  /** Estimated memory of the sections after the first, bytes. */
  get heapBytes(): number {
    return this.#heapBytes;
  }

  /** The section that contains a key. */
  of(key: ByteText): Section {
    const { from, end } = this.#last;
    if (key < from || (end !== null && key >= end)) {
      this.#last = this.#byFirstKey.getPairOrNextLower(key)?.[1] as Section;
    }
    return this.#last;
  }

  /** The first or last section of a span that may have had live keys at a position, or later. */
  firstWithKeys(
    span: KeySpan,
    direction: 'ascending' | 'descending',
    position: number,
  ): Section | null {
    const { from, end } = span;
    const isAscending = direction === 'ascending';
    const sections = isAscending
      ? this.#byFirstKey.entries(this.of(from).from, [])
      : this.#byFirstKey.entriesReversed(end ?? undefined, [], end !== null);
    for (const [, section] of sections) {
      const isBeyond = isAscending
        ? end !== null && section.from >= end
        : section.end !== null && section.end <= from;
      if (isBeyond) break;
      if (section.count > 0 || section.deletedAt >= position) return section;
    }
    return null;
  }

  /** The sections that overlap a span, in order. None may be split or merged meanwhile. */
  *within({ from, end }: KeySpan): Generator<Section> {
    if (end !== null && end <= from) return;
    for (const section of this.#byFirstKey.values(this.of(from).from)) {
      if (end !== null && section.from >= end) return;
      yield section;
    }
  }

  changed(section: Section): void {
    this.#changed.add(section);
  }

  /** Begins a new section at `border`. @param lower the sums of the keys below it in its section */
  split(border: ByteText, lower: KeyTotals & { readonly size: number }): void {
    const section = this.of(border);
    const upper = { ...section, from: border };
    for (const sum of ['count', 'bytes', 'size'] as const) {
      upper[sum] -= lower[sum];
      section[sum] = lower[sum];
    }
    section.end = border;
    this.#add(upper);
    this.#changed.add(section).add(upper);
  }

  /** Merges a section into the one before it, if the result has at most `sizeMax`. */
  mergeDown(upper: Section, sizeMax: number, condition = (_lower: Section) => true): void {
    const lower = this.#byFirstKey.nextLowerPair(upper.from)?.[1];
    if (lower === undefined || lower.size + upper.size > sizeMax || !condition(lower)) return;
    // A tombstone would also delete the keys of the other section.
    if (lower.tombstones.length + upper.tombstones.length > 0) return;
    for (const sum of ['count', 'bytes', 'size'] as const) lower[sum] += upper[sum];
    lower.deletedAt = Math.max(lower.deletedAt, upper.deletedAt);
    lower.end = upper.end;
    this.#last = lower;
    this.#byFirstKey.delete(upper.from);
    this.#heapBytes -= sectionCost + upper.from.length;
    this.#changed.add(lower).delete(upper);
    this.#rows.delete(table.keySections + upper.from);
  }

  /** Writes the rows of the changed sections. */
  flush(): void {
    if (this.#changed.size === 0) return;
    const writer = new ByteWriter(4096);
    for (const section of this.#changed) {
      const { count, bytes, size, deletedAt, tombstones } = section;
      for (const number of [count, bytes, size, deletedAt]) writer.varint(number);
      for (const { position, lease } of tombstones) {
        writer.varint(position);
        writer.i64(lease);
      }
      this.#rows.put(table.keySections + section.from, writer.finish());
    }
    this.#changed.clear();
  }

  /** Reads the sections from their rows. @returns the totals of all */
  load(): KeyTotals {
    const totals = { count: 0, bytes: 0 };
    let last = this.of('');
    for (const [key, row] of rowsIn(this.#rows, withPrefix(table.keySections))) {
      const from = key.slice(1);
      if (from !== '') {
        last.end = from;
        last = { ...emptySection(), from };
        this.#add(last);
      }
      readInto(last, new ByteReader(row));
      totals.count += last.count;
      totals.bytes += last.bytes;
    }
    return totals;
  }

  #add(section: Section): void {
    this.#byFirstKey.set(section.from, section);
    this.#heapBytes += sectionCost + section.from.length;
  }
}

/** The position of the large deletion that has deleted a version of a key of this section, or would
 * have if no write had replaced it; 0: there is none. */
export function deletedBy(
  { tombstones }: Section,
  version: Pick<KeyVersion, 'position' | 'lease'>,
): number {
  for (const { position, lease } of tombstones) {
    if (position > version.position && (lease === 0 || lease === version.lease)) return position;
  }
  return 0;
}

/** The work to read the row of a key, in rows of short keys. */
export function sizeOf(key: ByteText): number {
  return 1 + (key.length >>> 10);
}

/** The part of a span that lies in a section. */
export function overlap(span: KeySpan, section: KeySpan): KeySpan {
  const beginsLast = span.from > section.from;
  const endsFirst = span.end !== null && (section.end === null || span.end < section.end);
  return { from: beginsLast ? span.from : section.from, end: endsFirst ? span.end : section.end };
}

const noTombstones: readonly RangeTombstone[] = [];

function emptySection(): Section {
  const sums = { count: 0, bytes: 0, size: 0 };
  return { from: '', end: null, ...sums, deletedAt: 0, tombstones: noTombstones };
}

function readInto(section: Section, reader: ByteReader): void {
  for (const name of ['count', 'bytes', 'size', 'deletedAt'] as const) {
    section[name] = reader.varint();
  }
  if (reader.remaining === 0) return;
  const tombstones: RangeTombstone[] = [];
  while (reader.remaining > 0) tombstones.push({ position: reader.varint(), lease: reader.i64() });
  section.tombstones = tombstones;
}
