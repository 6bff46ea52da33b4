/**
 * Tells a program of the errors of its messages that no caller sees.
 *
 * Invariant: each kind of error is reported at most once in `pauseMillis`. A flood of messages
 * would otherwise continue in the log.
 */

import type { Clock } from '../../../core/base/clock.ts';
import type { QuorateError } from '../../../core/base/errors.ts';

const pauseMillis = 10_000;

/** Gets an error that no caller may see. Must run no code of the program before it returns.
 * @param what what has happened, as a sentence */
export type Report = (what: string, error: QuorateError) => void;

/** Makes a function that passes only some errors on to `report`. */
export function throttled(clock: Clock, report: Report): Report {
  /** When each kind of error was last reported, monotonic milliseconds. */
  const reportedAt = new Map<string, number>();
  return (what, error) => {
    const kind = `${what} ${error.code}`;
    const nowMillis = clock.monotonicMillis();
    if (nowMillis - (reportedAt.get(kind) ?? -pauseMillis) < pauseMillis) return;
    reportedAt.set(kind, nowMillis);
    report(what, error);
  };
}
