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
} from '../../raft/types.ts';
import type { DamagedRange, DiskError, Done } from '../disk/disk.ts';

/** Default length of the longest segments, bytes. */
export const segmentBytesMaxDefault = 64 * 1024 * 1024;

/** One write that the Raft core asks for: truncate the log from `truncateFrom` on, then store the
 * hard state (term and vote) and the entries. */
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
  /** The base of the cluster's very first log, with the configuration that the cluster was created
   * with. Members that joined later have it too. */
  readonly origin: LogBase;
  /** The position before the log's first entry: `origin`, or the last entry that a compaction or a
   * snapshot has replaced. */
  readonly base: LogBase;
  /** The terms of all entries in the log: the first index and the term of each run of entries with
   * equal terms. */
  readonly termRuns: readonly TermRun[];
  /** Every configuration entry in the log, in order. */
  readonly configurations: readonly ConfigurationAt[];
  /** Last index in the log; `base.index` when it is empty. */
  readonly lastIndex: Index;
  /** The newest entries, up to `lastIndex`, limited by `tailBytesMax`. */
  readonly tail: readonly Entry[];
  /** Bytes of an incomplete last write (a torn tail) that opening has cut off. They were never
   * acknowledged. 0: the log ended cleanly. */
  readonly tornBytes: number;
}

/** The last configuration of a recovered log, committed or not. */
export function newestConfiguration({
  base,
  configurations,
}: Pick<RecoveredLog, 'base' | 'configurations'>): ConfigurationAt {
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
  /** The total duration of the writes, milliseconds, without the time in which the process itself
   * was busy or paused. */
  readonly millis: number;
}

/** Damage that was found while the log was in use. */
export interface ScrubFinding extends DamagedRange {
  /** What the damage affects. `log`: a file that the server reads when it starts, so the next start
   * would fail. `records`: an archived file that is kept only for its stream records. */
  readonly kind: 'log' | 'records';
}

/** The progress of scrubbing. */
export interface ScrubStatus {
  /** Bytes read so far in the current pass over all files, out of `total`. */
  readonly bytes: number;
  readonly total: number;
  /** The number of complete passes over all files since the process started. */
  readonly rounds: number;
}

/** Receives the results of scrubbing. */
export interface ScrubListener {
  /** Called when damage is found, and again in each round that still finds it. */
  found(finding: ScrubFinding): void;
  /** Called when a pass over all files has ended. */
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

/** An old log segment that is kept only for the stream records in its entries. */
export interface ArchiveFile extends IndexRange {
  readonly segmentId: number;
  /** The size of the file, bytes; 0 if the size cannot be read. */
  readonly bytes: number;
  /** Whether the file was a segment of this log, and is neither a copy nor from another server. */
  readonly isOriginal: boolean;
  /** Set only if the file was made by copying the remaining records of older files: the estimated
   * bytes of its records at that time. */
  readonly recordBytes?: number;
}

/** The archived log segments and the free disk space at one moment. */
export interface ArchiveSurvey {
  /** The archived files, in the order of their entries. */
  readonly files: readonly ArchiveFile[];
  /** The size of a new log segment, and so also of the reserve file, bytes. */
  readonly segmentBytes: number;
  /** Free space on the disk, bytes; infinite if unknown. It is only a hint, because it ignores
   * quotas. */
  readonly freeBytes: number;
}

/** A new archive file, into which the remaining records of older files are copied. Only one call
 * may be in progress at a time. Once the log is closing, new calls never call back. */
export interface ArchiveCopy {
  /** Bytes written so far. */
  readonly bytes: number;
  /** Adds entries in ascending order. After an error only `abandon` is allowed. */
  add(entries: readonly Entry[], done: Done): void;
  /**
   * Replaces neighbouring files of the archive by this copy, in one step that survives a power cut,
   * and deletes them. Reads in progress continue. After an error the old files stay.
   * @param recordBytes the estimated bytes of the records in the copy.
   * @param done receives the number of bytes deleted.
   */
  commit(
    sources: readonly ArchiveFile[],
    recordBytes: number,
    done: (error: DiskError | null, freedBytes: number) => void,
  ): void;
  /** Gives up the copy, and deletes its file. */
  abandon(done: () => void): void;
}

/** The old segments that are kept only for their stream records.
 * replica/compaction/segment-cleaner.ts uses this interface to rewrite them without their trimmed
 * records. */
export interface Archive {
  survey(done: (survey: ArchiveSurvey) => void): void;
  /** Starts a new archive file. Only one such copy may exist at a time. Compactions continue
   * meanwhile. */
  beginCopy(): ArchiveCopy;
  /** Deletes the log's reserve file, so that a copy fits on a full disk. The reserve is created
   * again later. */
  releaseReserve(done: (wasThere: boolean) => void): void;
}

/** An open log. */
export interface LogStore {
  /**
   * Appends to the log. Requests reach the disk in the order given. Requests that arrive while a
   * write is in flight share the next write (group commit). `done` is called when this request and
   * all earlier requests are on disk. On a full disk, this waits for space (`watchSpace`). Any
   * other failed write or sync is fatal: it calls `onFatal` of `WalDeps` once, and no `done` is
   * called any more.
   */
  append(request: LogAppend, done: () => void): void;
  /**
   * Reads entries firstIndex … lastIndex. The result may end early: after `bytesMax` (but it has at
   * least one entry). It is empty if `firstIndex` is not in the log: the archive is never read,
   * because its entries may be incomplete. A damaged entry is an error with file and offset.
   */
  read(firstIndex: Index, lastIndex: Index, bytesMax: number, done: ReadDone): void;
  /**
   * Reads committed entries for their stream records, from the log or the archive. An archived
   * entry may be reduced to the records that are still kept, so these entries must never be applied
   * or replicated.
   * @param indexes ascending or descending, at least one.
   * @param bytesMax limits what is read, but at least one batch is read.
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
  /** Sets the callback for shortages of disk space. It is called when a shortage begins, at once if
   * the disk is already full, and with null when the shortage ends. */
  watchSpace(watcher: (shortage: Shortage | null) => void): void;
  /** Reports that the LMDB store has found this disk full, or with null that it has space again.
   * The shortage lasts at least until that null, and the log deletes its reserve file for the
   * store. */
  reportShortage(error: DiskError | null): void;
  /**
   * Reports how many bytes the LMDB store can write within its file. With a short segment's worth,
   * the store does not need the log's reserve file, and a missing reserve is no shortage.
   * @param lack why the store's own reserve is incomplete, which is a shortage. @default it is not
   */
  reportFreePages(bytes: number, lack?: DiskError | null): void;
  /** Reports the size of the state, bytes. New segments and the reserve grow and shrink with it. */
  reportStateBytes(bytes: number): void;
  /** The length that new segments and the reserve get now, bytes. */
  segmentBytes(): number;
  /** How much more space the files of this log take than those of a new server, bytes. It is
   * negative if files are missing. */
  freeableBytes(): number;
  /** Whether the disk has no space for the next segment. A compaction must then free an old segment
   * for reuse before the current segment is half full, or a shortage begins. */
  lacksSegment(): boolean;
  /**
   * The space that is left in the current segment and the next one once all queued appends are
   * written, as a share of the current segment; 0 while a write waits for space.
   * @param more further data to count as written: a number of entries of average length, and a
   * number of bytes.
   */
  segmentLeft(more: { readonly entries: number; readonly bytes: number }): number;
  writeTimes(): WriteTimes;
  /** Waits for the write in flight, marks the log as cleanly stopped and closes the files. A write
   * that waits for space is abandoned. */
  close(done: () => void): void;
}
