/**
 * Limits the calls that one client has in flight, as TCP's congestion window limits packets. All
 * other calls wait in the client, where they cost the cluster nothing. Source: docs/adr/0039.
 *
 * The window is halved by a rejection, by an answer that comes after its caller has given up, and
 * by a server that reports an overload. Four successes make it larger by one call. A rejection also
 * pauses all calls. That pause doubles each time, and ten successes halve it. Five seconds without
 * any sign of overload open the window fully.
 *
 * Invariants: after the first window of an overload, a client causes at most about one rejection
 * for three successes, or one for each of the longest pauses. Reads and writes never block each
 * other.
 */

import { Backoff, withJitter } from '../../../core/base/backoff.ts';
import type { Clock, Timer } from '../../../core/base/clock.ts';
import { type ErrorInfo, QuorateError } from '../../../core/base/errors.ts';
import type { Rng } from '../../../core/base/rng.ts';
import { isFinal } from './routing.ts';

/**
 * The size of a fully open window, in calls. A server works on far fewer reads at once, and a
 * session never has more writes in flight.
 */
const sizeMax = 2048;
const growthPerSuccess = 1 / 4;
const recoveryMillis = 5000;

/** The pauses of an overloaded client, milliseconds. Ten successes halve the pause. */
const backoff = new Backoff(10, 500);
const pauseFactorPerSuccess = 2 ** (-1 / 10);

/** The kinds of calls that the congestion window limits: writes, and requests without priority. */
export type CountedKind = 'write' | 'request';

/** When an unsent call fails, given the window's `marginMillis`. A call with a short time limit
 * still gets half of that limit. */
export function lastSendMillis(
  call: { readonly deadlineMillis: number; readonly timeoutMillis?: number | undefined },
  marginMillis: number,
): number {
  const { deadlineMillis, timeoutMillis = Number.POSITIVE_INFINITY } = call;
  return deadlineMillis - Math.min(marginMillis, timeoutMillis / 2);
}

/** What a window works with. */
export interface WindowDeps {
  readonly clock: Clock;
  readonly rng: Rng;
  /** Called when calls that found no room in the window may try again. */
  readonly opened: () => void;
}

/** The congestion window of one client: limits its calls in flight. It outlasts connections. */
export class Window {
  readonly #timeoutMillis: number;
  readonly #deps: WindowDeps;
  readonly #inFlight: Record<CountedKind, number> = { write: 0, request: 0 };
  #size = sizeMax;
  #pause: Timer | null = null;
  #pauseMillis = 0;
  /** True if a call has found no room since `opened` was last called. */
  #isAwaited = false;
  /**
   * The end of the overload that the server has reported. This and the next times are monotonic.
   */
  #overloadedUntilMillis = Number.NEGATIVE_INFINITY;
  #halvedAtMillis = Number.NEGATIVE_INFINITY;
  /**
   * When the last success or rejection arrived. If none has for long, calls are waiting because of
   * an outage, not of congestion.
   */
  #answeredAtMillis = Number.NEGATIVE_INFINITY;
  /** When a call last missed its deadline in a queue. */
  #missedAtMillis = Number.NEGATIVE_INFINITY;

  /** @param timeoutMillis the usual time limit of the client's calls */
  constructor(timeoutMillis: number, deps: WindowDeps) {
    this.#timeoutMillis = timeoutMillis;
    this.#deps = deps;
  }

  /**
   * Whether a call may be sent now. Writes and other requests may each always use half of the
   * window.
   */
  hasRoom(kind: CountedKind): boolean {
    if (this.#size < sizeMax) this.#recover();
    const fits = this.#calls + 1 <= this.#size || this.#inFlight[kind] < this.#size / 2;
    if (fits && this.#pause === null) return true;
    this.#isAwaited = true;
    return false;
  }

  sent(kind: CountedKind): void {
    this.#inFlight[kind] += 1;
  }

  /**
   * Adjusts the window after the reply to a call. Call `wake` after all replies of a message.
   * @param isLate the call's deadline has passed
   */
  answered(kind: CountedKind, error: ErrorInfo | null, isLate: boolean, nowMillis: number): void {
    const isRejected = error?.code === 'OVERLOADED';
    if (isRejected || error === null || isFinal(error.code)) {
      this.#answeredAtMillis = nowMillis;
      if (isLate) this.#missedAtMillis = nowMillis;
      if (isRejected) this.#beginPause();
      if (isRejected) this.#halve(this.#calls, nowMillis);
      // A late answer halves only the window's size, not the number of calls in flight: the time
      // limit of that one call may have been short.
      else if (isLate) this.#halve(this.#size, nowMillis);
      else if (nowMillis >= this.#overloadedUntilMillis) this.#grow();
    }
    this.#inFlight[kind] -= 1;
  }

  /** The server has reported an overload that lasts for this time, milliseconds. */
  overloaded(millis: number, nowMillis: number): void {
    if (nowMillis < this.#overloadedUntilMillis) return;
    this.#overloadedUntilMillis = nowMillis + millis;
    this.#halve(this.#calls, nowMillis);
  }

  /** Lets the calls that found no room try again, unless the window is pausing. */
  wake(): void {
    if (!this.#isAwaited || this.#pause !== null) return;
    this.#isAwaited = false;
    this.#deps.opened();
  }

  /** The connection has ended, and with it all calls in flight. */
  closed(): void {
    this.#inFlight.write = 0;
    this.#inFlight.request = 0;
    this.#isAwaited = false;
    this.#pause?.cancel();
    this.#pause = null;
  }

  /**
   * How much time an unsent call must have left, or else it fails now; milliseconds. While calls
   * miss their deadlines, that is half of the usual limit. Otherwise the oldest call would always
   * be sent just before its deadline, and the cluster would work only for callers that have left.
   */
  marginMillis(nowMillis: number): number {
    const hasMissed = nowMillis - this.#missedAtMillis < this.#timeoutMillis;
    return hasMissed && this.#isCongested(nowMillis) ? this.#timeoutMillis / 2 : 0;
  }

  /**
   * Called when an unsent call has run out of time.
   * @returns its error; null: congestion is not the reason
   */
  expired(nowMillis: number): QuorateError | null {
    if (!this.#isCongested(nowMillis)) return null;
    this.#missedAtMillis = nowMillis;
    const message = 'nothing was done: the cluster cannot take calls at this rate, so slow down';
    return new QuorateError('OVERLOADED', message);
  }

  #isCongested(nowMillis: number): boolean {
    const isServed = nowMillis - this.#answeredAtMillis < this.#timeoutMillis / 2;
    return isServed && this.#isAwaited && this.#size < sizeMax;
  }

  get #calls(): number {
    return this.#inFlight.write + this.#inFlight.request;
  }

  /** Shrinks the window to half of `calls`. @param calls the number of calls that was too many */
  #halve(calls: number, nowMillis: number): void {
    // A client without calls in flight, which only follows or watches, has no share in the
    // overload.
    if (calls === 0) return;
    this.#size = Math.max(1, Math.min(this.#size, calls) / 2);
    this.#halvedAtMillis = nowMillis;
  }

  #recover(): void {
    const sinceMillis = Math.max(this.#halvedAtMillis, this.#overloadedUntilMillis);
    if (this.#deps.clock.monotonicMillis() - sinceMillis >= recoveryMillis) this.#size = sizeMax;
  }

  #grow(): void {
    this.#size = Math.min(this.#size + growthPerSuccess, sizeMax);
    this.#pauseMillis *= pauseFactorPerSuccess;
  }

  /** Pauses all calls after a rejection. Further rejections during the pause do not lengthen it. */
  #beginPause(): void {
    if (this.#pause !== null) return;
    const { clock, rng } = this.#deps;
    this.#pauseMillis = backoff.next(this.#pauseMillis);
    this.#pause = clock.after(withJitter(this.#pauseMillis, rng), () => {
      this.#pause = null;
      this.wake();
    });
  }
}
