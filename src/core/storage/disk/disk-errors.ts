/**
 * Turns the callbacks of disk operations into promises, and disk errors into errors for people,
 * with a code of `base/errors.ts` and advice. Use these functions only while a server starts or
 * stops, and in tools: the deterministic simulator cannot run promises.
 */

import { QuorateError } from '../../base/errors.ts';
import { type DiskError, isOutOfSpace } from './disk.ts';

/** An operation on the disk. */
type Work<T> = (done: (error: DiskError | null, value?: T | null) => void) => void;

/** Runs a disk operation, and resolves with its error and its result. The promise never rejects,
 * which suits callers that continue after an error. */
export function attempted<T = void>(work: Work<T>): Promise<[DiskError | null, T | null]> {
  return new Promise((resolve) => work((error, value = null) => resolve([error, value])));
}

/** Runs a disk operation, and resolves with its result.
 * @param advice what the operator should do, by error code; it is appended to the error's message
 * @throws QuorateError */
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

/** Converts an exception that `promised` has thrown back to a `DiskError`. */
export function diskErrorOf(error: unknown): DiskError {
  const cause = error instanceof QuorateError ? (error.cause as DiskError | undefined) : undefined;
  // On a full disk, callers wait for space. So they need the original code (ENOSPC), and not the
  // message that advises a restart.
  if (cause !== undefined && isOutOfSpace(cause)) return cause;
  const code = error instanceof QuorateError ? error.code : 'EIO';
  return { code, message: error instanceof Error ? error.message : String(error) };
}

/** The advice for a full disk. It asks for a restart, because only a running server waits for free
 * space by itself. */
const makeSpace = 'free some space, then start this server again';

/** The message for a server that stops because its write-ahead log cannot be written: the reason,
 * and what to do. Such a stop loses no acknowledged write. */
export function logErrorText(error: DiskError): string {
  return (
    `the log cannot be written (${error.code}): ${error.message}; check the disk before ` +
    'you start this server again'
  );
}
