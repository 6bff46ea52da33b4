/**
 * Watches the loops of a client that repeat a request without a time limit, such as a consumer or
 * a follow. An outage ends by itself. A refusal, such as a full quota, may last until an operator
 * acts, and no caller gets its error.
 *
 * Invariant: a loop that is refused again and again slows down, and the program is told.
 */

import { Backoff } from '../../../core/base/backoff.ts';
import type { Clock } from '../../../core/base/clock.ts';
import {
  type ErrorCode,
  type ErrorInfo,
  outageCodes,
  QuorateError,
} from '../../../core/base/errors.ts';
import { until } from './abort.ts';

/** The pauses after errors, milliseconds. */
const backoff = new Backoff(100, 3200);

/** A refusal counts as lasting when it has come this often, for this many milliseconds. */
const lasting = { count: 3, millis: 1000 };

/** A refusal counts as a new one after this time, milliseconds: several time limits of a call. */
const forgetMillis = 30_000;

/** The least time between two reports of one code, milliseconds. A client may have thousands of
 * loops that are all refused. */
const reportMillis = 60_000;

/** The refusals with one code that a loop has got in a row. */
interface Streak {
  readonly code: ErrorCode;
  readonly firstMillis: number;
  lastMillis: number;
  count: number;
}

/** The refusals that the loops of one client have got. */
export class Refusals {
  readonly #clock: Clock;
  readonly #report: (error: QuorateError) => void;
  readonly #streaks = new WeakMap<object, Streak>();
  /** When each code may be reported again, monotonic milliseconds. */
  readonly #reportAt = new Map<ErrorCode, number>();

  constructor(clock: Clock, report: (error: QuorateError) => void) {
    this.#clock = clock;
    this.#report = report;
  }

  /**
   * Notes an error after which a loop tries again.
   * @param loop any object that stands for the loop
   * @param what names the loop in the report; null: the program gets the error in another way
   * @returns how long the loop should pause, milliseconds
   */
  note(loop: object, what: string | null, { code, message }: ErrorInfo): number {
    if (outageCodes.has(code)) return backoff.firstMillis;
    const nowMillis = this.#clock.monotonicMillis();
    let streak = this.#streaks.get(loop);
    if (streak?.code !== code || nowMillis - streak.lastMillis > forgetMillis) {
      streak = { code, firstMillis: nowMillis, lastMillis: nowMillis, count: 0 };
      this.#streaks.set(loop, streak);
    }
    streak.lastMillis = nowMillis;
    streak.count += 1;
    const lasts = streak.count >= lasting.count && nowMillis - streak.firstMillis >= lasting.millis;
    if (lasts && what !== null && nowMillis >= (this.#reportAt.get(code) ?? nowMillis)) {
      this.#reportAt.set(code, nowMillis + reportMillis);
      const error = new QuorateError(code, `${what} is refused, and keeps trying: ${message}`);
      // The program's code must not run in the middle of a change of the client's state.
      this.#clock.afterTurn(() => this.#report(error));
    }
    return backoff.after(streak.count);
  }

  /** Like `note`, and resolves after the pause, or when the signal is aborted. */
  pause(loop: object, what: string | null, error: ErrorInfo, signal: AbortSignal): Promise<void> {
    const millis = this.note(loop, what, error);
    let cancel = (): void => {};
    return until(signal, (done) => {
      const timer = this.#clock.after(millis, done);
      cancel = () => timer.cancel();
    }).then(() => cancel());
  }

  /** Notes that the request of a loop was served. */
  served(loop: object): void {
    this.#streaks.delete(loop);
  }
}
