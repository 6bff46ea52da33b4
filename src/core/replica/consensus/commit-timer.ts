/**
 * Times a leader's commits and the writes to its disk, for thrifty replication
 * (raft/replication/thrifty.ts). It tells whether thrift pays, and when a commit is overdue. The
 * core cannot, because a tick is many times longer than a commit. Source: docs/adr/0006.
 */

import { afterEvents, type Clock, type Timer } from '../../base/clock.ts';
import type { Index } from '../../raft/types.ts';

/** A disk is quick if a write took less than `quickMillisMax` within the last `quickMemoryMillis`.
 * Other writes may seem longer, because a busy server learns late of their end. With slower disks,
 * taking the faster of two saves more time than a message costs. */
const quickMillisMax = 0.5;
const quickMemoryMillis = 120_000;

/** The usual time of a commit is the average of about this many. */
const averaged = 32;

/** A commit is overdue after this many times the usual time. */
const overdueFactor = 2;

/** Times one commit at a time. */
export class CommitTimer {
  readonly #tickMillis: number;
  readonly #clock: Clock;
  readonly #overdue: (index: Index) => void;
  /** Begins high, so that a leader is not thrifty before it has timed some commits. */
  #usualMillis: number;
  #quickAt = Number.NEGATIVE_INFINITY;
  #timed: { readonly index: Index; readonly sinceMillis: number; timer: Timer | null } | null =
    null;

  constructor(tickMillis: number, clock: Clock, overdue: (index: Index) => void) {
    this.#tickMillis = tickMillis;
    this.#clock = clock;
    this.#overdue = overdue;
    this.#usualMillis = 2 * tickMillis;
  }

  /** Whether the disk is quick, and several commits fit into a tick. */
  get isQuick(): boolean {
    const hasQuickDisk = this.#clock.monotonicMillis() - this.#quickAt < quickMemoryMillis;
    return hasQuickDisk && this.#usualMillis < this.#tickMillis;
  }

  /** A write to the log has ended that began at `sinceMillis`. */
  written(sinceMillis: number): void {
    if (this.#clock.monotonicMillis() - sinceMillis < quickMillisMax) this.#quickAt = sinceMillis;
  }

  /** Begins to time the commit of the entry at `index`, unless an earlier entry is being timed. */
  awaits(index: Index, isThrifty: boolean): void {
    if (this.#timed !== null) return;
    // Node's timers count whole milliseconds.
    const millis = Math.ceil(overdueFactor * this.#usualMillis);
    const timer = isThrifty ? afterEvents(this.#clock, millis, () => this.#overdue(index)) : null;
    this.#timed = { index, sinceMillis: this.#clock.monotonicMillis(), timer };
  }

  committed(index: Index): void {
    if (this.#timed === null || index < this.#timed.index) return;
    const millis = this.#clock.monotonicMillis() - this.#timed.sinceMillis;
    // One stall must not make the next one seem usual.
    const counted = Math.min(millis, 1 + overdueFactor * this.#usualMillis);
    this.#usualMillis += (counted - this.#usualMillis) / averaged;
    this.stop();
  }

  /** Forgets the commit that is being timed. */
  stop(): void {
    this.#timed?.timer?.cancel();
    this.#timed = null;
  }
}
