/**
 * Binary search.
 */

/** Returns the first of `length` indexes for which `holds` is true, or `length`. If `holds` is true
 * for an index, it must be true for all later indexes. */
export function firstIndex(length: number, holds: (index: number) => boolean): number {
  let low = 0;
  for (let high = length; low < high;) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
