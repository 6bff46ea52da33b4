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

/** Whether two names differ by at most one letter, or by two neighbours that have changed
 * places. */
export function isTypingError(name: string, known: string): boolean {
  if (name.length > nameCharsMax) return false;
  const at = [...name].findIndex((letter, position) => letter !== known[position]);
  const swapped = name.slice(0, at) + name.charAt(at + 1) + name.charAt(at) + name.slice(at + 2);
  return editsBetween(name, known) <= 1 || swapped === known;
}

/** The share of letters that differ, 0 … 1. The order of the words does not matter. */
function difference(one: string, other: string): number {
  const pairs = [
    [one.toLowerCase(), other.toLowerCase()],
    [sortedWords(one), sortedWords(other)],
  ] as const;
  if (pairs.some(([a, b]) => isPart(a, b) || isPart(b, a))) return 0;
  return Math.min(...pairs.map(([a, b]) => editsBetween(a, b) / Math.max(a.length, b.length)));
}

/** Whether one name is a part of the other, such as `timeout` of `timeoutMillis`. */
function isPart(short: string, long: string): boolean {
  return short.length >= partCharsMin && long.includes(short);
}

function sortedWords(name: string): string {
  const words = name.match(/[A-Z]?[a-z0-9]+|[A-Z]+/g) ?? [];
  return words
    .map((word) => word.toLowerCase())
    .sort()
    .join('');
}

/** The number of letters to insert, delete or replace (Levenshtein). */
function editsBetween(one: string, other: string): number {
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
