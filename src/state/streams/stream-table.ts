/**
 * The rows of streams and consumer groups in the store. A key is the letter of the table, the
 * number of the stream or group that owns the row, the letter of a section, and a rest that the
 * section defines. Owners' numbers are never reused. So a trim or a deletion only has to declare a
 * span of rows garbage: no query reaches it any more, and later entries delete its rows in steps.
 *
 * Invariant: only log entries change rows, also those of garbage. So they are equal on all
 * replicas.
 */

import { bytes, decode, encode, record } from '../../base/encoding/format.js';
import type { RowReader, RowSpan } from '../../base/store.js';
import { byteText, textBytes } from '../../base/text/byte-text.js';
import type { Rows } from '../rows/rows.js';
import { numberKey, table, withPrefix } from '../rows/tables.js';
import { type RowOf, StateRowError } from '../snapshots/state-rows.js';

/** The letter of each section. The value of a row in a section with a capital letter is the key of
 * another row, which is deleted with it. */
export const section = {
  /** Of a stream: chunks of its indexes (offset-index.ts, time-index.ts). */
  runs: 'r',
  marks: 'm',
  /** Of a stream: its records by key, and links to these by sequence (record-keys.ts). */
  recordsByKey: 'k',
  keysBySeq: 'K',
  /** Of a stream or a group: links to the timers of its delays, by sequence (delays.ts). */
  delays: 'D',
  /** Of a group: the open records that no consumer holds (group.ts). */
  ready: 'o',
  delayed: 'w',
  /** Shared: timers that have not begun, and the others by their end (delays.ts). */
  freshTimers: 'f',
  timers: 't',
  /** Shared: the last deletions of streams (deleted-streams.ts). */
  deletions: 'x',
  /** Shared: the spans of garbage, the oldest first. */
  garbage: 'g',
} as const;

/** The letter of a section. */
export type Section = (typeof section)[keyof typeof section];

/** The owner of the shared sections. */
export const shared = 0;

/** The position of the section's letter in a key. */
const sectionAt = 9;

/** The position in a key of what follows the section's letter. */
export const restAt = sectionAt + 1;

/** So many rows of new garbage are deleted at once: all that the retention leaves after an append.
 * It is few, because one entry may trim a thousand streams. */
const discardedAtOnceMax = 4;

/** One entry deletes so many rows of older garbage: a few milliseconds of work. */
const collectedAtOnceMax = 1000;

/** The longest keys are those of records by key, with 274 bytes. */
const rowKey = bytes(1024, 'key of a row');
const garbageSpan = record({ from: rowKey, end: rowKey });

/** A row's key and value. */
export type Row = readonly [key: string, value: Uint8Array];

/** The beginning of the keys of a section. */
export function prefixOf(owner: number, of: Section): string {
  return table.streams + numberKey(owner) + of;
}

/** The key of a row whose section is ordered by a number. */
export function keyOf(owner: number, of: Section, number: number): string {
  return prefixOf(owner, of) + numberKey(number);
}

/** The rows of such a section from a number on. @param end the first one after them. @default
 * all */
export function spanOf(owner: number, of: Section, from: number, end?: number): RowSpan {
  const endKey = end === undefined ? withPrefix(prefixOf(owner, of)).end : keyOf(owner, of, end);
  return { from: keyOf(owner, of, from), end: endKey };
}

/** The first rows of a span. @param limit at least 1 */
export function firstRows(reader: RowReader, span: RowSpan, limit: number): readonly Row[] {
  const found: Row[] = [];
  reader.scan(span, 'ascending', (key, value) => found.push([key, value]) < limit);
  return found;
}

/** Gives out the numbers of owners, and deletes garbage. */
export class StreamTable {
  readonly rows: Rows;
  #state = { lastOwner: shared, firstGarbage: 0, nextGarbage: 0 };

  constructor(rows: Rows) {
    this.rows = rows;
  }

  get hasGarbage(): boolean {
    return this.#state.firstGarbage < this.#state.nextGarbage;
  }

  /** Returns the number for a new stream or group. */
  newOwner(): number {
    this.#state.lastOwner += 1;
    return this.#state.lastOwner;
  }

  /** Declares all rows of a stream or group garbage. */
  discardOwner(owner: number): void {
    this.discard(withPrefix(table.streams + numberKey(owner)));
  }

  /** Declares the rows of a span garbage. Nobody may add a row to it afterwards. */
  discard(span: RowSpan): void {
    const { rest } = this.#deleteSome(span, discardedAtOnceMax);
    if (rest !== null) this.#putGarbage(this.#state.nextGarbage++, rest);
  }

  /** Deletes up to so many rows of garbage. A command that adds rows asks for more than it has
   * added, so that garbage cannot pile up. */
  collect(rowsMax = collectedAtOnceMax): void {
    for (let left = rowsMax; left > 0 && this.hasGarbage; ) {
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

  /** @throws StateRowError when a restored stream or group has a number that was not given out. */
  validateOwner(owner: number): void {
    if (owner === shared || owner > this.#state.lastOwner) {
      throw new StateRowError('a stream or group with an unknown number');
    }
  }

  /** Deletes the first rows of a span. `rest`: what is left of it; null: nothing. */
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
