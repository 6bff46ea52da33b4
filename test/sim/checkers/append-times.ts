/**
 * Records when leaders append entries, in true time, for the checkers of time.
 */

import type { Entry, Index, Term } from '../../../src/core/raft/types.ts';
import type { ApplyMeta } from '../../../src/service/state/commands/commands.ts';
import type { FastestClock } from './fastest-clock.ts';

/** When a leader appended an entry. */
export interface AppendTime {
  readonly term: Term;
  readonly nowMillis: number;
  /** The highest time that any clock can have counted until then, milliseconds. */
  readonly fastMillis: number;
}

/** Records when leaders append entries. */
export class AppendTimes {
  readonly #fastestClock: FastestClock;
  readonly #nowMillis: () => number;
  /** The moments of commands that are not committed yet. */
  readonly #open = new Map<Index, AppendTime[]>();

  constructor(fastestClock: FastestClock, nowMillis: () => number) {
    this.#fastestClock = fastestClock;
    this.#nowMillis = nowMillis;
  }

  /** Called when a leader appends entries. */
  appended(entries: readonly Entry[]): void {
    const { fastMillis } = this.#fastestClock;
    const nowMillis = this.#nowMillis();
    for (const { index, term, kind } of entries) {
      if (kind !== 'command') continue;
      const moment = { term, nowMillis, fastMillis };
      const known = this.#open.get(index);
      if (known === undefined) this.#open.set(index, [moment]);
      else known.push(moment);
    }
  }

  /** When the committed command was appended. Can be called only once per index. */
  committed({ index, term }: ApplyMeta): AppendTime | undefined {
    // An only voter that crashes before its new term is on disk uses that term and index again.
    const moment = this.#open.get(index)?.findLast((one) => one.term === term);
    this.#open.delete(index);
    return moment;
  }
}
