/**
 * Reads files again while the server runs, such as certificates.
 *
 * Invariants: a disk that hangs never blocks the main thread. It blocks at most one thread of the
 * pool, which the log needs too, because all these reads take turns.
 */

import { constants } from 'node:fs';
import { readFile } from 'node:fs/promises';
import type { Clock, Timer } from '../../base/clock.js';

/** The time between two reads of watched files, and the limit for one, milliseconds. */
const reloadMillis = 1000;
const readMillisMax = 5000;

/** Otherwise a named pipe without a writer would never open. */
const flag = constants.O_RDONLY | (constants.O_NONBLOCK ?? 0);

/** The read in progress; it never rejects. */
let lastRead: Promise<unknown> = Promise.resolve();

/** Reads a file. @throws Error with the code ETIMEDOUT if it takes too long; the read goes on */
export function readInTime(path: string, clock: Pick<Clock, 'after'>): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const state = { isLate: false };
    const late = clock.after(readMillisMax, () => {
      state.isLate = true;
      const message = `${path} could not be read within ${readMillisMax / 1000} s`;
      reject(Object.assign(new Error(message), { code: 'ETIMEDOUT' }));
    });
    const read = async (): Promise<void> => {
      if (!state.isLate) resolve(await readFile(path, { flag }));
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
