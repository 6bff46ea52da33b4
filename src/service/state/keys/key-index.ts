/**
 * The newest version of each key, in the table `keys`, and the long values of all versions, in the
 * table `values` by their positions. A deleted key keeps its row until its deletion is compacted,
 * because readers of the past find the older versions through that row.
 *
 * A large deletion changes no row, but adds a range tombstone to the sections (ranges of adjacent
 * keys) that it covers (key-sections.ts), as RocksDB's DeleteRange does.
 *
 * Invariant: the totals of a section are those of its rows that are neither a deletion nor covered
 * by a tombstone.
 */

import { isLong } from '../../../core/base/encoding/byte-parts.ts';
import { ByteWriter } from '../../../core/base/encoding/byte-writer.ts';
import type { RowSpan, ValueUse } from '../../../core/base/store.ts';
import { numberKey, withPrefix } from '../../../core/base/store-keys.ts';
import type { ByteText } from '../../../core/base/text/byte-text.ts';
import { StateRowError } from '../../../core/machine/row-chunks.ts';
import type { Rows } from '../rows/rows.ts';
import { contains, overlap, shortestAbove } from '../rows/sections.ts';
import { table } from '../rows/tables.ts';
import {
  deletedBy,
  KeySections,
  type KeyTotals,
  keyKibOf,
  type MeasuredKeys,
  type RangeTombstone,
  type Section,
  sizeOf,
} from './key-sections.ts';
import type { KeySpan } from './key-span.ts';
import { bytesOf, decodeVersion, isLive, type KeyVersion } from './key-version.ts';

/** The rows of values share buffers of this size, bytes. */
const slabBytes = 16 * 1024;

/** A section (range of adjacent keys) is sparse, and is split, if deleted keys make up at least
 * half of its rows and at least 1/16 of the rows of a full section. */
const sparseShare = 16;

/** A version of a key, and whether a range tombstone (a deletion of many keys) has deleted it. */
export interface StoredVersion {
  readonly version: KeyVersion;
  /** The position in the history of the range deletion that deleted this version; 0: none did. */
  readonly deletedAt: number;
}

/** The newest version of a key, with the row from which it was decoded. */
export interface NewestVersion extends StoredVersion {
  readonly row: Uint8Array;
}

/** Returns the stored version if the key exists in it; null if the key is missing or deleted. */
export function liveOf(stored: StoredVersion | null): KeyVersion | null {
  return stored?.deletedAt === 0 && isLive(stored.version) ? stored.version : null;
}

/** Stores the newest version of each key, and keeps counts and sizes for ranges of keys. */
export class KeyIndex {
  readonly sections: KeySections;
  readonly #rows: Rows;
  readonly #sectionSizeMax: number;
  readonly #writer = new ByteWriter(slabBytes, 256);
  #totals: KeyTotals = { count: 0, bytes: 0 };
  /** The history position of the newest range tombstone. Later versions cannot be covered by a
   * tombstone, so reading them needs no lookup of their section. */
  #lastTombstoneAt = 0;
  /** The first keys of the sections (key ranges) that may consist mostly of deleted keys, and that
   * `splitSparse` must check. */
  readonly #sparse: ByteText[] = [];
  /** True during an import, whose rows cannot be scanned before its end. */
  #putsOffSplits = false;

  /** @param sectionSizeMax the number of rows above which a section (range of adjacent keys) is
   * split */
  constructor(rows: Rows, sectionSizeMax: number) {
    this.#rows = rows;
    this.#sectionSizeMax = sectionSizeMax;
    this.sections = new KeySections(rows);
  }

  /** The number and size of all live keys. */
  get totals(): Readonly<KeyTotals> {
    return this.#totals;
  }

  /** Loads the summaries of key ranges (sections) from the store, after a restore or restart. */
  load(): void {
    const { count, bytes } = this.sections.load();
    this.#totals = { count, bytes };
    for (const section of this.sections.within({ from: '', end: null })) {
      const { from, tombstones } = section;
      if (tombstones.length > 0 && this.#isToSplit(section)) this.#sparse.push(from);
      this.#lastTombstoneAt = Math.max(this.#lastTombstoneAt, tombstones.at(-1)?.position ?? 0);
    }
  }

  /** The newest version of a key, which may be a deletion; null: the key has no row. */
  find(key: ByteText): NewestVersion | null {
    const row = this.#rows.get(table.keys + key);
    return row === null ? null : this.#decode(key, row);
  }

  /** Passes the newest version of each key in a range to `take`, until `take` returns false.
   * @param use how `take` uses inline values */
  scan(
    span: KeySpan,
    direction: 'ascending' | 'descending',
    take: (newest: StoredVersion) => boolean,
    use: ValueUse = 'kept',
  ): void {
    const takeRow = (key: string, row: Uint8Array) => take(this.#decode(key.slice(1), row));
    this.#rows.scan(rowsOf(span), direction, takeRow, use);
  }

  /** Returns the value of a version, which must not be compacted. Never modify the returned
   * bytes. */
  valueOf({ inline, position }: KeyVersion): Uint8Array {
    const value = inline ?? this.#rows.get(table.values + numberKey(position));
    if (value === null) throw new StateRowError(`the value of change ${position} is missing`);
    return value;
  }

  /** The number and size of the live keys in a key range. */
  measure(span: KeySpan): MeasuredKeys {
    const totals = { count: 0, bytes: 0, keyKib: 0 };
    for (const section of this.sections.within(span)) {
      if (section.count === 0) continue;
      const isWhole = contains(span, section);
      const { count, bytes, keyKib } = isWhole ? section : this.#sum(overlap(span, section));
      totals.count += count;
      totals.bytes += bytes;
      totals.keyKib += keyKib;
    }
    return totals;
  }

  /** Returns the live key that would contain byte number `offset` if all keys and values were laid
   * end to end. Only the rows of one section are read. */
  keyAt(offset: number): ByteText | undefined {
    const found = this.sections.seek(offset, ({ bytes }) => bytes);
    if (found === undefined) return undefined;
    const sums = { count: 0, bytes: 0, keyKib: 0, size: 0 };
    let key: ByteText | undefined;
    this.scan(found.section, 'ascending', (newest) => {
      addTo(sums, newest);
      key = newest.version.key;
      return sums.bytes <= found.rest;
    });
    return key;
  }

  /** A quick test of whether a range has more than `countMax` live keys. It reads no row, and
   * counts only sections that lie completely inside the range, so false proves nothing. */
  hasMoreThan(span: KeySpan, countMax: number): boolean {
    let count = 0;
    for (const section of this.sections.within(span)) {
      if (contains(span, section)) count += section.count;
      if (count > countMax) return true;
    }
    return false;
  }

  /**
   * Stores the value of a version in a row of its own, unless the value is inline.
   * @param value must never change if it is long (`isLong`). Any other value is copied
   */
  writeValue({ inline, position }: KeyVersion, value: Uint8Array): void {
    if (inline !== null) return;
    const key = table.values + numberKey(position);
    if (isLong(value)) {
      this.#rows.putLong(key, value);
    } else {
      this.#writer.raw(value);
      this.#rows.put(key, this.#writer.finish());
    }
  }

  /**
   * Makes a version the newest of its key.
   * @param row the encoded version, as a part of its block of the history
   * @param previous what `find` returns for the key
   */
  write(now: KeyVersion, row: Uint8Array, previous: StoredVersion | null): void {
    const { key, position } = now;
    this.#rows.putShared(table.keys + key, row);
    const before = liveOf(previous);
    const exists = now.version > 0;
    const count = Number(exists) - Number(before !== null);
    const bytes = (exists ? bytesOf(now) : 0) - (before === null ? 0 : bytesOf(before));
    if (count !== 0 || bytes !== 0 || previous === null) {
      const section = this.sections.of(key);
      this.#add(section, { count, bytes, keyKib: count * keyKibOf(key) }, position);
      if (previous === null) section.size += sizeOf(key);
      if (!this.#putsOffSplits && this.#isToSplit(section)) this.#halve(section);
    }
  }

  /** Deletes all keys of a range by adding a tombstone to its sections. Call `splitAround`
   * first. */
  deleteAll(span: KeySpan, tombstone: RangeTombstone): void {
    for (const section of this.sections.within(span)) {
      if (section.count > 0) this.deleteIn(section, tombstone, section);
    }
  }

  /** Splits sections at both ends of a key range, so that each section with live keys lies wholly
   * inside or outside the range. A tombstone must not reach beyond the range of its deletion,
   * because the sweeper would never remove it there. */
  splitAround({ from, end }: KeySpan): void {
    for (const border of [from, end]) if (border !== null) this.#splitAt(border);
  }

  /** Adds a range tombstone to a section. @param deleted the number and size of the deleted keys */
  deleteIn(section: Section, tombstone: RangeTombstone, deleted: MeasuredKeys): void {
    const { count, bytes, keyKib } = deleted;
    this.#lastTombstoneAt = tombstone.position;
    if (section.tombstones.at(-1) !== tombstone) {
      section.tombstones = section.tombstones.concat(tombstone);
    }
    this.#add(section, { count: -count, bytes: -bytes, keyKib: -keyKib }, tombstone.position);
    if (this.#isToSplit(section)) this.#sparse.push(section.from);
  }

  /** Returns steps that split the sections in which the end of a lease has left few live keys.
   * Until then, a scan of these keys must read all deleted rows between them. Null: no such
   * section. */
  splitSparse(): Iterator<void> | null {
    return this.#sparse.length === 0 ? null : this.#splitSparse();
  }

  /** Lets a new index stay one section until `divide`. So the writes of an import scan no rows. */
  putOffSplits(): void {
    this.#putsOffSplits = true;
  }

  /** Steps that split the first section, if it has grown too large. Each row is read about once. */
  divide(): Iterable<void> {
    this.#putsOffSplits = false;
    this.#sparse.push('');
    return this.#splitSparse();
  }

  /** Removes the row of a deleted key. */
  remove(key: ByteText): void {
    const section = this.sections.of(key);
    this.#rows.delete(table.keys + key);
    section.size -= sizeOf(key);
    this.#shrunk(section);
  }

  /** Removes the separate row that holds a version's value, if the value is too long to be
   * inline. */
  removeValue({ inline, position }: KeyVersion): void {
    if (inline === null) this.#rows.delete(table.values + numberKey(position));
  }

  /** Removes the oldest tombstone of a section. The rows that the tombstone covers must have been
   * removed. */
  removeTombstone(section: Section): void {
    section.tombstones = section.tombstones.slice(1);
    this.#shrunk(section);
  }

  #decode(key: ByteText, row: Uint8Array): NewestVersion {
    const version = decodeVersion(key, row);
    const mayBeDeleted = isLive(version) && version.position < this.#lastTombstoneAt;
    const deletedAt = mayBeDeleted ? deletedBy(this.sections.of(key), version) : 0;
    return { version, deletedAt, row };
  }

  #add(section: Section, { count, bytes, keyKib }: MeasuredKeys, position: number): void {
    section.count += count;
    section.bytes += bytes;
    section.keyKib += keyKib;
    if (count < 0) section.deletedAt = position;
    this.#totals.count += count;
    this.#totals.bytes += bytes;
    this.sections.changed(section);
  }

  /** Whether a section must be split: it is too large, or its many rows of deleted keys slow down
   * scans, as the queue of a lock causes. A section without any live key does no harm: scans skip
   * it. */
  #isToSplit({ size, count }: Section): boolean {
    const others = size - count;
    const isSparse = count > 0 && others >= Math.max(count, this.#sectionSizeMax / sparseShare);
    return isSparse || size > this.#sectionSizeMax;
  }

  *#splitSparse(): Generator<void> {
    for (let key = this.#sparse.pop(); key !== undefined; key = this.#sparse.pop()) {
      const section = this.sections.of(key);
      if (!this.#isToSplit(section)) continue;
      const { from, end } = section;
      this.#halve(section);
      if (section.end !== end) this.#sparse.push(from, section.end as ByteText);
      yield;
    }
  }

  /** Splits a section (range of adjacent keys) in the middle, unless it has only one row. Of a
   * section that is far too large, a section of the usual size is split off. */
  #halve(section: Section): void {
    const lower = { count: 0, bytes: 0, keyKib: 0, size: 0 };
    const lowerSize = Math.min(section.size / 2, 0.75 * this.#sectionSizeMax);
    let [last, next] = ['', ''];
    const take = (newest: StoredVersion): boolean => {
      last = next;
      next = newest.version.key;
      const size = lower.size + sizeOf(next);
      if (lower.size > 0 && (lower.size >= lowerSize || size === section.size)) return false;
      addTo(lower, newest);
      return true;
    };
    this.scan(section, 'ascending', take, 'borrowed');
    if (lower.size === section.size) return;
    this.sections.split(shortestAbove(last, next), lower);
    if (lower.count > 0) return;
    this.sections.mergeDown(section, this.#sectionSizeMax, ({ count }) => count === 0);
  }

  #shrunk(section: Section): void {
    this.sections.changed(section);
    const sizeMax = this.#sectionSizeMax / 2;
    if (section.size > sizeMax / 2) return;
    if (section.end !== null) this.sections.mergeDown(this.sections.of(section.end), sizeMax);
    this.sections.mergeDown(section, sizeMax);
  }

  #splitAt(border: ByteText): void {
    const { from, count } = this.sections.of(border);
    if (from !== border && count > 0) this.sections.split(border, this.#sum({ from, end: border }));
  }

  /** Scans the rows of a key range, and returns the totals of its live keys and the work of the
   * scan. */
  #sum(span: KeySpan): MeasuredKeys & { size: number } {
    const sums = { count: 0, bytes: 0, keyKib: 0, size: 0 };
    this.scan(
      span,
      'ascending',
      (newest) => {
        addTo(sums, newest);
        return true;
      },
      'borrowed',
    );
    return sums;
  }
}

function addTo(sums: MeasuredKeys & { size: number }, newest: StoredVersion): void {
  sums.size += sizeOf(newest.version.key);
  if (liveOf(newest) === null) return;
  sums.count += 1;
  sums.bytes += bytesOf(newest.version);
  sums.keyKib += keyKibOf(newest.version.key);
}

const allKeys = withPrefix(table.keys);

function rowsOf({ from, end }: KeySpan): RowSpan {
  return { from: table.keys + from, end: end === null ? allKeys.end : table.keys + end };
}
