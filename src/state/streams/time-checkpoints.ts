/**
 * The age of log entries. Leaders write time checkpoints of uptime (leases.ts) into the log;
 * this file stores the index of each. Wall clocks are not used.
 *
 * Invariant: everything in the log before a time checkpoint was there when its time was measured.
 * So an entry is at least as old as the first time checkpoint after it. The calculated age may be
 * too low, but never too high, even if clocks were wrong (docs/adr/0020).
 */

import { firstIndex } from '../../base/collections/search.js';
import type { Index } from '../../raft/types.js';
import { type RowOf, StateRowError } from '../snapshots/state-rows.js';

/** The distance between old time checkpoints may be this fraction of their age. Records are deleted
 * later by the same fraction. */
const agePart = 128;

/** At this number, old time checkpoints are thinned out. After a hundred years about 4,500
 * remain. */
const checkpointsMax = 8192;

/** The time checkpoints of a machine. */
export class TimeCheckpoints {
  /** Index and uptime both ascend. */
  #all: RowOf<'reading'>[] = [];

  /** Index of the newest time checkpoint; 0: there is none. */
  get lastIndex(): Index {
    return this.#all.at(-1)?.index ?? 0;
  }

  /** Adds the time checkpoint at `index`. `uptimeMillis` never falls. */
  take(index: Index, uptimeMillis: number): void {
    this.#all.push({ kind: 'reading', index, uptimeMillis });
    if (this.#all.length >= checkpointsMax) this.#thin();
  }

  /** Returns an index: all entries before it are older than `ageMillis`. 0: there are none. */
  olderBefore(ageMillis: number): Index {
    const all = this.#all;
    const latest = this.#lastMillis - ageMillis;
    // Time checkpoints are whole milliseconds. If two differ by exactly `ageMillis`, less time may
    // have passed.
    const older = firstIndex(all.length, (at) => (all[at]?.uptimeMillis as number) >= latest);
    return all[older - 1]?.index ?? 0;
  }

  /** Returns the rows of the present state. Later changes do not affect them. */
  freeze(): Iterable<RowOf<'reading'>> {
    return [...this.#all];
  }

  /** Restores the next row. @throws StateRowError when it is out of order. */
  restore(row: RowOf<'reading'>): void {
    const isNext = row.index > this.lastIndex && row.uptimeMillis >= this.#lastMillis;
    if (!isNext || this.#all.length >= checkpointsMax) {
      throw new StateRowError('a time checkpoint too many, or out of order');
    }
    this.#all.push(row);
  }

  get #lastMillis(): number {
    return this.#all.at(-1)?.uptimeMillis ?? 0;
  }

  /** Drops time checkpoints that are close to others, relative to their age. Entries before a
   * dropped one then count from the next one, so they seem younger than they are. */
  #thin(): void {
    const now = this.#lastMillis;
    let keptMillis = Number.NEGATIVE_INFINITY;
    this.#all = this.#all.filter(({ uptimeMillis }, at, all) => {
      const next = all[at + 1]?.uptimeMillis ?? Number.POSITIVE_INFINITY;
      if (next - keptMillis <= (now - next) / agePart) return false;
      keptMillis = uptimeMillis;
      return true;
    });
  }
}
