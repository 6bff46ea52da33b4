/**
 * Sums the sizes of all named items (keys, streams, …) in some spans: ranges of names, which may
 * overlap. A span is measured when its total is first needed. From then on, each change costs one
 * search in a tree.
 *
 * Invariant: a total is the sum of the present sizes, whenever its span was measured. So totals are
 * no part of the state, and servers may measure at different times.
 */

import sortedBTree from 'sorted-btree';
import { ascending } from '../../../core/base/byte-order.ts';
import type { ByteText } from '../../../core/base/text/byte-text.ts';
import type { KeySpan } from '../keys/key-span.ts';

/** A collection of items with names and sizes, such as keys. */
export interface Sized {
  /** Converts an item's name to the byte string by which the bounds of ranges are compared. */
  textOf(name: string): ByteText;
  /** The size of an item in bytes; 0: the item does not exist. */
  sizeOf(name: string): number;
  /** The sum of the sizes of all items in a range of names, in bytes. */
  measure(span: KeySpan): number;
}

interface Total {
  readonly span: KeySpan;
  /** The total size of the items in the range; null: the range must be measured when next
   * needed. */
  bytes: number | null;
  /** How often the range was added, and not yet deleted. */
  uses: number;
}

/** The start or the end of tracked ranges. */
interface Border {
  /** The totals of the ranges that contain the names from this border to the next. */
  readonly covering: Set<Total>;
  /** How many ranges start or end here. */
  uses: number;
}

/** Keeps the total size of each range of names up to date, once that total was first needed. */
export class SpanTotals {
  readonly #sized: Sized;
  readonly #totals = new Map<string, Total>();
  readonly #borders = new sortedBTree.default<ByteText, Border>(undefined, ascending);
  /** The names of the items that may have changed since `flush`, with their earlier sizes. */
  readonly #touched = new Map<string, number>();

  constructor(sized: Sized) {
    this.#sized = sized;
  }

  /** Whether no range is tracked. */
  get isEmpty(): boolean {
    return this.#totals.size === 0;
  }

  /** Keeps the total of a range, until `delete` was called as often. Do not call this while an item
   * is changing. */
  add(span: KeySpan): void {
    const total = this.#totals.get(idOf(span)) ?? { span, bytes: null, uses: 0 };
    if (++total.uses > 1) return;
    this.flush();
    this.#totals.set(idOf(span), total);
    for (const name of bordersOf(span)) {
      const border = this.#borders.get(name) ?? {
        covering: new Set(this.#coveringAt(name)),
        uses: 0,
      };
      border.uses += 1;
      this.#borders.set(name, border);
    }
    for (const { covering } of this.#bordersIn(span)) covering.add(total);
  }

  /** Undoes one call of `add`. */
  delete(span: KeySpan): void {
    const total = this.#totals.get(idOf(span)) as Total;
    if (--total.uses > 0) return;
    this.#totals.delete(idOf(span));
    for (const { covering } of this.#bordersIn(span)) covering.delete(total);
    for (const name of bordersOf(span)) {
      if (--(this.#borders.get(name) as Border).uses === 0) this.#borders.delete(name);
    }
  }

  /** Must be called before the size of an item changes. @param name null: any items may change */
  readonly touch = (name: string | null): void => {
    if (name === null) {
      for (const total of this.#totals.values()) total.bytes = null;
      return;
    }
    if (this.#touched.has(name) || this.#totalsOf(name).size === 0) return;
    this.#touched.set(name, this.#sized.sizeOf(name));
  };

  /** Adds the growth of all touched items to the totals. Do not call this while an item is
   * changing. */
  flush(): void {
    if (this.#touched.size === 0) return;
    for (const [name, before] of this.#touched) {
      const growth = this.#sized.sizeOf(name) - before;
      for (const total of this.#totalsOf(name)) if (total.bytes !== null) total.bytes += growth;
    }
    this.#touched.clear();
  }

  /** The total bytes in a range that was passed to `add`. Do not call this while an item is
   * changing. */
  of(span: KeySpan): number {
    this.flush();
    const total = this.#totals.get(idOf(span)) as Total;
    total.bytes ??= this.#sized.measure(span);
    return total.bytes;
  }

  #totalsOf(name: string): ReadonlySet<Total> {
    return this.#coveringAt(this.#sized.textOf(name));
  }

  #coveringAt(text: ByteText): ReadonlySet<Total> {
    return this.#borders.getPairOrNextLower(text)?.[1].covering ?? noTotals;
  }

  *#bordersIn({ from, end }: KeySpan): Generator<Border> {
    for (const [name, border] of this.#borders.entries(from)) {
      if (end !== null && name >= end) return;
      yield border;
    }
  }
}

const noTotals: ReadonlySet<Total> = new Set();

function bordersOf({ from, end }: KeySpan): readonly ByteText[] {
  return end === null ? [from] : [from, end];
}

/** A unique map key for a range. The separator U+0100 cannot occur in a name, which has only
 * bytes. */
function idOf({ from, end }: KeySpan): string {
  return end === null ? from : `${from}\u0100${end}`;
}
