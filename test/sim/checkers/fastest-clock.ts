/**
 * The highest time that any server can have counted. In some worlds the clocks of servers run fast
 * or slow. Checks for "too early" use the fastest clock.
 */

/** The fastest clock of a world. */
export class FastestClock {
  readonly #nowMillis: () => number;
  /** The rates of the running servers' clocks; 1 is true time. */
  readonly #rates: () => Iterable<number>;
  #fastMillis = 0;
  #readAt = 0;
  #rate = 1;

  constructor(nowMillis: () => number, rates: () => Iterable<number>) {
    this.#nowMillis = nowMillis;
    this.#rates = rates;
  }

  /** Called when the rate of a clock has changed. */
  changed(): void {
    this.#fastMillis = this.fastMillis;
    this.#readAt = this.#nowMillis();
    this.#rate = Math.max(1, ...this.#rates());
  }

  /** Time counted by the fastest clock since the start of the world, milliseconds. */
  get fastMillis(): number {
    return this.#fastMillis + (this.#nowMillis() - this.#readAt) * this.#rate;
  }
}
