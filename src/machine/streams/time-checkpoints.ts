/**
 * The age of log entries. Leaders write time checkpoints of uptime (leases.ts) into the log;
 * this file stores the index of each. Wall clocks are not used.
 *
 * Invariant: everything in the log before a time checkpoint was there when its time was measured.
 * So an entry is at least as old as the first time checkpoint after it. The calculated age may be
 * too low, but never too high, even if clocks were wrong (docs/adr/0043).
 */

import { firstIndex } from '../../base/search.js';
import type { Index } from '../../raft/types.js';
import type { RowOf } from '../snapshot/state-rows.js';
import { StateRowError } from '../snapshot/state-rows.js';

/** The distance between old time checkpoints may be this fraction of their age. Records are deleted
 * later by the same fraction. */
const agePart = 128;

/** At this number, old time checkpoints are thinned out. After a hundred years about 4,500
 * remain. */
const checkpointsMax = 8192;

/** The time checkpoints of a machine. */
export class TimeCheckpoints {
  /** Index and uptime of each time checkpoint. Both ascend. */
  readonly #indexes: Index[] = [];
  readonly #millis: number[] = [];

  /** Index of the newest time checkpoint; 0: there is none. */
  get lastIndex(): Index {
    return this.#indexes.at(-1) ?? 0;
  }

  /** Adds the time checkpoint at `index`. `uptimeMillis` never falls. */
  take(index: Index, uptimeMillis: number): void {
    this.#indexes.push(index);
    this.#millis.push(uptimeMillis);
    if (this.#millis.length >= checkpointsMax) this.#thin();
  }

  /** Returns an index: all entries before it are older than `ageMillis`. 0: there are none. */
  olderBefore(ageMillis: number): Index {
    const millis = this.#millis;
    const latest = (millis.at(-1) ?? 0) - ageMillis;
    // Time checkpoints are whole milliseconds. If two differ by exactly `ageMillis`, less time may
    // have passed.
    const older = firstIndex(millis.length, (at) => (millis[at] as number) >= latest);
    return this.#indexes[older - 1] ?? 0;
  }

  /** Returns the rows of the present state. Later changes do not affect them. */
  freeze(): Iterable<RowOf<'reading'>> {
    return rowsOf([...this.#indexes], [...this.#millis]);
  }

  /** Restores the next row. @throws StateRowError when it is out of order. */
  restore({ index, uptimeMillis }: RowOf<'reading'>): void {
    const isNext = index > this.lastIndex && uptimeMillis >= (this.#millis.at(-1) ?? 0);
    if (!isNext || this.#millis.length >= checkpointsMax) {
      throw new StateRowError('a time checkpoint too many, or out of order');
    }
    this.#indexes.push(index);
    this.#millis.push(uptimeMillis);
  }

  /** Drops time checkpoints that are close to others, relative to their age. Entries before a
   * dropped one then count from the next one, so they seem younger than they are. */
  #thin(): void {
    const indexes = this.#indexes;
    const millis = this.#millis;
    const last = millis.length - 1;
    const now = millis[last] as number;
    let kept = 1;
    for (let at = 1; at <= last; at++) {
      const next = millis[at + 1] ?? Number.POSITIVE_INFINITY;
      if (next - (millis[kept - 1] as number) <= (now - next) / agePart) continue;
      indexes[kept] = indexes[at] as Index;
      millis[kept] = millis[at] as number;
      kept += 1;
    }
    indexes.length = kept;
    millis.length = kept;
  }
}

function* rowsOf(
  indexes: readonly Index[],
  millis: readonly number[],
): Generator<RowOf<'reading'>> {
  for (const [at, index] of indexes.entries()) {
    yield { kind: 'reading', index, uptimeMillis: millis[at] as number };
  }
}
