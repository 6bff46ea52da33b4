/**
 * Assertions, only for errors in our own code. After a failed one the state of the program is
 * unknown, so the process must stop. Never use them to check input from outside.
 */

/** Thrown when one of our invariants is broken. Catch it only to stop the process. */
export class AssertionError extends Error {
  override readonly name = 'AssertionError';
}

/**
 * Checks an invariant.
 * @throws AssertionError with `message` when `condition` is false.
 */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionError(message);
}

/**
 * Marks code that the compiler has proved to be unreachable.
 * @throws AssertionError always: the data does not match its type.
 */
export function unreachable(value: never): never {
  throw new AssertionError(`unreachable case: ${JSON.stringify(value)}`);
}
