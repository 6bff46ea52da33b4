/**
 * Lets Ctrl-C end a command of `quorate shell` while it awaits a call that takes no AbortSignal.
 */

import { AbortWatch, abortReason } from '../../client/support/abort.ts';

/** The result of `work`; rejects with the signal's reason if that is aborted first. */
export function unlessAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const giveUp = (): void => reject(abortReason(signal));
    const watch = new AbortWatch(signal, giveUp);
    if (signal.aborted) giveUp();
    work.then(resolve, reject).finally(() => watch.stop());
  });
}
