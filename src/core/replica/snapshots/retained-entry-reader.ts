/**
 * Reads the log entries with records that the state machine needs, and nothing else: for the
 * segment cleaner, for followers and for backups. The machine reduces each entry to these records.
 * Entries that this server does not have are skipped.
 *
 * Invariants: a read takes bounded time and memory, however far apart the records are. An entry
 * that cannot be read is never skipped without an error.
 */

import { ViewEndedError } from '../../base/store.ts';
import type { NeededEntries, NeededEntry } from '../../machine/retention.ts';
import type { Entry, Index } from '../../raft/types.ts';
import { entryHeaderBytes } from '../../storage/codecs/entry-codec.ts';
import type { DiskError } from '../../storage/disk/disk.ts';
import type { IndexRange, LogStore } from '../../storage/log/log-store.ts';
import { shortDisk } from '../health/short-disk.ts';
import type { PartDeps } from '../part-deps.ts';

/** Entries that are looked up in one turn of the event loop: about a millisecond. */
const entriesAtOnce = 1024;

/** The most disk reads for one call of `read`. Each disk read keeps a batch of 64 KiB in memory for
 * as long as its entries are in use. */
const readsMax = 64;

/** Dependencies of `RetainedEntryReader`. */
export interface RetainedEntryDeps extends PartDeps<'clock'> {
  readonly store: Pick<LogStore, 'readRecords'>;
}

/** Reports that entries from `index` on could not be read. The next read continues after the
 * affected entries. */
export interface ReadFailure {
  readonly index: Index;
  readonly error: DiskError;
}

/**
 * Receives the result of a read, in a later turn of the event loop. `entries` may be empty although
 * more will come, and is empty if there is a failure.
 */
export type SliceDone = (failure: ReadFailure | null, entries: readonly Entry[]) => void;

/** The result of one read so far. */
interface Slice {
  readonly entries: Entry[];
  bytesLeft: number;
  readsLeft: number;
  readonly done: SliceDone;
}

/** Reads the entries with retained records in one range of the log, in ascending order. Only one
 * read may be in progress. */
export class RetainedEntryReader {
  readonly #deps: RetainedEntryDeps;
  readonly #retained: Pick<NeededEntries, 'reduce'>;
  readonly #source: Iterator<NeededEntry | null, void>;
  /** Entries that are known to hold retained records, but are not read from the log yet. */
  readonly #pending: NeededEntry[] = [];
  #isSourceEnded = false;
  #isStopped = false;
  /** True if the view of the store was ended to free disk space. Reads must fail from then on,
   * because `#source` would seem to have no more entries. */
  #isCutOff = false;

  constructor(
    retained: Pick<NeededEntries, 'entries' | 'reduce'>,
    range: IndexRange,
    deps: RetainedEntryDeps,
  ) {
    this.#retained = retained;
    this.#source = retained.entries(range);
    this.#deps = deps;
  }

  /** Whether all entries were read. */
  get isEnded(): boolean {
    return this.#isSourceEnded && this.#pending.length === 0;
  }

  /** Reads the next entries, in ascending order: at most `bytesMax` bytes, or one entry. */
  read(bytesMax: number, done: SliceDone): void {
    this.#readOn({ entries: [], bytesLeft: bytesMax, readsLeft: readsMax, done });
  }

  /**
   * Makes a read in progress end early. Call it when the view of the retained records is released.
   */
  stop(): void {
    this.#isStopped = true;
  }

  #readOn(slice: Slice): void {
    const { store, clock } = this.#deps;
    const { entries, done } = slice;
    try {
      if (!this.#isCutOff) this.#lookUp();
    } catch (error) {
      if (!(error instanceof ViewEndedError)) throw error;
      this.#isCutOff = true;
    }
    if (this.#isCutOff) return clock.afterTurn(() => done({ index: 0, error: shortDisk }, []));
    const indexes = this.#pending.map(({ index }) => index);
    const [index] = indexes;
    if (index === undefined) return clock.afterTurn(() => done(null, entries));
    store.readRecords(indexes, slice.bytesLeft, (error, found) => {
      // The entries read so far are returned first. The error is not lost, because the next read
      // meets it again.
      if (error !== null && entries.length > 0) return done(null, entries);
      const taken = this.#take(slice, found);
      this.#pending.splice(0, taken);
      if (error !== null) return done({ index, error }, []);
      slice.readsLeft -= 1;
      const isFull = taken < found.length || slice.bytesLeft <= 0 || slice.readsLeft === 0;
      if (isFull || this.isEnded || this.#isStopped) done(null, entries);
      else this.#readOn(slice);
    });
  }

  #lookUp(): void {
    while (this.#pending.length < entriesAtOnce) {
      const next = this.#source.next();
      if (next.done === true) this.#isSourceEnded = true;
      if (next.done === true || next.value === null) return;
      this.#pending.push(next.value);
    }
  }

  /** Adds those of the `found` entries that fit into the result.
   * @returns how many of the pending entries are finished */
  #take(slice: Slice, found: readonly (Entry | null)[]): number {
    for (const [at, entry] of found.entries()) {
      if (entry === null) continue;
      // The entry counts with its full length, even if most of it is dropped below, because the
      // buffer that it was read into stays in memory.
      slice.bytesLeft -= entryHeaderBytes + entry.data.length;
      if (slice.bytesLeft < 0 && slice.entries.length > 0) return at;
      const data = this.#retained.reduce(this.#pending[at] as NeededEntry, entry.data);
      slice.entries.push(data === entry.data ? entry : { ...entry, data, encoded: null });
    }
    return found.length;
  }
}
