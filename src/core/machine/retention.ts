/**
 * How a state machine names the log entries that it still needs. A machine may leave bulky data in
 * the entry that brought it, and keep only its place. Such data is called a record. Compaction
 * keeps the entries with records, and a snapshot carries them beside its rows.
 *
 * Invariant: an entry without a needed record never has one again.
 */

import type { Index } from '../raft/types.ts';

/** The log entries `first` … `last`. */
export interface EntryRange {
  readonly first: Index;
  readonly last: Index;
}

/** A search for the ranges of the log that have needed records, while more entries are applied. */
export interface RecordSearch {
  /** Does up to `stepsMax` short steps. @returns whether the search is complete */
  look(stepsMax: number): boolean;
  /** Returns a function that tells whether a range may have a needed record. Valid once the search
   * is complete. */
  holdsRecords(): (range: EntryRange) => boolean;
}

/** A log entry with records that the state machine needs. */
export interface NeededEntry {
  readonly index: Index;
}

/** The needed entries as of one applied entry. Later entries change no answer. A generator yields
 * null to let its caller pause, and may throw ViewEndedError. */
export interface NeededEntries {
  /** The last entry that was applied when the view was taken. */
  readonly index: Index;
  /** Yields the needed entries of a range, in ascending order. Entries after `index` all count. */
  entries(range: EntryRange): Generator<NeededEntry | null, void>;
  /** Shrinks the data of an entry from `entries` to its needed records. The result is never
   * applied. @returns `data` itself if nothing can be saved */
  reduce(entry: NeededEntry, data: Uint8Array): Uint8Array;
  /** Estimates the bytes of the needed records in each range: 0 exactly if it has none. */
  measure(ranges: readonly EntryRange[]): Generator<null, readonly number[]>;
  /** Closes the view. Further calls have no effect. */
  release(): void;
}
