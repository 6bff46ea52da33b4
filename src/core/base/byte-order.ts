/**
 * The order of keys: they are compared byte by byte, and a prefix comes before longer keys. Unlike
 * the order of strings, this order is the same on every server and in every language.
 */

/** Below 0 when `a` comes before `b`, 0 when they are equal, above 0 when it comes after. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const shorter = Math.min(a.length, b.length);
  for (let i = 0; i < shorter; i++) {
    const difference = (a[i] as number) - (b[i] as number);
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}

/** A comparator for sorted trees whose keys are all strings, or all numbers. */
export function ascending<Key extends string | number | bigint>(a: Key, b: Key): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}
