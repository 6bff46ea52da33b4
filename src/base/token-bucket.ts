/**
 * Limits a rate: `burst` at once, then `perSecond`. Unused amounts add up to at most `burst`. The
 * caller reports how much time has passed, so it needs no clock.
 */

/** The limit, in any unit. */
export interface Rate {
  readonly burst: number;
  readonly perSecond: number;
}

export class TokenBucket {
  readonly #rate: Rate;
  #left: number;

  constructor(rate: Rate) {
    this.#rate = rate;
    this.#left = rate.burst;
  }

  /** Whether this amount is available. */
  has(amount: number): boolean {
    return this.#left >= amount;
  }

  /** Takes this amount, even into debt: then nothing is available until time has paid it off. */
  spend(amount: number): void {
    this.#left -= amount;
  }

  elapsed(millis: number): void {
    const { burst, perSecond } = this.#rate;
    this.#left = Math.min(burst, this.#left + (perSecond * millis) / 1000);
  }
}
