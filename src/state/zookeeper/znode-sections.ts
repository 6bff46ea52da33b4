/**
 * The number and size of the znodes in any span of rows, from their sections (store/sections.ts).
 * Counts in the ancestors of a node would not do, because a path can have 8,000 of them, and a
 * permission may begin anywhere.
 *
 * Invariant: the sections depend only on the order of changes, so they are equal on all servers.
 */

import { record, u64 } from '../../base/encoding/format.js';
import type { RowSpan } from '../../base/store.js';
import type { ByteText } from '../../base/text/byte-text.js';
import type { Rows } from '../rows/rows.js';
import { overlap, type SectionOf, Sections, shortestAbove } from '../rows/sections.js';
import { table, withPrefix } from '../rows/tables.js';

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

/** A section is split above this load. To scan it then takes about a millisecond. */
const loadMax = 512;

/** The rows of all nodes. */
export const allNodes = withPrefix(table.znodes);

const sums = ['count', 'ephemerals', 'pathBytes', 'dataBytes', 'bytes'] as const;
const format = record<Totals>({
  count: u64,
  ephemerals: u64,
  pathBytes: u64,
  dataBytes: u64,
  bytes: u64,
});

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

/** The sections of one tree. */
export class ZnodeSections extends Sections<keyof Totals, Totals> {
  /** The totals of all nodes. */
  readonly all: Totals;
  readonly #rows: Rows;
  readonly #totalsOfRow: (key: ByteText, row: Uint8Array) => Totals;

  /** Reads the sections, if there are any. */
  constructor(rows: Rows, totalsOfRow: (key: ByteText, row: Uint8Array) => Totals) {
    super(rows, { letter: table.znodeSections, sums, empty: noTotals(), format });
    this.#rows = rows;
    this.#totalsOfRow = totalsOfRow;
    this.all = this.load();
  }

  /** Counts a change. Call it just after the row with this key has changed. */
  add(key: ByteText, change: Readonly<Totals>): void {
    const section = this.of(key);
    addTo(this.all, change);
    addTo(section, change);
    this.changed(section);
    if (loadOf(section) > loadMax) this.#halve(section);
    else if (change.count < 0) {
      if (section.end !== null) this.#mergeDown(this.of(section.end));
      this.#mergeDown(section);
    }
  }

  /** The totals of a span of nodes. It scans at most two sections. */
  measure(span: RowSpan): Totals {
    const sum = noTotals();
    for (const section of this.within(span)) {
      const part = overlap(span, section);
      if (part.from === section.from && part.end === section.end) addTo(sum, section);
      else {
        this.#rows.scan(part, 'ascending', (key, row) => {
          addTo(sum, this.#totalsOfRow(key, row));
          return true;
        });
      }
    }
    return sum;
  }

  #halve(section: SectionOf<Totals>): void {
    const lower = noTotals();
    let [last, next] = ['', ''];
    this.#rows.scan(overlap(allNodes, section), 'ascending', (key, row) => {
      [last, next] = [next, key];
      if (loadOf(lower) >= loadMax / 2) return false;
      addTo(lower, this.#totalsOfRow(key, row));
      return true;
    });
    this.split(shortestAbove(last, next), lower);
  }

  #mergeDown(upper: SectionOf<Totals>): void {
    const lower = this.before(upper);
    if (lower && loadOf(lower) + loadOf(upper) <= loadMax / 2) this.merge(lower, upper);
  }
}

/** The work to scan nodes, in nodes with a short path. One node has less than half of `loadMax`. */
function loadOf({ count, pathBytes }: Totals): number {
  return count + pathBytes / 256;
}
