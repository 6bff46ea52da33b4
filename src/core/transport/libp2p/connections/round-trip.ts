/**
 * Measures the round trip of a connection without a frame of its own. Both ends send keepalives
 * regularly anyway. Each keepalive contains the time at which it was sent, and an
 * echo of the last such time that came from the other end.
 *
 * The result is the median of the last few measurements: one answer that came late, because a
 * process or the network was paused for a moment, does not change it.
 */

import type { Signal } from '../../messages/signal-codec.ts';

/** The round-trip time is the median of this many latest measurements. */
const samplesMax = 5;

/** The payload of a keepalive. */
type Keepalive = Extract<Signal, { $case: 'keepalive' }>['value'];

export class RoundTrip {
  readonly #samples: number[] = [];
  /** The sender's time in the last keepalive that arrived, minus our time at its arrival,
   * milliseconds; null: none has arrived. The echo in our own keepalives is computed from it. */
  #aheadMillis: number | null = null;
  #millis = 0;
  #leastMillis = Number.POSITIVE_INFINITY;

  /** The median round-trip time, milliseconds; 0 before the first measurement. */
  get millis(): number {
    return this.#millis;
  }

  /** The shortest of the same measurements, milliseconds; infinite before the first. It shows the
   * distance, because a busy process can only add to a measurement. */
  get leastMillis(): number {
    return this.#leastMillis;
  }

  /** True once there are enough measurements for the full median. */
  get isSettled(): boolean {
    return this.#samples.length === samplesMax;
  }

  /** The payload of a keepalive that is sent now. */
  keepalive(nowMillis: number): Keepalive {
    const echo = this.#aheadMillis === null ? null : (nowMillis + this.#aheadMillis) >>> 0;
    return { sentAt: nowMillis >>> 0, echo };
  }

  /** Takes a keepalive from the other end, and measures the round trip from its echo.
   * @returns whether it was the first keepalive from there */
  received({ sentAt, echo }: Keepalive, nowMillis: number): boolean {
    const isFirst = this.#aheadMillis === null;
    this.#aheadMillis = sentAt - nowMillis;
    if (typeof echo === 'number') this.#measured((nowMillis - echo) | 0);
    return isFirst;
  }

  #measured(millis: number): void {
    this.#samples.push(Math.max(0, millis));
    if (this.#samples.length > samplesMax) this.#samples.shift();
    const sorted = [...this.#samples].sort((a, b) => a - b);
    this.#leastMillis = sorted[0] as number;
    this.#millis = sorted[sorted.length >> 1] as number;
  }
}
