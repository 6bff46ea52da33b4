/**
 * Builds the keys of rows in the store, and reads ranges of them.
 */

import type { RowReader, RowSpan } from './store.ts';

/** The most rows, and about the most bytes, that `rowsIn` reads ahead in one scan. Its first scan
 * reads a single row, because many callers want no more. */
const pageRowsMax = 256;
const pageBytes = 256 * 1024;

/** Yields the rows of a key range in ascending order. The generator reads some rows ahead and keeps
 * no cursor open, so the caller may take its time, and may change rows that it has received. */
export function* rowsIn(
  reader: RowReader,
  span: RowSpan,
): Generator<readonly [key: string, value: Uint8Array]> {
  let pageRows = 1;
  for (let from: string | null = span.from; from !== null;) {
    const page: (readonly [string, Uint8Array])[] = [];
    let bytes = 0;
    const rest = { from, end: span.end };
    from = null;
    reader.scan(rest, 'ascending', (key, value) => {
      bytes += key.length + value.length;
      if (page.push([key, value]) === pageRows || bytes >= pageBytes) from = `${key}\0`;
      return from === null;
    });
    yield* page;
    pageRows = Math.min(16 * pageRows, pageRowsMax);
  }
}

/** The range of all row keys that begin with `prefix`. The prefix must begin with a table's
 * letter. */
export function withPrefix(prefix: string): RowSpan {
  let last = prefix.length - 1;
  while (prefix[last] === '\xff') last -= 1;
  const end = prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1);
  return { from: prefix, end };
}

/** Encodes a 64-bit integer as 8 big-endian characters for a row key. The keys of non-negative
 * numbers sort like the numbers. */
export function numberKey(number: number | bigint): string {
  const isSimple = typeof number === 'number' && number >= 0;
  const high = isSimple ? Math.floor(number / 2 ** 32) : Number(BigInt(number) >> 32n);
  const low = isSimple ? number >>> 0 : Number(BigInt(number) & 0xffff_ffffn);
  return fourChars(high) + fourChars(low);
}

/** Decodes a non-negative number that `numberKey` has written at offset `at` of a row key. */
export function numberInKey(key: string, at: number): number {
  let number = 0;
  for (let i = 0; i < 8; i++) number = number * 256 + key.charCodeAt(at + i);
  return number;
}

function fourChars(word: number): string {
  return String.fromCharCode(word >>> 24, (word >>> 16) & 255, (word >>> 8) & 255, word & 255);
}
