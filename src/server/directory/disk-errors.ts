/**
 * Converts errors of the disk to errors for people, with a code of `base/errors.ts` and advice.
 */

import { type ErrorCode, QuorateError } from '../../base/errors.js';
import { type DiskError, type Done, isOutOfSpace } from '../../storage/disk/disk.js';

/**
 * Converts a callback of the disk to a promise. It is for starts and stops, not for hot paths.
 * @param advice what to do next, by error code
 */
export function promised<T>(
  work: (done: (error: DiskError | null, value: T | null) => void) => void,
  advice: Readonly<Record<string, string>> = {},
): Promise<T> {
  return new Promise((resolve, reject) => {
    work((error, value) => {
      if (error === null) return resolve(value as T);
      const next = advice[error.code] ?? (isOutOfSpace(error) ? makeSpace : undefined);
      const message = next === undefined ? error.message : `${error.message}; ${next}`;
      reject(new QuorateError(codeOf(error), message));
    });
  });
}

/** Like `promised`, for work without a result. */
export function finished(work: (done: Done) => void, advice = {}): Promise<null> {
  return promised<null>((done) => work((error) => done(error, null)), advice);
}

/** Converts an error of `promised` back to an error of the disk. */
export function diskErrorOf(error: unknown): DiskError {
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

function codeOf(error: DiskError): ErrorCode {
  if (error.code === 'DAMAGED') return 'DAMAGED';
  if (error.code === 'WRONG_CLUSTER') return 'WRONG_CLUSTER';
  return 'DISK_FAILED';
}
