/**
 * Limits a rate: `burst` at once, then `perSecond`. Unused amounts add up to at most `burst`. The
 * caller reports how much time has passed, so the bucket needs no clock.
 */

/** A rate limit: `burst` tokens at once, refilled at `perSecond`. A token may stand for any unit,
 * such as a request or a byte. */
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

  /** Whether the bucket holds at least `amount` tokens. */
  has(amount: number): boolean {
    return this.#left >= amount;
  }

  /** Takes `amount` tokens, even if the bucket has fewer. The balance is then negative, and nothing
   * is available until the refill has made up for that. */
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
  /** For each key, the time at which its bucket will be full again, milliseconds. */
  readonly #fullAt = new Map<string, number>();
  readonly #nowMillis: () => number;
  /** When the map reaches this size, the keys whose buckets are full again are removed. */
  #sweepSize = 0;

  constructor(nowMillis: () => number) {
    this.#nowMillis = nowMillis;
  }

  /** The number of remembered keys. */
  get size(): number {
    return this.#fullAt.size;
  }

  /**
   * Takes `amount` tokens from a key's bucket, unless the caller would have to wait more than
   * `waitMillisMax` for them.
   * @returns how long the caller has to wait for the tokens, milliseconds; 0: they are available
   * now
   */
  take(key: string, { burst, perSecond }: Rate, amount = 1, waitMillisMax = 0): number {
    const now = this.#nowMillis();
    if (this.size >= this.#sweepSize) this.#sweep(now);
    const fullAt = Math.max(now, this.#fullAt.get(key) ?? now) + (1000 * amount) / perSecond;
    // A nanosecond is subtracted, so that floating-point error cannot cause a wait.
    const earlyMillis = Math.max(0, fullAt - now - (1000 * burst) / perSecond - 1e-6);
    if (earlyMillis <= waitMillisMax) this.#fullAt.set(key, fullAt);
    return earlyMillis;
  }

  #sweep(now: number): void {
    for (const [key, fullAt] of this.#fullAt) if (fullAt <= now) this.#fullAt.delete(key);
    this.#sweepSize = 2 * this.size;
  }
}
