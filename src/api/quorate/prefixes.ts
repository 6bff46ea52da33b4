/**
 * The prefixes that slashes make in the names of keys, znodes and streams, and which of them are
 * worth a row in a list. A name without a slash at its end stands only for itself.
 */

import { nameBytesKept } from '../../base/metrics/activity.js';
import { type ByteText, byteText } from '../../base/text/byte-text.js';

/** A prefix has at most this many slashes. Kubernetes' keys have up to five. */
const depthMax = 8;

/** A prefix is left out if one longer prefix has this share of its weight. */
const explainedShare = 0.9;

/** A row with less than this share of the weight of the heaviest one is left out. */
const shareMin = 0.01;

/** Whether other names may be below this one. */
export function isDirectory(prefix: ByteText): boolean {
  return prefix === '' || prefix.endsWith('/');
}

/** The prefixes of a name, from the empty one to the name itself, unless that may have been cut. */
export function prefixesOf(name: ByteText): readonly ByteText[] {
  const prefixes = [''];
  let end = name.indexOf('/') + 1;
  while (end > 0 && end < nameBytesKept && prefixes.length <= depthMax) {
    prefixes.push(name.slice(0, end));
    end = name.indexOf('/', end) + 1;
  }
  if (name.length < nameBytesKept && !isDirectory(name)) prefixes.push(name);
  return prefixes;
}

/** The rows with the highest weights, in that order. Equal ones keep theirs. */
export function heaviest<Row>(rows: Iterable<Row>, weightOf: (row: Row) => number, count: number) {
  return [...rows].sort((a, b) => weightOf(b) - weightOf(a)).slice(0, count);
}

/** Leaves out the rows that hardly count, and those that say little more than that of a longer
 * prefix. */
export function mostSpecific<Row extends { readonly space: string; readonly prefix: Uint8Array }>(
  rows: readonly Row[],
  weightOf: (row: Row) => number,
): readonly Row[] {
  const named = rows.map((row) => ({ row, name: `${row.space} ${byteText(row.prefix)}` }));
  const isExplained = ({ row, name }: (typeof named)[number]): boolean =>
    isDirectory(byteText(row.prefix)) &&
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
