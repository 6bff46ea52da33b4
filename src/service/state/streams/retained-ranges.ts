/**
 * Finds out which ranges of the log contain kept records; the files of other ranges can be deleted.
 * The search checks a few streams at a time, because there may be many, while commands continue. An
 * empty range stays empty: trimmed records never return, and new ones come after all ranges.
 */

import type { EntryRange, RecordSearch } from '../../../core/machine/retention.ts';
import type { Stream } from './stream.ts';

/** Searches ranges of the log for retained stream records, a few streams at a time. */
export class RetainedRanges implements RecordSearch {
  readonly #streams: Iterator<Stream>;
  /** Ranges in which no record was found so far, in ascending order. */
  #empty: readonly EntryRange[];

  constructor(streams: Iterator<Stream>, ranges: readonly EntryRange[]) {
    this.#streams = streams;
    this.#empty = ranges;
  }

  /** Checks up to `streamsMax` more streams. @returns whether all are checked. */
  look(streamsMax: number): boolean {
    for (let i = 0; i < streamsMax; i++) {
      if (this.#empty.length === 0) return true;
      const next = this.#streams.next();
      if (next.done === true) return true;
      this.#visit(next.value);
    }
    return false;
  }

  /** Returns a function that tells whether a range of the log may contain a retained record. Valid
   * only after all streams are checked. The answer is true for any range that was not checked, such
   * as the range of log files that were merged meanwhile. */
  holdsRecords(): (range: EntryRange) => boolean {
    const empty = new Map(this.#empty.map(({ first, last }) => [first, last]));
    return ({ first, last }) => empty.get(first) !== last;
  }

  #visit(stream: Stream): void {
    const first = this.#empty[0] as EntryRange;
    const last = this.#empty[this.#empty.length - 1] as EntryRange;
    // Most streams have no record in any of the ranges. One lookup then saves a lookup for each
    // range.
    if (!stream.offsets.holdsWithin(first.first, last.last)) return;
    this.#empty = this.#empty.filter(
      (range) => !stream.offsets.holdsWithin(range.first, range.last),
    );
  }
}
