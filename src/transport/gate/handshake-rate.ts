/**
 * Limits how many connections each remote host may open per second, with a token bucket for each
 * host. A bucket allows a short burst, such as clients that reconnect after a failover, but no
 * lasting excess.
 *
 * Invariant: a host is remembered only while its bucket is not full. So the memory used depends
 * only on the connections of the last few seconds.
 */

/** Size of a bucket, in seconds of its rate. */
const burstSeconds = 5;

export class HandshakeRate {
  readonly #perSecond: number;
  /** Tokens left for each host. */
  readonly #left = new Map<string, number>();

  constructor(perSecond: number) {
    this.#perSecond = perSecond;
  }

  /** Takes a token of a host. False: it has none left. */
  take(host: string): boolean {
    const left = this.#left.get(host) ?? this.#full;
    if (left < 1) return false;
    this.#left.set(host, left - 1);
    return true;
  }

  /** Refills the buckets for the elapsed time. */
  tick(elapsedMillis: number): void {
    const more = (this.#perSecond * elapsedMillis) / 1000;
    for (const [host, left] of this.#left) {
      if (left + more >= this.#full) this.#left.delete(host);
      else this.#left.set(host, left + more);
    }
  }

  /** Number of remembered hosts. */
  get hosts(): number {
    return this.#left.size;
  }

  get #full(): number {
    return this.#perSecond * burstSeconds;
  }
}
