/**
 * Logs how far a server has applied the log, and when it has caught up. The target of a new member
 * is the leader's last index when it joined. After a restart, it is the end of the server's own
 * log. It logs at most one line a second.
 */

import type { BaseDeps } from '../../base/base-deps.ts';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import type { Index } from '../../raft/types.ts';

/** The minimum time between two log lines about the progress, milliseconds. */
const reportEveryMillis = 1000;

/** The log messages during the catch-up and at its end, after a join and after a restart. */
const texts = {
  joining: ['catching up', 'caught up with the cluster'],
  restarted: ['applying the log', 'log applied'],
} as const;

/** Logs a server's progress in applying the log up to a target index. */
export class CatchUp {
  readonly #target: Index;
  readonly #texts: readonly [onTheWay: string, there: string];
  readonly #clock: Clock;
  readonly #log: Log;
  #reportedAt: number;
  #done = false;

  /**
   * @param target the log index to reach: the leader's last index at the join, or this server's own
   * last index at its start
   */
  constructor(who: keyof typeof texts, target: Index, deps: BaseDeps) {
    this.#texts = texts[who];
    this.#target = target;
    this.#clock = deps.clock;
    this.#log = deps.log;
    this.#reportedAt = deps.clock.monotonicMillis();
  }

  /** Whether the log entry at this index was written before this server started or joined. */
  includes(index: Index): boolean {
    return index <= this.#target;
  }

  applied(index: Index): void {
    if (this.#done) return;
    const [onTheWay, there] = this.#texts;
    if (index >= this.#target) {
      this.#done = true;
      this.#log.info({ index }, there);
      return;
    }
    const now = this.#clock.monotonicMillis();
    if (now - this.#reportedAt < reportEveryMillis) return;
    this.#reportedAt = now;
    const percent = Math.floor((index / this.#target) * 100);
    this.#log.info({ index, of: this.#target, percent }, onTheWay);
  }
}
