/**
 * The rows of streams and consumer groups in the store. A key is the letter of the table, the
 * number of the stream or group that owns the row, the letter of a section (a kind of row), and a
 * rest that the section defines. Owners' numbers are never reused. So a trim or a deletion only has
 * to declare a range of rows garbage: no query reaches the range any more, and later entries delete
 * its rows in steps.
 *
 * Invariant: only log entries change rows, including garbage. So the rows are equal on all
 * replicas.
 */

import { bytes, decode, encode, record } from '../../../core/base/encoding/format.ts';
import type { RowReader, RowSpan } from '../../../core/base/store.ts';
import { numberKey, withPrefix } from '../../../core/base/store-keys.ts';
import { byteText, textBytes } from '../../../core/base/text/byte-text.ts';
import { StateRowError } from '../../../core/machine/row-chunks.ts';
import type { Rows } from '../rows/rows.ts';
import { table } from '../rows/tables.ts';
import type { RowOf } from '../snapshots/state-rows.ts';

/** The letter that marks each kind of row (section) in the keys of streams and groups. In a section
 * with a capital letter, a row's value is the key of another row, which is deleted together with
 * it. */
export const section = {
  /** A stream's rows with the chunks of its two indexes (offset-index.ts, time-index.ts). */
  runs: 'r',
  marks: 'm',
  /** A stream's index of records by key, and links to these rows by sequence number
   * (record-keys.ts). */
  recordsByKey: 'k',
  keysBySeq: 'K',
  /** A stream's or group's links to the timers of its delays, by sequence number
   * (queues/delays.ts). */
  delays: 'D',
  /** A group's unacknowledged records that no consumer holds: ready, or delayed
   * (queues/group.ts). */
  ready: 'o',
  delayed: 'w',
  /** The timers of all delivery delays: those that have not begun, and the running timers by their
   * end (queues/delays.ts). */
  freshTimers: 'f',
  timers: 't',
  /** The list of recently deleted streams (deleted-streams.ts). */
  deletions: 'x',
  /** The queue of row ranges that wait for deletion, the oldest first. */
  garbage: 'g',
} as const;

/** The letter that marks one kind of row of a stream or group, such as index chunks or timers. */
export type Section = (typeof section)[keyof typeof section];

/** The owner id in the keys of rows that belong to no single stream or group, such as timers. */
export const shared = 0;

/** The offset in a row key of the letter for the kind of row: after the table's letter and the
 * 8-byte id of the stream or group. */
const sectionAt = 9;

/** The offset in a row key of the part after the table, the owner's id and the kind of row. */
export const restAt = sectionAt + 1;

/** The most rows that are deleted immediately when a range becomes garbage: enough for what the
 * retention trims after one append. The number is small, because one entry may trim a thousand
 * streams. */
const discardedAtOnceMax = 4;

/** The most rows of queued garbage that one log entry deletes: a few milliseconds of work. */
const collectedAtOnceMax = 1000;

/** The byte format of a row key. The longest keys, in the index of records by key, have 274
 * bytes. */
const rowKey = bytes(1024, 'key of a row');
const garbageSpan = record({ from: rowKey, end: rowKey });

/** A row's key and value. */
export type Row = readonly [key: string, value: Uint8Array];

/** The key prefix of one kind of rows (`of`) of a stream or group (`owner`). */
export function prefixOf(owner: number, of: Section): string {
  return table.streams + numberKey(owner) + of;
}

/** The key of a row of a stream or group (`owner`), for a kind of rows that is sorted by a
 * number. */
export function keyOf(owner: number, of: Section, number: number): string {
  return prefixOf(owner, of) + numberKey(number);
}

/** The key range of the rows of one kind and owner whose numbers are at least `from`.
 * @param end the first number after the range. @default no upper bound */
export function spanOf(owner: number, of: Section, from: number, end?: number): RowSpan {
  const endKey = end === undefined ? withPrefix(prefixOf(owner, of)).end : keyOf(owner, of, end);
  return { from: keyOf(owner, of, from), end: endKey };
}

/** Reads up to `limit` rows from the start of a key range. @param limit at least 1 */
export function firstRows(reader: RowReader, span: RowSpan, limit: number): readonly Row[] {
  const found: Row[] = [];
  reader.scan(span, 'ascending', (key, value) => found.push([key, value]) < limit);
  return found;
}

/** Gives each stream and consumer group the id under which its rows are stored, and deletes
 * obsolete rows in steps. */
export class StreamTable {
  readonly rows: Rows;
  /** The last id given to a stream or group, and the queue of garbage ranges: the number of its
   * oldest range, and the number that the next range will get. */
  #state = { lastOwner: shared, firstGarbage: 0, nextGarbage: 0 };

  constructor(rows: Rows) {
    this.rows = rows;
  }

  get hasGarbage(): boolean {
    return this.#state.firstGarbage < this.#state.nextGarbage;
  }

  /** Returns a new id for the rows of a stream or group. Ids are never reused. */
  newOwner(): number {
    this.#state.lastOwner += 1;
    return this.#state.lastOwner;
  }

  /** Declares all rows of a stream or group garbage. */
  discardOwner(owner: number): void {
    this.discard(withPrefix(table.streams + numberKey(owner)));
  }

  /** Marks a range of rows as garbage, to be deleted in steps. No row may be added to the range
   * later. */
  discard(span: RowSpan): void {
    const { rest } = this.#deleteSome(span, discardedAtOnceMax);
    if (rest !== null) this.#putGarbage(this.#state.nextGarbage++, rest);
  }

  /** Deletes up to `rowsMax` rows of garbage. A command that adds rows asks to delete more rows
   * than it has added, so that garbage cannot pile up. */
  collect(rowsMax = collectedAtOnceMax): void {
    for (let left = rowsMax; left > 0 && this.hasGarbage;) {
      const key = keyOf(shared, section.garbage, this.#state.firstGarbage);
      const { from, end } = decode(garbageSpan, this.rows.get(key) as Uint8Array);
      const span = { from: byteText(from), end: byteText(end) };
      const { deleted, rest } = this.#deleteSome(span, left);
      if (rest !== null) return this.#putGarbage(this.#state.firstGarbage, rest);
      this.rows.delete(key);
      this.#state.firstGarbage += 1;
      left -= deleted + 1;
    }
  }

  freeze(): RowOf<'streamTable'> {
    return { kind: 'streamTable', ...this.#state };
  }

  restore({ lastOwner, firstGarbage, nextGarbage }: RowOf<'streamTable'>): void {
    this.#state = { lastOwner, firstGarbage, nextGarbage };
  }

  /** Checks the id under which a restored stream or group has its rows.
   * @throws StateRowError when the id was never given out. */
  validateOwner(owner: number): void {
    if (owner === shared || owner > this.#state.lastOwner) {
      throw new StateRowError('a stream or group with an unknown number');
    }
  }

  /** Deletes up to `rowsMax` rows from the start of a range. `rest` is the part of the range that
   * is left; null: the range is empty now. */
  #deleteSome(span: RowSpan, rowsMax: number): { deleted: number; rest: RowSpan | null } {
    const found = firstRows(this.rows, span, rowsMax + 1);
    for (const [key, value] of found.slice(0, rowsMax)) {
      this.rows.delete(key);
      if (key.charAt(sectionAt) < 'a') this.rows.delete(byteText(value));
    }
    const next = found[rowsMax]?.[0];
    const rest = next === undefined ? null : { from: next, end: span.end };
    return { deleted: Math.min(found.length, rowsMax), rest };
  }

  #putGarbage(number: number, { from, end }: RowSpan): void {
    const value = encode(garbageSpan, { from: textBytes(from), end: textBytes(end as string) });
    this.rows.put(keyOf(shared, section.garbage, number), value);
  }
}
