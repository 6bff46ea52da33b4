/**
 * Reads that may take several turns of the event loop: ranges of keys, and what is in the log on
 * disk. No client's account counts their partial results. Source: docs/adr/0030.
 *
 * Invariants: only a few of them keep a partial result between two turns. The others drop it, wait,
 * and begin again. Each is answered once, also if the store fails.
 */

import type { Clock } from '../../base/clock.js';
import { type ErrorInfo, readNotWanted } from '../../base/errors.js';
import { Pacer } from '../../base/pacer.js';
import { Semaphore } from '../../base/semaphore.js';
import type { IsWanted, Outcome } from '../api.js';

/** Each may hold a few MiB. */
const pausedReadsMax = 8;

/** Well within the time for which a cancelled request counts (`Account.reserveAbandoned`). */
const sweepMillis = 1000;

/** For a read that was under way when the store was closed, or found damaged. */
export const storeFailed: ErrorInfo = {
  code: 'STOPPING',
  message: 'this server cannot read its store now: ask again, or ask another one',
};

/** What the caller of a read provides. */
export interface LongReadCaller<T> {
  /** The read fails when it stops. @default the steps check that */
  readonly member?: { readonly stopped: ErrorInfo | null };
  readonly answer: (outcome: Outcome<T>) => void;
  readonly isWanted?: IsWanted | undefined;
}

/** One read, as its steps see it. */
export interface LongRead<T> {
  readonly answer: (outcome: Outcome<T>) => void;
  /** Whether it may go on in a later turn. If not, it must end without an answer. */
  readonly mayPause: () => boolean;
  /** Takes a step in a later turn, unless the read has failed by then. */
  readonly later: (step: () => void) => void;
  /** Called before the answer, to free what the steps hold. */
  onEnded?: () => void;
}

/** The long reads of one kind. */
export class LongReads {
  readonly #clock: Clock;
  readonly #pacer: Pacer;
  /** The newest may be the next page of a response, or have memory reserved for its reply. */
  readonly #paused = new Semaphore(pausedReadsMax, 'bothEnds');
  /** Checks of the reads that wait for a permit, or for their next step. */
  readonly #waiting = new Set<() => void>();
  #sweptAt = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#pacer = new Pacer(clock);
  }

  /** Calls `begin`, usually now. Calls it once more if the read was not allowed to pause. */
  run<T>(
    { member, answer, isWanted }: LongReadCaller<T>,
    begin: (read: LongRead<T>) => void,
  ): void {
    this.#sweep();
    let isAnswered = false;
    let cancelStep: (() => void) | undefined;
    const first = (): void => begin(read);
    const permit = this.#paused.permit(() => read.later(first));
    const endIfUseless = (): void => {
      const error = member?.stopped ?? (isWanted?.() === false ? readNotWanted : null);
      if (error !== null) read.answer({ ok: false, error });
    };
    const take = (step: () => void): void => {
      this.#waiting.delete(endIfUseless);
      try {
        endIfUseless();
        if (!isAnswered) step();
        // The caller may count memory that the step has taken.
        if (this.#waiting.has(endIfUseless)) endIfUseless();
      } catch (error) {
        read.answer({ ok: false, error: storeFailed });
        throw error;
      }
    };
    const pace = (step: () => void): void => {
      if (!isAnswered) cancelStep = this.#pacer.run(() => take(step));
    };
    const read: LongRead<T> = {
      mayPause: () => {
        if (permit.acquire()) return true;
        this.#waiting.add(endIfUseless);
        return false;
      },
      later: (step) => {
        this.#waiting.add(endIfUseless);
        this.#clock.afterTurn(() => pace(step));
      },
      answer: (outcome) => {
        if (isAnswered) return;
        isAnswered = true;
        this.#waiting.delete(endIfUseless);
        cancelStep?.();
        permit.release();
        read.onEnded?.();
        answer(outcome);
      },
    };
    this.#waiting.add(endIfUseless);
    pace(first);
  }

  /** Frees the requests of lost clients. Only new reads add to them, so this needs no timer. */
  #sweep(): void {
    if (this.#waiting.size === 0) return;
    const now = this.#clock.monotonicMillis();
    if (now - this.#sweptAt < sweepMillis) return;
    this.#sweptAt = now;
    for (const endIfUseless of [...this.#waiting]) endIfUseless();
  }
}
