/**
 * Lets Ctrl-C end a command of the shell that waits for something that takes no signal.
 */

import { AbortWatch, abortReason } from '../../client/support/abort.js';

/** The result of `work`; rejects with the signal's reason if that is aborted first. */
export function unlessAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const giveUp = (): void => reject(abortReason(signal));
    const watch = new AbortWatch(signal, giveUp);
    if (signal.aborted) giveUp();
    work.then(resolve, reject).finally(() => watch.stop());
  });
}
