/**
 * Sums the sizes of all names in some spans, which may overlap. A span is measured when its total
 * is first needed. From then on, each change costs one binary search.
 *
 * Invariant: a total is the sum of the present sizes, whenever its span was measured. So totals are
 * no part of the state, and servers may measure at different times.
 */

import { firstIndex } from '../../base/collections/search.js';
import type { ByteText } from '../../base/text/byte-text.js';
import type { KeySpan } from '../keys/key-span.js';

/** Things with names and sizes, such as keys. */
export interface Sized {
  /** A name as spans have it. */
  textOf(name: string): ByteText;
  /** Bytes; 0: it does not exist. */
  sizeOf(name: string): number;
  /** The sum of the sizes in a span. */
  measure(span: KeySpan): number;
}

interface Total {
  readonly span: KeySpan;
  /** Null: it is not measured. */
  bytes: number | null;
}

/** Keeps the total size of each span up to date, from the first time that it is needed. */
export class SpanTotals {
  readonly #sized: Sized;
  #totals = new Map<string, Total>();
  /** Each beginning and end of a span, sorted, and the totals of the names from there on. */
  #borders: ByteText[] = [];
  #covering: Total[][] = [];
  /** The names that may have changed, with their earlier sizes. */
  readonly #touched = new Map<string, number>();

  constructor(sized: Sized) {
    this.#sized = sized;
  }

  /** From now on, only these spans have totals. Call it between two changes. */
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

  /** Must be called before the size of a name changes. @param name null: any number of them */
  readonly touch = (name: string | null): void => {
    if (name === null) {
      for (const total of this.#totals.values()) total.bytes = null;
      return;
    }
    if (this.#touched.has(name) || this.#totalsOf(name).length === 0) return;
    this.#touched.set(name, this.#sized.sizeOf(name));
  };

  /** Counts the changes so far. Call it between two changes. */
  flush(): void {
    if (this.#touched.size === 0) return;
    for (const [name, before] of this.#touched) {
      const growth = this.#sized.sizeOf(name) - before;
      for (const total of this.#totalsOf(name)) if (total.bytes !== null) total.bytes += growth;
    }
    this.#touched.clear();
  }

  /** The total of a tracked span. Call it between two changes. */
  of(span: KeySpan): number {
    this.flush();
    const total = this.#totals.get(idOf(span)) as Total;
    total.bytes ??= this.#sized.measure(span);
    return total.bytes;
  }

  #totalsOf(name: string): readonly Total[] {
    return this.#covering[this.#positionOf(this.#sized.textOf(name))] ?? [];
  }

  /** The last border at a name or before it; −1: there is none. */
  #positionOf(text: ByteText): number {
    return firstIndex(this.#borders.length, (at) => (this.#borders[at] as ByteText) > text) - 1;
  }
}

/** No name has a character above 255. */
function idOf({ from, end }: KeySpan): string {
  return end === null ? from : `${from}\u0100${end}`;
}
