/**
 * Reads that may take several turns of the event loop: ranges of keys, and what is in the log on
 * disk. No client's memory limit counts their partial results. Source: docs/adr/0030.
 *
 * Invariants: only a few reads keep a partial result between two turns. The other reads drop
 * theirs, wait, and begin again. Each read is answered once, also if the store fails.
 */

import type { Clock } from '../../../core/base/clock.ts';
import { type ErrorInfo, readNotWanted } from '../../../core/base/errors.ts';
import { Pacer } from '../../../core/base/pacer.ts';
import { Semaphore } from '../../../core/base/semaphore.ts';
import type { IsWanted, Outcome } from '../api.ts';

/** The most reads that may keep a partial result between two turns of the event loop. Each may hold
 * a few MiB. */
const pausedReadsMax = 8;

/** How often waiting reads are checked for clients that are gone, milliseconds. This is well within
 * the time for which a cancelled request's memory is still counted (`Account.reserveAbandoned`). */
const sweepMillis = 1000;

/** The error for a read that was under way when the store was closed, or found damaged. */
export const storeFailed: ErrorInfo = {
  code: 'STOPPING',
  message: 'this server cannot read its store now: ask again, or ask another one',
};

/** What the caller of a read provides. */
export interface LongReadCaller<T> {
  /** The member that is read from; the read fails when the member stops. @default the read's own
   * steps check for that */
  readonly member?: { readonly stopped: ErrorInfo | null };
  readonly answer: (outcome: Outcome<T>) => void;
  readonly isWanted?: IsWanted | undefined;
}

/** The handle through which the steps of a long read pause, continue and answer. */
export interface LongRead<T> {
  readonly answer: (outcome: Outcome<T>) => void;
  /** Whether the read may keep its partial result and go on in a later turn of the event loop. If
   * not, the step must return without an answer; the read is begun again later. */
  readonly mayPause: () => boolean;
  /** Runs `step` in a later turn of the event loop, unless the read has failed by then. */
  readonly later: (step: () => void) => void;
  /** Called before the answer, to free what the steps hold. */
  onEnded?: () => void;
}

/** Schedules reads that may take several turns of the event loop, and limits how many hold partial
 * results. */
export class LongReads {
  readonly #clock: Clock;
  readonly #pacer: Pacer;
  /**
   * The permits to keep a partial result. The oldest and the newest waiter are served in turn,
   * because the newest may be the next page of a response, or have memory reserved for its reply.
   */
  readonly #paused = new Semaphore(pausedReadsMax, 'bothEnds');
  /**
   * For each read that waits for a permit or for its next step: a function that ends the read if it
   * is no longer wanted.
   */
  readonly #waiting = new Set<() => void>();
  #sweptAt = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#pacer = new Pacer(clock);
  }

  /** Runs a read by calling `begin`, usually at once. If `mayPause` refuses, `begin` is called once
   * more when the read has its permit. */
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
        // The step may have taken memory that the caller counts, so `isWanted` is asked again
        // before the read waits with that memory.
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

  /** Ends waiting reads whose clients are gone, to free their memory. Only new reads make the set
   * grow, so a call for each new read replaces a timer. */
  #sweep(): void {
    if (this.#waiting.size === 0) return;
    const now = this.#clock.monotonicMillis();
    if (now - this.#sweptAt < sweepMillis) return;
    this.#sweptAt = now;
    for (const endIfUseless of [...this.#waiting]) endIfUseless();
  }
}
