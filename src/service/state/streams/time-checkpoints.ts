/**
 * The age of log entries. Leaders write time checkpoints into the log: entries with the cluster's
 * uptime (leases/leases.ts). This file stores the index and uptime of each checkpoint. Wall clocks
 * are not used.
 *
 * Invariant: everything in the log before a time checkpoint was there when its time was measured.
 * So an entry is at least as old as the first time checkpoint after it. The calculated age may be
 * too low, but never too high, even if clocks were wrong (docs/adr/0020).
 */

import { firstIndex } from '../../../core/base/collections/search.ts';
import { StateRowError } from '../../../core/machine/row-chunks.ts';
import type { Index } from '../../../core/raft/types.ts';
import type { RowOf } from '../snapshots/state-rows.ts';

/** Old time checkpoints are thinned out until their distance is up to 1/128 of their age. So an age
 * limit may delete a record later by that fraction. */
const agePart = 128;

/** When this many time checkpoints are stored, the old ones are thinned out. Even after a hundred
 * years only about 4,500 remain. */
const checkpointsMax = 8192;

/** Maps log indexes to the cluster's uptime, so that the age of a log entry is known. */
export class TimeCheckpoints {
  /** All stored time checkpoints. Both their indexes and their uptimes ascend. */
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

  /** Returns a log index before which all entries are older than `ageMillis`; 0: no entry is that
   * old. */
  olderBefore(ageMillis: number): Index {
    const all = this.#all;
    const latest = this.#lastMillis - ageMillis;
    // Logged times are rounded to whole milliseconds. Two checkpoints that differ by exactly
    // `ageMillis` may be less far apart, so counting the earlier one as old could delete records
    // early.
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
   * dropped checkpoint then count from the next checkpoint, so they seem younger than they are. */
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
