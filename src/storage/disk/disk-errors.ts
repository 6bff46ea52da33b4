/**
 * Promises for the callbacks of the disk, and errors for people, with a code of `base/errors.ts`
 * and advice. They are for starts, stops and tools: the simulator does not run promises.
 */

import { QuorateError } from '../../base/errors.js';
import { type DiskError, isOutOfSpace } from './disk.js';

/** An operation on the disk. */
type Work<T> = (done: (error: DiskError | null, value?: T | null) => void) => void;

/** Runs an operation. It never rejects, for callers that go on after an error. */
export function attempted<T = void>(work: Work<T>): Promise<[DiskError | null, T | null]> {
  return new Promise((resolve) => work((error, value = null) => resolve([error, value])));
}

/** Runs an operation. @param advice what to do next, by error code @throws QuorateError */
export async function promised<T = void>(
  work: Work<T>,
  advice: Readonly<Record<string, string>> = {},
): Promise<T> {
  const [error, value] = await attempted(work);
  if (error === null) return value as T;
  const next = advice[error.code] ?? (isOutOfSpace(error) ? makeSpace : undefined);
  const message = next ? `${error.message}; ${next}` : error.message;
  const code =
    error.code === 'DAMAGED' || error.code === 'WRONG_CLUSTER' ? error.code : 'DISK_FAILED';
  throw Object.assign(new QuorateError(code, message), { cause: error });
}

/** Converts an error of `promised` back to an error of the disk. */
export function diskErrorOf(error: unknown): DiskError {
  const cause = error instanceof QuorateError ? (error.cause as DiskError | undefined) : undefined;
  // Callers wait for space, so they need its code, and not the advice to start again.
  if (cause !== undefined && isOutOfSpace(cause)) return cause;
  const code = error instanceof QuorateError ? error.code : 'EIO';
  return { code, message: error instanceof Error ? error.message : String(error) };
}

/** A running server waits for free space by itself; a starting one cannot. */
const makeSpace = 'free some space, then start this server again';

/** Why the log stopped, and what to do. No acknowledged write is lost by such an end. */
export function logErrorText(error: DiskError): string {
  return (
    `the log cannot be written (${error.code}): ${error.message}; check the disk before ` +
    'you start this server again'
  );
}
