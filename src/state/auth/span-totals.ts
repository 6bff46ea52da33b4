/**
 * Sums the sizes of all named items (keys, streams, …) in some spans: ranges of names, which may
 * overlap. A span is measured when its total is first needed. From then on, each change costs one
 * binary search.
 *
 * Invariant: a total is the sum of the present sizes, whenever its span was measured. So totals are
 * no part of the state, and servers may measure at different times.
 */

import { firstIndex } from '../../base/collections/search.js';
import type { ByteText } from '../../base/text/byte-text.js';
import type { KeySpan } from '../keys/key-span.js';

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
}

/** Keeps the total size of each range of names up to date, once that total was first needed. */
export class SpanTotals {
  readonly #sized: Sized;
  #totals = new Map<string, Total>();
  /** The starts and ends of all tracked ranges, sorted. For each such border, `#covering` lists the
   * totals of the ranges that contain the names from there to the next border. */
  #borders: ByteText[] = [];
  #covering: Total[][] = [];
  /** The names of the items that may have changed since `flush`, with their earlier sizes. */
  readonly #touched = new Map<string, number>();

  constructor(sized: Sized) {
    this.#sized = sized;
  }

  /** Replaces the set of ranges whose totals are kept. Do not call this while an item is
   * changing. */
  track(spans: readonly KeySpan[]): void {
    this.flush();
    const totalOf = (span: KeySpan): Total => this.#totals.get(idOf(span)) ?? { span, bytes: null };
    this.#totals = new Map(spans.map((span) => [idOf(span), totalOf(span)]));
    this.#borders = [...new Set(spans.flatMap(({ from, end }) => [from, end ?? from]))].sort();
    this.#covering = this.#borders.map(() => []);
    for (const total of this.#totals.values()) {
      const { from, end } = total.span;
      const last = end === null ? this.#borders.length : this.#positionOf(end);
      for (let at = this.#positionOf(from); at < last; at++) this.#covering[at]?.push(total);
    }
  }

  /** Must be called before the size of an item changes. @param name null: any items may change */
  readonly touch = (name: string | null): void => {
    if (name === null) {
      for (const total of this.#totals.values()) total.bytes = null;
      return;
    }
    if (this.#touched.has(name) || this.#totalsOf(name).length === 0) return;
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

  /** The total bytes in a range that was passed to `track`. Do not call this while an item is
   * changing. */
  of(span: KeySpan): number {
    this.flush();
    const total = this.#totals.get(idOf(span)) as Total;
    total.bytes ??= this.#sized.measure(span);
    return total.bytes;
  }

  #totalsOf(name: string): readonly Total[] {
    return this.#covering[this.#positionOf(this.#sized.textOf(name))] ?? [];
  }

  /** The index of the last range border at or before a name; −1: there is none. */
  #positionOf(text: ByteText): number {
    return firstIndex(this.#borders.length, (at) => (this.#borders[at] as ByteText) > text) - 1;
  }
}

/** A unique map key for a range. The separator U+0100 cannot occur in a name, which has only
 * bytes. */
function idOf({ from, end }: KeySpan): string {
  return end === null ? from : `${from}\u0100${end}`;
}
