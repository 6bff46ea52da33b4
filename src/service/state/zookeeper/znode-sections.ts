/**
 * The number and size of the znodes in any range of rows, from the totals of sections: ranges of a
 * few hundred adjacent rows (rows/sections.ts). Counts in the ancestors of a node would not do,
 * because a path can have 8,000 ancestors, and a permission may begin anywhere.
 *
 * Invariant: the sections depend only on the order of changes, so they are equal on all servers.
 */

import { record, u64 } from '../../../core/base/encoding/format.ts';
import type { RowSpan } from '../../../core/base/store.ts';
import { withPrefix } from '../../../core/base/store-keys.ts';
import type { ByteText } from '../../../core/base/text/byte-text.ts';
import type { Rows } from '../rows/rows.ts';
import { overlap, type SectionOf, Sections, shortestAbove } from '../rows/sections.ts';
import { table } from '../rows/tables.ts';

/** The number and sizes of a set of znodes. */
export interface Totals {
  count: number;
  ephemerals: number;
  /** The bytes of the nodes' paths in UTF-8, and of their data. */
  pathBytes: number;
  dataBytes: number;
  /** The estimated bytes that the nodes take in the disk store, including ACLs and overhead. */
  bytes: number;
}

/** A section (range of adjacent znodes) is split when its scan takes more work than this, counted
 * in nodes with a short path. Such a scan takes about a millisecond. */
const loadMax = 512;

/** The key range of the rows of all znodes. */
export const allNodes = withPrefix(table.znodes);

const sums = ['count', 'ephemerals', 'pathBytes', 'dataBytes', 'bytes'] as const;
const format = record<Totals>({
  count: u64,
  ephemerals: u64,
  pathBytes: u64,
  dataBytes: u64,
  bytes: u64,
});

/** Returns new totals in which all sums are 0. */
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

/** Divides the znodes into sections (ranges of adjacent rows), and keeps the totals of each. */
export class ZnodeSections extends Sections<keyof Totals, Totals> {
  /** The totals of all nodes. */
  readonly all: Totals;
  readonly #rows: Rows;
  readonly #totalsOfRow: (key: ByteText, row: Uint8Array) => Totals;

  /** Loads the sections that are stored in `rows`, if there are any. */
  constructor(rows: Rows, totalsOfRow: (key: ByteText, row: Uint8Array) => Totals) {
    super(rows, { letter: table.znodeSections, sums, empty: noTotals(), format });
    this.#rows = rows;
    this.#totalsOfRow = totalsOfRow;
    this.all = this.load();
  }

  /** Adds the change of a node to the totals. Call this just after the node's row has changed. */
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

  /** The totals of the nodes in a range of rows. Only the rows near both ends are scanned. */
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

/** The work to scan some nodes, where 1 is a node with a short path. Even the longest path counts
 * as less than half of `loadMax`. */
function loadOf({ count, pathBytes }: Totals): number {
  return count + pathBytes / 256;
}
