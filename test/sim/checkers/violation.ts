/**
 * A broken guarantee, which is what runs are looking for. Checkers throw it. Only the first one is
 * kept, because later ones prove nothing more.
 */

/** Thrown when a checker finds something that must never happen. */
export class Violation extends Error {
  override readonly name = 'Violation';
}

/** @throws Violation with `message` when `condition` is false. */
export function demand(condition: boolean, message: () => string): asserts condition {
  if (!condition) throw new Violation(message());
}
