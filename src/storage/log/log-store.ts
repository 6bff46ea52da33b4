/**
 * The interface to the replicated log on disk, as replica/ uses it. `wal.ts` implements it.
 */

import type {
  ConfigurationAt,
  Entry,
  HardState,
  Index,
  LogBase,
  TermRun,
} from '../../raft/types.js';
import type { DamagedRange, DiskError, Done } from '../disk/disk.js';

/** Default length of a segment, bytes. */
export const segmentBytesMaxDefault = 64 * 1024 * 1024;

/** A write of the core: truncates from `truncateFrom` on, then stores hard state and entries. */
export interface LogAppend {
  readonly truncateFrom: Index | null;
  readonly hardState: HardState | null;
  readonly entries: readonly Entry[];
}

/** The entries `first` … `last`, inclusive. */
export interface IndexRange {
  readonly first: Index;
  readonly last: Index;
}

/** The state of a log, as read from disk when it was opened. */
export interface RecoveredLog {
  readonly hardState: HardState;
  /** The base of the cluster's first log: the bootstrap record. New members have it too. */
  readonly origin: LogBase;
  /** The current base of the log: `origin`, or the last entry of a snapshot. */
  readonly base: LogBase;
  /** The terms of all entries after the base: first index and term of each run of equal terms. */
  readonly termRuns: readonly TermRun[];
  /** Every configuration entry after the base, in order. */
  readonly configurations: readonly ConfigurationAt[];
  /** Last index in the log; `base.index` when it is empty. */
  readonly lastIndex: Index;
  /** The newest entries, up to `lastIndex`, limited by `tailBytesMax`. */
  readonly tail: readonly Entry[];
  /** Bytes cut as a torn tail (never acknowledged), 0 when the log ended cleanly. */
  readonly tornBytes: number;
}

/** The last configuration of a recovered log, committed or not. */
export function newestConfiguration({ base, configurations }: RecoveredLog): ConfigurationAt {
  const { configurationIndex: index, configuration } = base;
  return configurations.at(-1) ?? { index, configuration };
}

/**
 * The disk has no space for the log. Until there is enough again, operations that need space wait,
 * and are not acknowledged.
 */
export interface Shortage {
  /** ENOSPC: the disk is full. EDQUOT: the quota is used up. */
  readonly code: string;
  /** The directory of the log. */
  readonly directory: string;
  /** One line: operation, path, reason. */
  readonly message: string;
}

/** The duration of all writes since the log was opened, including the write in flight so far. */
export interface WriteTimes {
  readonly count: number;
  /** Sum, milliseconds, without the time in which the process was held up. */
  readonly millis: number;
}

/** Damage that was found while the log was in use. */
export interface ScrubFinding extends DamagedRange {
  /** `log`: a start reads the file, and would fail. `records`: the file is kept only for its stream
   * records. */
  readonly kind: 'log' | 'records';
}

/** The progress of scrubbing. */
export interface ScrubStatus {
  /** Bytes read in this round, of `total`. */
  readonly bytes: number;
  readonly total: number;
  /** Completed rounds since the process started. */
  readonly rounds: number;
}

/** Receives the results of scrubbing. */
export interface ScrubListener {
  /** Called when damage is found, and again in each round that still finds it. */
  found(finding: ScrubFinding): void;
  /** All files were read. */
  roundEnded(): void;
}

/** Slowly reads all files that a member no longer writes, again and again, to find damage. */
export interface Scrub {
  readonly status: ScrubStatus;
  start(listener: ScrubListener): void;
  stop(): void;
}

/** Callback of `LogStore.read`. */
export type ReadDone = (error: DiskError | null, entries: readonly Entry[]) => void;

/** Callback of `LogStore.readRecords`. */
export type RecordsDone = (error: DiskError | null, entries: readonly (Entry | null)[]) => void;

/** A file that is kept only for its records. */
export interface ArchiveFile extends IndexRange {
  readonly segmentId: number;
  /** Its length; 0 if that cannot be read. */
  readonly bytes: number;
  /** Only in a file of the cleaner: the estimated bytes of its records when it was written. */
  readonly recordBytes?: number;
}

/** The archive and its disk at one moment. */
export interface ArchiveSurvey {
  /** In the order of the log. */
  readonly files: readonly ArchiveFile[];
  /** The length of a segment, and of the reserve. */
  readonly segmentBytes: number;
  /** A hint, because it ignores quotas; infinite if it is unknown. */
  readonly freeBytes: number;
}

/** A new file for the archive. One call at a time. Once the log is closing, calls never end. */
export interface ArchiveCopy {
  /** Bytes written so far. */
  readonly bytes: number;
  /** Adds entries in ascending order. After an error only `abandon` is allowed. */
  add(entries: readonly Entry[], done: Done): void;
  /**
   * Replaces neighbouring files by this one, in one step that survives a power cut, and deletes
   * them. Reads in progress continue. After an error the old files stay.
   * @param recordBytes see `ArchiveFile`.
   * @param done receives the number of bytes deleted.
   */
  commit(
    sources: readonly ArchiveFile[],
    recordBytes: number,
    done: (error: DiskError | null, freedBytes: number) => void,
  ): void;
  /** Deletes the file. */
  abandon(done: () => void): void;
}

/** The files before the log, as the cleaner uses them. */
export interface Archive {
  survey(done: (survey: ArchiveSurvey) => void): void;
  /** Only one copy may exist at a time. Compactions continue meanwhile. */
  beginCopy(): ArchiveCopy;
  /** Deletes the log's reserve, so that a copy fits on a full disk. It is created again later. */
  releaseReserve(done: (wasThere: boolean) => void): void;
}

/** An open log. */
export interface LogStore {
  /**
   * Writes a batch. Batches reach the disk in the order given. Those that arrive while a write is
   * in flight share the next one (group commit). `done` is called when this batch and all earlier
   * ones are on disk. On a full disk, this waits for space (`watchSpace`). Any other failed write
   * or sync is fatal: it calls `onFatal` of `WalDeps` once, and no `done` is called any more.
   */
  append(request: LogAppend, done: () => void): void;
  /**
   * Reads entries firstIndex … lastIndex. The result may end early: after `bytesMax` (but it has at
   * least one entry). It is empty if `firstIndex` is not in the log: the archive is never read,
   * because its entries may be incomplete. A damaged entry is an error with file and offset.
   */
  read(firstIndex: Index, lastIndex: Index, bytesMax: number, done: ReadDone): void;
  /**
   * Reads committed entries for their records, from the log or the archive. They may lack all but
   * their kept records, and so must never be applied or replicated.
   * @param indexes ascending or descending, at least one.
   * @param bytesMax limits what is read, but one batch always is.
   * @param done receives a result for each of the first indexes, at least one. Null: this server
   * does not have the entry. With an error, there is a null for each entry that it affects.
   */
  readRecords(indexes: readonly Index[], bytesMax: number, done: RecordsDone): void;
  /** Ranges of entries that `compact` to `baseIndex` can archive or delete, in order. Each is in
   * one file. */
  rangesUpTo(baseIndex: Index): readonly IndexRange[];
  /** Total length of the segments with entries after `index`, bytes. */
  bytesAfter(index: Index): number;
  /**
   * Removes the log up to `base.index`, which must be on disk here and covered by a snapshot.
   * Segments with stream records are archived, the others deleted. Only one compaction may run at a
   * time; appends and reads continue. If the base is unchanged, only the archive shrinks.
   * @param holdsRecords whether a range from `rangesUpTo` has records that are not trimmed,
   * according to a state machine whose last applied entry is on this disk.
   * @param done receives the number of bytes deleted. Failures are logged, and retried by the next
   * compaction or start.
   */
  compact(
    base: LogBase,
    holdsRecords: (range: IndexRange) => boolean,
    done: (freedBytes: number) => void,
  ): void;
  readonly archive: Archive;
  /** Sets the watcher of shortages, called at once if there is one, and with null at its end. */
  watchSpace(watcher: (shortage: Shortage | null) => void): void;
  /** The store has found no space on this disk, or has found some again (null). The shortage lasts
   * at least until then, and the store gets the space of the reserve. */
  reportShortage(error: DiskError | null): void;
  /** The store has this many bytes of free pages in its file. With as many as a segment has, the
   * store does not need the reserve, and a missing reserve is no shortage. */
  reportFreePages(bytes: number): void;
  /** Whether the disk has no space for the next segment. A compaction must then free an old segment
   * for reuse before the current one is half full, or a shortage begins. */
  lacksSegment(): boolean;
  /** The share of the current segment that is free once all batches are written, 0 … 1; 0 while a
   * write waits for space.
   * @param more what to subtract too: a number of entries of average length, and of bytes. */
  segmentLeft(more: { readonly entries: number; readonly bytes: number }): number;
  writeTimes(): WriteTimes;
  /** Waits for the write in flight, marks the log as cleanly stopped and closes the files. A write
   * that waits for space is abandoned. */
  close(done: () => void): void;
}
