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

/** A bucket for each key, such as a host or a user. A key is forgotten when its bucket is full, so
 * the memory depends only on the last few seconds. */
export class KeyedTokenBucket {
  /** When each bucket will be full again, milliseconds. */
  readonly #fullAt = new Map<string, number>();
  readonly #nowMillis: () => number;
  /** Full buckets are looked for at this size. */
  #sweepSize = 0;

  constructor(nowMillis: () => number) {
    this.#nowMillis = nowMillis;
  }

  /** The number of remembered keys. */
  get size(): number {
    return this.#fullAt.size;
  }

  /**
   * Takes an amount, unless it is more than `waitMillisMax` too early.
   * @returns how much too early it is, milliseconds; 0: it is available
   */
  take(key: string, { burst, perSecond }: Rate, amount = 1, waitMillisMax = 0): number {
    const now = this.#nowMillis();
    if (this.size >= this.#sweepSize) this.#sweep(now);
    const fullAt = Math.max(now, this.#fullAt.get(key) ?? now) + (1000 * amount) / perSecond;
    // Less than a nanosecond is an error of rounding.
    const earlyMillis = Math.max(0, fullAt - now - (1000 * burst) / perSecond - 1e-6);
    if (earlyMillis <= waitMillisMax) this.#fullAt.set(key, fullAt);
    return earlyMillis;
  }

  #sweep(now: number): void {
    for (const [key, fullAt] of this.#fullAt) if (fullAt <= now) this.#fullAt.delete(key);
    this.#sweepSize = 2 * this.size;
  }
}
