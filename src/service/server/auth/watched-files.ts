/**
 * Reads files again while the server runs, such as certificates.
 *
 * Invariants: a disk that hangs never blocks the main thread. These reads run one at a time, so
 * they block at most one thread of Node's pool, which the write-ahead log needs too.
 */

import { constants } from 'node:fs';
import type { Clock, Timer } from '../../../core/base/clock.ts';
import { loadSmallFile } from '../../../core/transport/network/small-file.ts';

/** The time between two reads of watched files, and the limit for one, milliseconds. */
const reloadMillis = 1000;
const readMillisMax = 5000;

/** Files are opened without blocking. Otherwise opening a named pipe without a writer would never
 * return. */
const flag = constants.O_RDONLY | (constants.O_NONBLOCK ?? 0);

/** The end of the chain of all reads, which run one at a time. This promise never rejects. */
let lastRead: Promise<unknown> = Promise.resolve();

/** Reads a file with a time limit.
 * @throws Error with the code ETIMEDOUT if it takes too long; a read that has begun is not
 * cancelled */
export function readInTime(
  path: string,
  clock: Pick<Clock, 'after'>,
  bytesMax?: number,
): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const state = { isLate: false };
    const late = clock.after(readMillisMax, () => {
      state.isLate = true;
      const message = `${path} could not be read within ${readMillisMax / 1000} s`;
      reject(Object.assign(new Error(message), { code: 'ETIMEDOUT' }));
    });
    const read = async (): Promise<void> => {
      if (!state.isLate) resolve(await loadSmallFile(path, bytesMax, flag));
    };
    lastRead = lastRead
      .then(read)
      .catch(reject)
      .finally(() => late.cancel());
  });
}

/** Calls `reload` once a second, one call at a time, until the timer is cancelled.
 * @param failed gets the message of each error that differs from the one before */
export function watchFiles(
  clock: Pick<Clock, 'after'>,
  reload: () => Promise<void>,
  failed: (message: string) => void,
): Timer {
  let [problem, isCancelled] = ['', false];
  const once = async (): Promise<void> => {
    try {
      await reload();
      problem = '';
    } catch (error) {
      const { message } = error as Error;
      if (message !== problem && !isCancelled) failed(message);
      problem = message;
    }
    if (!isCancelled) timer = clock.after(reloadMillis, () => void once());
  };
  let timer = clock.after(reloadMillis, () => void once());
  return {
    cancel: () => {
      isCancelled = true;
      timer.cancel();
    },
  };
}
