/**
 * The sections of the keys: ranges of a few hundred adjacent keys, with their totals
 * (rows/sections.ts). With sections, a range is counted or deleted by reading only the two sections
 * at its ends.
 *
 * Invariant: the borders of sections may differ between servers, and no result depends on them.
 */

import type { Format } from '../../../core/base/encoding/format.ts';
import type { ByteText } from '../../../core/base/text/byte-text.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import type { Rows } from '../rows/rows.ts';
import { type SectionOf, Sections } from '../rows/sections.ts';
import { table } from '../rows/tables.ts';
import type { KeySpan } from './key-span.ts';
import type { KeyVersion } from './key-version.ts';

/** A number of live keys, and the bytes of these keys and their values. */
export interface KeyTotals {
  count: number;
  bytes: number;
}

/** The number and size of some live keys, with enough detail to estimate the work of reading
 * them. */
export interface MeasuredKeys extends KeyTotals {
  /** The sum of the key lengths, each rounded down to whole KiB (`keyKibOf`). */
  keyKib: number;
}

/** Estimated bytes of a key in the store, in addition to its name and value. */
const keyCost = 64;

/** The bytes that some keys count towards the cluster's quota and a user's limit of stored
 * bytes. */
export function storedBytesOf({ count, bytes }: KeyTotals): number {
  return count * keyCost + bytes;
}

/** Marks a deletion of many keys in a section (range of adjacent keys): all keys of the section
 * that were written before the history position `position` are deleted, or only those of one
 * lease. */
export interface RangeTombstone {
  readonly position: number;
  /** Only keys of this lease are deleted; 0: all keys are deleted. */
  readonly lease: LeaseId;
}

/** What is stored about a section (range of adjacent keys). The inherited totals count live
 * keys. */
interface Summary extends MeasuredKeys {
  /** The work to read all rows of the section, including deleted keys: the sum of their
   * `sizeOf`. */
  size: number;
  /** The history position of the last deletion of a key in the section. */
  deletedAt: number;
  /** The range deletions whose rows have not been removed from the section yet, the oldest
   * first. */
  tombstones: readonly RangeTombstone[];
}

/** A range of adjacent keys, with their totals and range tombstones. */
export type Section = SectionOf<Summary>;

const sums = ['count', 'bytes', 'keyKib', 'size'] as const;
const empty: Summary = { count: 0, bytes: 0, keyKib: 0, size: 0, deletedAt: 0, tombstones: [] };
const numbers = [...sums, 'deletedAt'] as const;

const format: Format<Summary> = {
  write: (writer, summary) => {
    for (const name of numbers) writer.varint(summary[name]);
    for (const { position, lease } of summary.tombstones) {
      writer.varint(position);
      writer.i64(lease);
    }
  },
  read: (reader) => {
    const summary = { ...empty };
    for (const name of numbers) summary[name] = reader.varint();
    const tombstones: RangeTombstone[] = [];
    while (reader.remaining > 0)
      tombstones.push({ position: reader.varint(), lease: reader.i64() });
    return tombstones.length === 0 ? summary : { ...summary, tombstones };
  },
};

/** Divides all keys into sections: ranges of adjacent keys with known totals. */
export class KeySections extends Sections<(typeof sums)[number], Summary> {
  constructor(rows: Rows) {
    super(rows, { letter: table.keySections, sums, empty, format });
  }

  /** The first section of a key range, in the given direction, that may have had live keys at the
   * history position `position` or later; null: there is none. */
  firstWithKeys(
    span: KeySpan,
    direction: 'ascending' | 'descending',
    position: number,
  ): Section | null {
    for (const section of this.within(span, direction)) {
      if (section.count > 0 || section.deletedAt >= position) return section;
    }
    return null;
  }

  /** Merges a section into its predecessor, if their sizes add up to at most `sizeMax` and the
   * predecessor meets `condition`. */
  mergeDown(upper: Section, sizeMax: number, condition = (_lower: Section) => true): void {
    const lower = this.before(upper);
    if (lower === undefined || lower.size + upper.size > sizeMax || !condition(lower)) return;
    // A tombstone covers its whole section, so after a merge it would also delete the keys that
    // came from the other section.
    if (lower.tombstones.length + upper.tombstones.length > 0) return;
    lower.deletedAt = Math.max(lower.deletedAt, upper.deletedAt);
    this.merge(lower, upper);
  }
}

/** Returns the history position of the first range tombstone in a section that covers a version of
 * a key; 0: there is none. The result ignores whether a later write has replaced the version. */
export function deletedBy(
  { tombstones }: Section,
  version: Pick<KeyVersion, 'position' | 'lease'>,
): number {
  for (const { position, lease } of tombstones) {
    if (position > version.position && (lease === 0 || lease === version.lease)) return position;
  }
  return 0;
}

/** The work to read the row of a key, where 1 is the work for a short key. */
export function sizeOf(key: ByteText): number {
  return 1 + keyKibOf(key);
}

/** The length of a key in whole KiB, so 0 for most keys. The disk store needs an extra lookup step
 * for each KiB. */
export function keyKibOf(key: { readonly length: number }): number {
  return key.length >>> 10;
}
