/**
 * The sections of the keys (store/sections.ts). With them, a range is counted or deleted by reading
 * only the two sections at its ends.
 *
 * Invariant: their borders may differ between servers, and no result depends on them.
 */

import type { Format } from '../../base/encoding/format.js';
import type { LeaseId } from '../../base/lease-id.js';
import type { ByteText } from '../../base/text/byte-text.js';
import type { Rows } from '../rows/rows.js';
import { type SectionOf, Sections } from '../rows/sections.js';
import { table } from '../rows/tables.js';
import type { KeySpan } from './key-span.js';
import type { KeyVersion } from './key-version.js';

/** A number of live keys, and the bytes of these keys and their values. */
export interface KeyTotals {
  count: number;
  bytes: number;
}

/** The totals by which the work to read some live keys is known. */
export interface MeasuredKeys extends KeyTotals {
  /** The sum of their `keyKibOf`. */
  keyKib: number;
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

/** The totals are those of the section's live keys. */
interface Summary extends MeasuredKeys {
  /** The work to read its rows, including those of deleted keys: the sum of their `sizeOf`. */
  size: number;
  /** The position of its last deletion. */
  deletedAt: number;
  /** The large deletions whose rows are not removed yet, the oldest first. */
  tombstones: readonly RangeTombstone[];
}

/** Neighbouring keys. */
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

/** The sections of one store. */
export class KeySections extends Sections<(typeof sums)[number], Summary> {
  constructor(rows: Rows) {
    super(rows, { letter: table.keySections, sums, empty, format });
  }

  /** The first or last section of a span that may have had live keys at a position, or later. */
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

  /** Merges a section into the one before it, if the result has at most `sizeMax`. */
  mergeDown(upper: Section, sizeMax: number, condition = (_lower: Section) => true): void {
    const lower = this.before(upper);
    if (lower === undefined || lower.size + upper.size > sizeMax || !condition(lower)) return;
    // A tombstone would also delete the keys of the other section.
    if (lower.tombstones.length + upper.tombstones.length > 0) return;
    lower.deletedAt = Math.max(lower.deletedAt, upper.deletedAt);
    this.merge(lower, upper);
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
  return 1 + keyKibOf(key);
}

/** The length of a key in whole KiB. The store takes a step for each, so most keys have 0. */
export function keyKibOf(key: { readonly length: number }): number {
  return key.length >>> 10;
}
