/**
 * Keeps the library's own mistakes from ending a user's process. Code of the library that no call
 * has started runs in a timer or in an event of a socket, where an exception would be uncaught.
 *
 * Invariant: such an exception goes to one function, which closes the client with it.
 */

import type { Clock } from '../../../core/base/clock.ts';
import { QuorateError } from '../../../core/base/errors.ts';
import { oneLine } from '../../../core/base/text/one-line.ts';

/** Wraps a callback, so that it never throws. */
export type Guard = <Args extends unknown[]>(
  callback: (...args: Args) => void,
) => (...args: Args) => void;

/** Makes a guard. @param broken gets an error whose `cause` is what a callback has thrown */
export function guardOf(broken: (error: QuorateError) => void): Guard {
  return (callback) =>
    (...args) => {
      try {
        callback(...args);
      } catch (cause) {
        const what = oneLine(String(cause), 200);
        const message = `an error in the library has closed this client (${what})`;
        broken(Object.assign(new QuorateError('DISCONNECTED', message), { cause }));
      }
    };
}

/** A clock whose callbacks are guarded. */
export function guardedClock(clock: Clock, guard: Guard): Clock {
  return {
    source: clock.source ?? clock,
    monotonicMillis: () => clock.monotonicMillis(),
    wallMillis: () => clock.wallMillis(),
    after: (delayMillis, then) => clock.after(delayMillis, guard(then)),
    afterTurn: (then) => clock.afterTurn(guard(then)),
    atTurnEnd: (step, isUrgent) => clock.atTurnEnd(guard(step), isUrgent),
  };
}
