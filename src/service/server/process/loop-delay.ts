/**
 * Measures how late the event loop runs, with Node's native timer and histogram. Gossip uses it so
 * that a busy server does not declare its peers dead.
 */

import { monitorEventLoopDelay } from 'node:perf_hooks';

/** Interval of the timer that samples the delay, milliseconds. Each sample includes the interval,
 * so it is subtracted from the result. */
const resolutionMillis = 100;

/** The worst 10 % of the samples are ignored: a single garbage collection is normal. */
const percentile = 90;

/** The event loop's delay is measured over periods of at least this length, milliseconds. */
const windowMillis = 2000;

/** The lateness of the event loop. Its timer does not keep the process alive. */
export class LoopDelay {
  readonly #histogram = monitorEventLoopDelay({ resolution: resolutionMillis });
  #askedAt = performance.now();
  #lastMillis = 0;

  constructor() {
    this.#histogram.enable();
  }

  /** How late the event loop ran in the last few seconds, milliseconds: the 90th percentile. */
  millis(): number {
    const now = performance.now();
    if (now - this.#askedAt < windowMillis) return this.#lastMillis;
    this.#askedAt = now;
    const nanos = this.#histogram.percentile(percentile);
    this.#histogram.reset();
    this.#lastMillis = Math.max(0, Math.round(nanos / 1e6 - resolutionMillis));
    return this.#lastMillis;
  }

  stop(): void {
    this.#histogram.disable();
  }
}
