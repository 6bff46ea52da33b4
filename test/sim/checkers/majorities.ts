/**
 * The checkers' own majority calculation. They must not use that of the product, or its mistakes
 * would not be detected.
 */

/** The smallest number that is more than half of `count`. */
export function moreThanHalf(count: number): number {
  return (count - (count % 2)) / 2 + 1;
}
