/**
 * Lets Ctrl-C end a command of the shell without closing the shell's connection: the promises that
 * the command waits for reject. A write that was already sent may still be applied.
 */

import type { Client } from '../../client/client.js';
import { AbortWatch, abortReason } from '../../client/support/abort.js';

/**
 * The client for one command: its promises reject with the signal's reason when that is aborted.
 * Its iterators (a watch, a follow, a range) take the signal as an option.
 */
export function interruptible(client: Client, signal: AbortSignal): Client {
  return new Proxy(client, {
    get(target, name) {
      // Read from the client itself: a proxy has no private fields.
      const member: unknown = Reflect.get(target, name, target);
      if (typeof member !== 'function') return member;
      return (...args: unknown[]): unknown => {
        const result: unknown = Reflect.apply(member, target, args);
        return result instanceof Promise ? unlessAborted(result, signal) : result;
      };
    },
  });
}

/** The result of `work`; rejects with the signal's reason if that is aborted first. */
export function unlessAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const giveUp = (): void => reject(abortReason(signal));
    const watch = new AbortWatch(signal, giveUp);
    if (signal.aborted) giveUp();
    work.then(resolve, reject).finally(() => watch.stop());
  });
}
