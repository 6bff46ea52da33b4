/**
 * Reads the log entries that hold kept records, and nothing else: for the cleaner, for followers
 * and for backups. Transactions are reduced to their appends with kept records. Entries that this
 * server does not have are skipped.
 *
 * Invariants: a read takes bounded time and memory, however far apart the records are. An entry
 * that cannot be read is never skipped without an error.
 */

import { ViewEndedError } from '../../base/store.js';
import type { Entry, Index } from '../../raft/types.js';
import { onlyRecords } from '../../state/commands/command-codec.js';
import type { RetainedEntry, RetainedRecords } from '../../state/streams/retained-records.js';
import { entryHeaderBytes } from '../../storage/codecs/entry-codec.js';
import type { DiskError } from '../../storage/disk/disk.js';
import type { IndexRange, LogStore } from '../../storage/log/log-store.js';
import type { PartDeps } from '../part-deps.js';
import { shortDisk } from '../reads/read-holds.js';

/** Entries that are looked up in one turn of the event loop: about a millisecond. */
const entriesAtOnce = 1024;

/** Most reads of the log for one slice. Its entries keep their batches of 64 KiB in memory. */
const readsMax = 64;

/** What a reader needs. */
export interface RetainedEntryDeps extends PartDeps<'clock'> {
  readonly store: Pick<LogStore, 'readRecords'>;
}

/** Entries from `index` on could not be read. The next read continues after those affected. */
export interface ReadFailure {
  readonly index: Index;
  readonly error: DiskError;
}

/** Ends a read, in a later turn. `entries` may be empty although more will come, and is empty if
 * there is a failure. */
export type SliceDone = (failure: ReadFailure | null, entries: readonly Entry[]) => void;

/** The result of one read so far. */
interface Slice {
  readonly entries: Entry[];
  bytesLeft: number;
  readsLeft: number;
  readonly done: SliceDone;
}

/** Reads one range of the log, forward. One read at a time. */
export class RetainedEntryReader {
  readonly #deps: RetainedEntryDeps;
  readonly #source: Iterator<RetainedEntry | null, void>;
  /** Looked up, but not read yet. */
  readonly #pending: RetainedEntry[] = [];
  #isSourceEnded = false;
  #isStopped = false;
  /** The view of the store was ended. `#source` would now seem to have no more entries. */
  #isCutOff = false;

  constructor(
    retained: Pick<RetainedRecords, 'entries'>,
    range: IndexRange,
    deps: RetainedEntryDeps,
  ) {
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

  /** Call it when the records are released. A read in progress then ends early, without them. */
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
      // The next read meets the error again.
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

  /** Adds the entries that fit. @returns how many of the pending ones are finished. */
  #take(slice: Slice, found: readonly (Entry | null)[]): number {
    for (const [at, entry] of found.entries()) {
      if (entry === null) continue;
      // Counted as it was read, because its batch stays in memory.
      slice.bytesLeft -= entryHeaderBytes + entry.data.length;
      if (slice.bytesLeft < 0 && slice.entries.length > 0) return at;
      const { streams } = this.#pending[at] as RetainedEntry;
      const data = streams === null ? entry.data : onlyRecords(entry.data, streams);
      slice.entries.push(data === entry.data ? entry : { ...entry, data, encoded: null });
    }
    return found.length;
  }
}
