/**
 * Exponential backoff: how long to pause before the next try. The caller counts its failures, and
 * waits on its own clock, so the simulator's runs stay repeatable.
 *
 * Invariant: no pause is longer than the maximum, however many failures there were.
 */

import type { Rng } from './rng.ts';

/** Pauses that double from a first one to a longest one. */
export class Backoff {
  readonly firstMillis: number;
  readonly #longestMillis: number;

  constructor(firstMillis: number, longestMillis: number) {
    this.firstMillis = firstMillis;
    this.#longestMillis = longestMillis;
  }

  /** The pause after so many failures in a row, from 1 on, in milliseconds. */
  after(failures: number): number {
    // Unlimited, the factor would become infinite, and a first pause of 0 would give NaN.
    return Math.min(this.firstMillis * 2 ** Math.min(failures - 1, 64), this.#longestMillis);
  }

  /** The pause that follows one of `previousMillis`; 0: there was none. */
  next(previousMillis: number): number {
    return Math.min(Math.max(2 * previousMillis, this.firstMillis), this.#longestMillis);
  }
}

/** A random pause between half of `millis` and all of it, so that callers which have failed
 * together do not all return at the same moment. */
export function withJitter(millis: number, rng: Rng): number {
  return rng.between(Math.ceil(millis / 2), Math.ceil(millis));
}
