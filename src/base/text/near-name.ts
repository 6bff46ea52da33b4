/**
 * Finds the known name that was probably meant by an unknown one: `bytesMax` for `maxBytes`,
 * `expectedModRevision` for `expectedRevision`. Names are in camel case.
 */

/** A name matches if at most this share of its letters differs. */
const differenceShare = 0.4;

/** Longer names are not compared: the cost is the product of both lengths. */
const nameCharsMax = 64;

/** A name matches any name that contains it, but only from this length on. Shorter names occur
 * within too many other names. */
const partCharsMin = 3;

/** Returns the known name that is most similar to `name`; null: none is similar enough. */
export function nearName(name: string, known: readonly string[]): string | null {
  if (name.length > nameCharsMax) return null;
  let nearest: string | null = null;
  let least = differenceShare;
  for (const candidate of known) {
    const share = difference(name, candidate);
    if (share > least || (share === least && nearest !== null)) continue;
    nearest = candidate;
    least = share;
  }
  return nearest;
}

/** The share of letters that differ, 0 … 1. The order of the words does not matter. */
function difference(one: string, other: string): number {
  const pairs = [
    [one.toLowerCase(), other.toLowerCase()],
    [sortedWords(one), sortedWords(other)],
  ] as const;
  return Math.min(...pairs.map(([a, b]) => editsBetween(a, b) / Math.max(a.length, b.length)));
}

function sortedWords(name: string): string {
  const words = name.match(/[A-Z]?[a-z0-9]+|[A-Z]+/g) ?? [];
  return words
    .map((word) => word.toLowerCase())
    .sort()
    .join('');
}

/** The number of letters to insert, delete or replace (Levenshtein). 0 if one name is a part of the
 * other, such as `timeout` and `timeoutMillis`. */
function editsBetween(one: string, other: string): number {
  const [short, long] = one.length < other.length ? [one, other] : [other, one];
  if (short.length >= partCharsMin && long.includes(short)) return 0;
  let above = Array.from({ length: other.length + 1 }, (_, at) => at);
  for (let row = 1; row <= one.length; row++) {
    const next = [row];
    for (let at = 1; at <= other.length; at++) {
      const replaced = (above[at - 1] as number) + (one[row - 1] === other[at - 1] ? 0 : 1);
      next.push(Math.min(replaced, (above[at] as number) + 1, (next[at - 1] as number) + 1));
    }
    above = next;
  }
  return above[other.length] as number;
}
