/**
 * The cluster's uptime, and the lease time by which leases expire (state/leases/leases.ts), as one
 * server counts them: the last time checkpoint in the log, plus the time since then by its own
 * monotonic clock. Every server counts, so a new leader continues the count. During an outage,
 * uptime goes on and lease time stands still.
 *
 * Invariant: neither time is ahead of true time since the last checkpoint, except for the drift of
 * this server's clock. A checkpoint is applied later than it was taken, so a count may be too low,
 * never too high. Wall clocks are not used, and jumps of the monotonic clock are limited.
 */

import type { Clock } from '../../../core/base/clock.ts';
import type { LogTime } from '../../state/commands/lease-commands.ts';

/** The most that the counted time advances between two readings, milliseconds. A leader that pauses
 * for longer loses its leadership, unless it is the only voter. */
const stepMillisMax = 1000;

/**
 * Counts the cluster's uptime and lease time on one server. Lease time stands still until the first
 * `setOutage(false)`.
 */
export class TimeCounter {
  readonly #clock: Clock;
  /** The cluster's uptime and lease time as of the monotonic time `#countedAt`. */
  #uptimeMillis: number;
  #leaseMillis: number;
  #countedAt: number;
  #isOutage = true;
  /** The total length of the outages since `takeOutageMillis`. It begins as Infinity, because a
   * server that starts does not know for how long the cluster was down. */
  #outageMillis = Number.POSITIVE_INFINITY;

  /** @param time the uptime and lease time of the last time checkpoint in the log */
  constructor(time: LogTime, clock: Clock) {
    this.#clock = clock;
    this.#uptimeMillis = time.uptimeMillis;
    this.#leaseMillis = time.leaseMillis;
    this.#countedAt = clock.monotonicMillis();
  }

  /** The time now, whole milliseconds. Call it at least twice a second: the time between two calls
   * counts for at most `stepMillisMax`. */
  now(): LogTime {
    this.#count();
    return {
      uptimeMillis: Math.floor(this.#uptimeMillis),
      leaseMillis: Math.floor(this.#leaseMillis),
    };
  }

  /** Sets whether the time from now on belongs to an outage. */
  setOutage(isOutage: boolean): void {
    this.#count();
    this.#isOutage = isOutage;
  }

  /** Begins an outage in the past: lease time goes back by `millis`, but not before `last`. */
  backdateOutage(millis: number, last: LogTime): void {
    this.setOutage(true);
    const backMillis = Math.max(0, Math.min(millis, this.#leaseMillis - last.leaseMillis));
    this.#leaseMillis -= backMillis;
    this.#outageMillis += backMillis;
  }

  /** Returns the total length of the outages since the last call outside an outage,
   * milliseconds. */
  takeOutageMillis(): number {
    const millis = this.#outageMillis;
    if (!this.#isOutage) this.#outageMillis = 0;
    return millis;
  }

  /** Continues from another server's time checkpoint that was just applied, even if this server's
   * own count was higher. */
  continueFrom(time: LogTime): void {
    this.#count();
    this.#uptimeMillis = time.uptimeMillis;
    this.#leaseMillis = time.leaseMillis;
  }

  /** Raises the lease time to that of a time checkpoint which this server wrote. The checkpoint is
   * ahead of the count only after `backdateOutage`. */
  advanceTo(time: LogTime): void {
    this.#count();
    this.#leaseMillis = Math.max(this.#leaseMillis, time.leaseMillis);
  }

  #count(): void {
    const at = this.#clock.monotonicMillis();
    const passedMillis = at - this.#countedAt;
    const stepMillis = Math.min(passedMillis, stepMillisMax);
    const leaseStepMillis = this.#isOutage ? 0 : stepMillis;
    this.#countedAt = at;
    this.#uptimeMillis += stepMillis;
    this.#leaseMillis += leaseStepMillis;
    this.#outageMillis += passedMillis - leaseStepMillis;
  }
}
