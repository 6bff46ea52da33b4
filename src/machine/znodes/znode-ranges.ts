/**
 * The number and size of the znodes in any span of rows, in bounded time. Neighbouring nodes form
 * ranges of level 0, neighbouring ranges form those of the next level, and so on up to one range
 * for all: a B-tree with totals. Counts in the ancestors of a node would not do, because a path can
 * have 8,000 of them, and a permission may begin anywhere. Each range has a row:
 *
 *     table · level · its first key → its totals
 *
 * Invariants: the ranges depend only on the order of changes, not on what is cached. Only the first
 * part of a range may be empty, and it begins where that range does.
 */

import type { RowSpan } from '../../base/store.js';
import { record, u64 } from '../../wire/bytes/format.js';
import type { ByteText } from '../commands/byte-text.js';
import { decodeRow, encodeRow } from '../store/row-values.js';
import type { Rows } from '../store/rows.js';
import { table, withPrefix } from '../store/tables.js';

/** Sums over some nodes. */
export interface Totals {
  count: number;
  ephemerals: number;
  /** Their paths in UTF-8, and their data. */
  pathBytes: number;
  dataBytes: number;
  /** All that they take in the store. */
  bytes: number;
}

/** A range of level 0 is split above this load. To scan it then takes about a millisecond. */
const loadMax = 512;

/** Most parts of a range of a higher level. */
const partsMax = 32;

/** The memory for ranges, bytes. That is enough for all those of five million nodes. */
const cacheBytesMax = 4 * 1024 * 1024;

/** Estimated bytes of a range in V8, without its key. */
const rangeCost = 200;

const allEnd = withPrefix(table.znodes).end as ByteText;

const totalsFormat = record<Totals>({
  count: u64,
  ephemerals: u64,
  pathBytes: u64,
  dataBytes: u64,
  bytes: u64,
});

/** It ends where the next one of its level begins. */
interface Range {
  readonly level: number;
  readonly from: ByteText;
  readonly totals: Totals;
  /** The ranges of the level below; null: they are not loaded, or this is level 0. */
  parts: Range[] | null;
}

/** The totals of no nodes. */
export function noTotals(): Totals {
  return { count: 0, ephemerals: 0, pathBytes: 0, dataBytes: 0, bytes: 0 };
}

/** Adds totals to `sum`, or subtracts them. @returns `sum` */
export function addTo(sum: Totals, totals: Readonly<Totals>, sign: 1 | -1 = 1): Totals {
  sum.count += sign * totals.count;
  sum.ephemerals += sign * totals.ephemerals;
  sum.pathBytes += sign * totals.pathBytes;
  sum.dataBytes += sign * totals.dataBytes;
  sum.bytes += sign * totals.bytes;
  return sum;
}

/** The ranges of one tree. */
export class ZnodeRanges {
  readonly #rows: Rows;
  readonly #totalsOfRow: (key: ByteText, row: Uint8Array) => Totals;
  #top: Range = { level: 0, from: table.znodes, totals: noTotals(), parts: null };
  /** The ranges that differ from their rows. */
  readonly #changed = new Set<Range>();
  #cachedBytes = 0;

  /** Reads the top range, if there is one. */
  constructor(rows: Rows, totalsOfRow: (key: ByteText, row: Uint8Array) => Totals) {
    this.#rows = rows;
    this.#totalsOfRow = totalsOfRow;
    rows.scan(withPrefix(table.znodeRanges), 'descending', (key, row) => {
      this.#top = rangeOf(key, row);
      return false;
    });
  }

  /** The totals of all nodes. */
  get all(): Readonly<Totals> {
    return this.#top.totals;
  }

  /** Counts a change. Call it just after the row with this key has changed. */
  add(key: ByteText, change: Readonly<Totals>): void {
    this.#limitCache();
    const top = this.#top;
    this.#add(top, allEnd, key, change);
    if (!isTooLarge(top)) return;
    const totals = { ...top.totals };
    const parts = [top, this.#split(top, allEnd)];
    this.#top = { level: top.level + 1, from: top.from, totals, parts };
    this.#changed.add(this.#top);
  }

  /** The totals of a span. It scans at most two ranges of level 0. */
  within({ from, end }: RowSpan): Totals {
    this.#limitCache();
    const sum = noTotals();
    const last = end ?? allEnd;
    const visit = (range: Range, rangeEnd: ByteText): void => {
      if (rangeEnd <= from || range.from >= last) return;
      if (range.from >= from && rangeEnd <= last) addTo(sum, range.totals);
      else if (range.level > 0) {
        const parts = this.#partsOf(range, rangeEnd);
        for (const [at, part] of parts.entries()) visit(part, parts[at + 1]?.from ?? rangeEnd);
      } else {
        const both = { from: range.from > from ? range.from : from, end: min(rangeEnd, last) };
        this.#rows.scan(both, 'ascending', (key, row) => {
          addTo(sum, this.#totalsOfRow(key, row));
          return true;
        });
      }
    };
    if (from < last) visit(this.#top, allEnd);
    return sum;
  }

  /** Writes the rows of the changed ranges. */
  flush(): void {
    for (const { level, from, totals } of this.#changed) {
      this.#rows.put(rowKey(level, from), encodeRow(totalsFormat, totals));
    }
    this.#changed.clear();
  }

  #add(range: Range, end: ByteText, key: ByteText, change: Readonly<Totals>): void {
    addTo(range.totals, change);
    this.#changed.add(range);
    if (range.level === 0) return;
    const parts = this.#partsOf(range, end);
    const at = positionOf(key, parts);
    const part = parts[at] as Range;
    const partEnd = parts[at + 1]?.from ?? end;
    this.#add(part, partEnd, key, change);
    if (isTooLarge(part)) parts.splice(at + 1, 0, this.#split(part, partEnd));
    else if (part.totals.count === 0 && at > 0) {
      this.#delete(part, partEnd);
      parts.splice(at, 1);
    }
  }

  /** Takes the second half from a range, and returns it. */
  #split(range: Range, end: ByteText): Range {
    const totals = noTotals();
    const parts = range.parts?.splice(partsMax / 2) ?? null;
    let from = parts?.[0]?.from ?? end;
    for (const part of parts ?? []) addTo(totals, part.totals);
    if (parts === null) {
      this.#rows.scan({ from: range.from, end }, 'descending', (key, row) => {
        addTo(totals, this.#totalsOfRow(key, row));
        from = key;
        return loadOf(totals) < loadMax / 2 && totals.count < range.totals.count - 1;
      });
    }
    addTo(range.totals, totals, -1);
    const second = { level: range.level, from, totals, parts };
    this.#changed.add(second);
    this.#cachedBytes += rangeCost + from.length;
    return second;
  }

  /** Deletes an empty range. Its keys then belong to the one before it. */
  #delete(range: Range, end: ByteText): void {
    if (range.level > 0) this.#delete(this.#partsOf(range, end)[0] as Range, end);
    this.#changed.delete(range);
    this.#rows.delete(rowKey(range.level, range.from));
  }

  #partsOf(range: Range, end: ByteText): Range[] {
    if (range.parts !== null) return range.parts;
    const parts: Range[] = [];
    const span = { from: rowKey(range.level - 1, range.from), end: rowKey(range.level - 1, end) };
    this.#rows.scan(span, 'ascending', (key, row) => {
      this.#cachedBytes += rangeCost + key.length;
      parts.push(rangeOf(key, row));
      return true;
    });
    range.parts = parts;
    return parts;
  }

  #limitCache(): void {
    if (this.#cachedBytes < cacheBytesMax) return;
    this.flush();
    this.#top.parts = null;
    this.#cachedBytes = 0;
  }
}

/** The work to scan nodes, in nodes with a short path. A single node stays below `loadMax`. */
function loadOf({ count, pathBytes }: Totals): number {
  return count + pathBytes / 256;
}

function isTooLarge({ level, totals, parts }: Range): boolean {
  return level === 0 ? loadOf(totals) > loadMax : (parts?.length ?? 0) > partsMax;
}

/** The position of the last range that begins at a key or before it. */
function positionOf(key: ByteText, ranges: readonly Range[]): number {
  let low = 1;
  for (let high = ranges.length; low < high; ) {
    const middle = (low + high) >>> 1;
    if ((ranges[middle] as Range).from <= key) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

function rowKey(level: number, from: ByteText): ByteText {
  return table.znodeRanges + String.fromCharCode(level) + from;
}

function rangeOf(key: ByteText, row: Uint8Array): Range {
  const totals = decodeRow(totalsFormat, row);
  return { level: key.charCodeAt(1), from: key.slice(2), totals, parts: null };
}

function min(a: ByteText, b: ByteText): ByteText {
  return a < b ? a : b;
}
