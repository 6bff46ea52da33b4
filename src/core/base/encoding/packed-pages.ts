/**
 * Pages of the store's file without their unused bytes, as they travel to another server. Each page
 * has one gap, which is left out and becomes zeros again. A free page is all gap.
 *
 *     page  where its gap begins u16 · where it ends u16 · bytes before the gap · bytes after it
 */

import { WireError } from './wire-error.ts';

/** The size of a page of the store, bytes. It is fixed instead of taken from the system, so that a
 * file can move between systems. */
export const pageBytes = 4096;

/** The most pages that are packed together: 256 KiB, the length of a snapshot's largest frame. */
export const packedPagesMax = 64;

/** The length of the two offsets before the bytes of a page. */
export const gapHeadBytes = 4;

/** The unused bytes of a page: from the first offset to the second, without it. */
export type Gap = readonly [from: number, end: number];

/**
 * Packs pages in place. They fill the end of `buffer`, after `gapHeadBytes` of space for each.
 * @param gapOf gets the offset of a page in the buffer, and the number of pages before it
 */
export function packPages(
  buffer: Uint8Array,
  gapOf: (at: number, count: number) => Gap,
): Uint8Array {
  const pages = buffer.length / (gapHeadBytes + pageBytes);
  let length = 0;
  for (let count = 0; count < pages; count++) {
    const at = pages * gapHeadBytes + count * pageBytes;
    const [from, end] = gapOf(at, count);
    buffer.set([from & 0xff, from >> 8, end & 0xff, end >> 8], length);
    length += gapHeadBytes;
    buffer.copyWithin(length, at, at + from);
    buffer.copyWithin(length + from, at + end, at + pageBytes);
    length += from + pageBytes - end;
  }
  return buffer.subarray(0, length);
}

/** The offset at which each packed page ends. @throws WireError unless these are whole pages */
export function packedPageEnds(packed: Uint8Array): number[] {
  const ends: number[] = [];
  for (let at = 0; at < packed.length;) {
    const [from, end] = gapAt(packed, at);
    at += gapHeadBytes + from + pageBytes - end;
    if (from > end || end > pageBytes || at > packed.length || ends.push(at) > packedPagesMax) {
      throw new WireError('pages that are cut short, or too many');
    }
  }
  return ends;
}

/** Restores packed pages, with zeros in their gaps. @throws WireError */
export function unpackPages(packed: Uint8Array): Uint8Array {
  const ends = packedPageEnds(packed);
  const pages = new Uint8Array(ends.length * pageBytes);
  let at = 0;
  for (const [count, next] of ends.entries()) {
    const [from, end] = gapAt(packed, at);
    const middle = at + gapHeadBytes + from;
    pages.set(packed.subarray(at + gapHeadBytes, middle), count * pageBytes);
    pages.set(packed.subarray(middle, next), count * pageBytes + end);
    at = next;
  }
  return pages;
}

function gapAt(packed: Uint8Array, at: number): Gap {
  const word = (offset: number): number => (packed[offset] ?? 0) | ((packed[offset + 1] ?? 0) << 8);
  return [word(at), word(at + 2)];
}
