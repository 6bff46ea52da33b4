/**
 * The prefixes that separators make in the names of keys, znodes and streams, and which of them are
 * worth a row in a list. A name without a separator at its end stands only for itself.
 */

import { nameBytesKept } from '../../../../core/base/metrics/activity.ts';
import { type ByteText, byteText } from '../../../../core/base/text/byte-text.ts';

/** The most slashes in a prefix that `quorate top` reports. Kubernetes' keys have up to five. */
const depthMax = 8;

/** The separators besides the slash, as in `session:42`. Only the first `marksMax` in a name count,
 * because ids have many. Znodes have none: their sizes are known only for whole subtrees. */
const marks = ':._-|#';
const marksMax = 4;

/** A prefix is left out of a list if one longer prefix has at least this share of its requests or
 * bytes. */
const explainedShare = 0.9;

/** A prefix is left out of a list if its requests or bytes are below this share of those of the
 * first prefix. */
const shareMin = 0.01;

/** Whether a prefix is empty or ends in a separator, so that other names may be below it. */
export function isDirectory(prefix: ByteText, space: string): boolean {
  const last = prefix.at(-1) ?? '/';
  return last === '/' || (space !== 'znodes' && marks.includes(last));
}

/** The prefixes of a name: the empty prefix, each prefix that ends in a separator, and the name
 * itself. The name itself is left out if it is so long that the statistics may have cut it. */
export function prefixesOf(name: ByteText, space: string): readonly ByteText[] {
  const prefixes = [''];
  const left = { slash: depthMax, mark: marksMax };
  for (let at = 0; at < Math.min(name.length, nameBytesKept - 1) && left.slash > 0; at++) {
    const char = name.charAt(at);
    if (!isDirectory(char, space)) continue;
    if (left[char === '/' ? 'slash' : 'mark']-- > 0) prefixes.push(name.slice(0, at + 1));
  }
  if (name.length < nameBytesKept && !isDirectory(name, space)) prefixes.push(name);
  return prefixes;
}

/** The `count` rows with the highest weights, the heaviest first. Rows of equal weight keep their
 * order. */
export function heaviest<Row>(rows: Iterable<Row>, weightOf: (row: Row) => number, count: number) {
  return [...rows].sort((a, b) => weightOf(b) - weightOf(a)).slice(0, count);
}

/** Drops the prefixes with a tiny weight, and the prefixes whose weight comes almost entirely from
 * one longer prefix. */
export function mostSpecific<Row extends { readonly space: string; readonly prefix: Uint8Array }>(
  rows: readonly Row[],
  weightOf: (row: Row) => number,
): readonly Row[] {
  const named = rows.map((row) => ({ row, name: `${row.space} ${byteText(row.prefix)}` }));
  const isExplained = ({ row, name }: (typeof named)[number]): boolean =>
    isDirectory(byteText(row.prefix), row.space) &&
    named.some(
      (other) =>
        other.row !== row &&
        other.name.startsWith(name) &&
        weightOf(other.row) >= explainedShare * weightOf(row),
    );
  const least = shareMin * Math.max(...rows.map(weightOf));
  return named
    .filter((one) => weightOf(one.row) >= least && !isExplained(one))
    .map(({ row }) => row);
}
