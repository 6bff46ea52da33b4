/**
 * Copies the retained records out of sparse archived log segments, so that trimmed records
 * free their disk space (docs/adr/0012). A round measures the files, copies the entries with
 * records of a few files (cleaning-plan.ts) into a new file, and replaces the old files by the new
 * one. Rounds begin after compactions of the log, and follow each other until nothing is left to
 * do.
 *
 * Invariants: as in compactor.ts, records are dropped only according to a state whose last entry is
 * on this disk, and that is older than every backup in progress. A file with a record that cannot
 * be read is never replaced.
 */

import type { Timer } from '../../base/clock.ts';
import { Lane } from '../../base/scheduler.ts';
import { ViewEndedError } from '../../base/store.ts';
import type { NeededEntries } from '../../machine/retention.ts';
import type { StateMachine } from '../../machine/state-machine.ts';
import type { Index } from '../../raft/types.ts';
import { type DiskError, isOutOfSpace } from '../../storage/disk/disk.ts';
import type {
  ArchiveCopy,
  ArchiveFile,
  ArchiveSurvey,
  LogStore,
} from '../../storage/log/log-store.ts';
import { shortDisk } from '../health/short-disk.ts';
import type { PartDeps } from '../part-deps.ts';
import {
  type ReadFailure,
  type RetainedEntryDeps,
  RetainedEntryReader,
} from '../snapshots/retained-entry-reader.ts';
import { type MeasuredFile, planCleaning } from './cleaning-plan.ts';

/** Bytes that are read and written at a time. */
const sliceBytes = 1024 * 1024;

/** The cleaner's rate limit in bytes per millisecond, about 32 MiB/s. Cleaning frees at least as
 * many bytes as it writes. */
const bytesPerMilli = 32 * 1024;

/** After a round that found nothing to clean, the cleaner rests for at least `restMillisMin`, and
 * for at least `restFactor` times as long as the round took. */
const restMillisMin = 1000;
const restFactor = 20;

/** How often the cleaner checks whether the log is durable up to the state that it cleans by,
 * milliseconds. */
const durableCheckMillis = 50;

/** How long a file is left alone after its copy has failed, milliseconds. */
const retryMillis = 10 * 60 * 1000;

/** Dependencies of `SegmentCleaner`. */
export interface SegmentCleanerDeps
  extends RetainedEntryDeps,
    PartDeps<'log' | 'hasSpace' | 'isHeld'> {
  readonly machine: Pick<StateMachine, 'retainedRecords'>;
  readonly core: { status(): { readonly persisted: Index } };
  readonly store: Pick<LogStore, 'readRecords' | 'archive'>;
  /** Called when a log entry that holds records turns out to be damaged. */
  readonly damageMet: (index: Index, error: DiskError) => void;
}

interface Source extends ArchiveFile, MeasuredFile {
  /** The estimated bytes of the file's retained records, from `NeededEntries.measure`. */
  readonly measuredBytes: number;
}

/** A copy in progress. */
interface Job {
  readonly retained: NeededEntries;
  readonly segmentBytes: number;
  readonly isDiskFull: boolean;
  readonly copy: ArchiveCopy;
  sources: readonly Source[];
  reader: RetainedEntryReader;
}

/** Frees the space of trimmed records in the archived segments of one log. */
export class SegmentCleaner {
  readonly #deps: SegmentCleanerDeps;
  readonly #lane: Lane;
  /** When files whose copy failed may be tried again, by segment id; monotonic milliseconds. */
  readonly #retryAt = new Map<number, number>();
  #timer: Timer | null = null;
  /**
   * A frozen view of the records that the current round of cleaning must keep; null between rounds.
   */
  #retained: NeededEntries | null = null;
  /** The reader of the copy in progress, while it waits for the disk; otherwise null. */
  #reading: RetainedEntryReader | null = null;
  /** True during a round of cleaning, and during the rest after the round. */
  #isBusy = false;
  #isRoundDue = false;
  /** True if a copy has failed for lack of disk space, and no copy has succeeded since. */
  #lacksSpace = false;
  #isStopped = false;

  constructor(deps: SegmentCleanerDeps) {
    this.#deps = deps;
    this.#lane = new Lane(deps.clock, 'background');
  }

  /** Requests a round of cleaning, because the archive may have changed or records in it were
   * trimmed. */
  wake(): void {
    this.#isRoundDue = true;
    if (!this.#isBusy) this.#round();
  }

  /** Stops cleaning. The next opening of the log deletes an unfinished copy. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#reading?.stop();
    this.#retained?.release();
  }

  get #now(): number {
    return this.#deps.clock.monotonicMillis();
  }

  #round(): void {
    if (this.#isStopped) return;
    const { store, machine, isHeld } = this.#deps;
    this.#isBusy = true;
    this.#isRoundDue = false;
    store.archive.survey((survey) => {
      if (this.#isStopped) return;
      if (survey.files.length === 0 || isHeld()) return this.#rest(0);
      this.#retained?.release();
      const retained = machine.retainedRecords();
      this.#retained = retained;
      const beganAt = this.#now;
      this.#inSlices(retained.measure(survey.files), (measured) => {
        const sources = this.#plan(survey, measured);
        if (sources.length === 0) this.#rest((this.#now - beganAt) * restFactor);
        else this.#whenDurable(retained.index, () => this.#begin(retained, survey, sources));
      });
    });
  }

  get #isDiskFull(): boolean {
    return this.#lacksSpace || !this.#deps.hasSpace();
  }

  #plan(survey: ArchiveSurvey, measured: readonly number[]): readonly Source[] {
    const { files, segmentBytes, freeBytes } = survey;
    for (const [segmentId, at] of this.#retryAt) {
      if (at <= this.#now) this.#retryAt.delete(segmentId);
    }
    const sources = files.map((file, at): Source => {
      const measuredBytes = measured[at] as number;
      // A file that the cleaner wrote is compared with the estimate from that time, and not with
      // its length. Otherwise too low an estimate would make the same file be copied again and
      // again.
      const share = Math.min(1, measuredBytes / (file.recordBytes ?? file.bytes));
      const isExcluded = file.bytes === 0 || this.#retryAt.has(file.segmentId);
      const liveBytes = isExcluded ? Number.POSITIVE_INFINITY : share * file.bytes;
      return { ...file, measuredBytes, liveBytes };
    });
    const isDiskFull = this.#isDiskFull;
    // The log needs space for its own writes, so a copy may take only half of the free space, or
    // on a full disk half of the log's reserve.
    const bytesMax = (isDiskFull ? segmentBytes : freeBytes) / 2;
    return planCleaning(sources, { segmentBytes, bytesMax, isDiskFull });
  }

  #begin(retained: NeededEntries, survey: ArchiveSurvey, sources: readonly Source[]): void {
    const { segmentBytes } = survey;
    const copy = this.#deps.store.archive.beginCopy();
    const reader = this.#readerOf(retained, sources, (sources[0] as Source).first);
    this.#copySlice({
      retained,
      segmentBytes,
      isDiskFull: this.#isDiskFull,
      copy,
      sources,
      reader,
    });
  }

  #readerOf(
    retained: NeededEntries,
    sources: readonly Source[],
    first: Index,
  ): RetainedEntryReader {
    const { last } = sources.at(-1) as Source;
    return new RetainedEntryReader(retained, { first, last }, this.#deps);
  }

  #copySlice(job: Job): void {
    const { copy, reader } = job;
    if (reader.isEnded) return this.#commit(job);
    const beganAt = this.#now;
    const bytesBefore = copy.bytes;
    const next = (): void => {
      // The cleaner works at most half of the time, unless writers wait for the space.
      const millis = this.#now - beganAt;
      const pauseMillis = Math.max(millis, (copy.bytes - bytesBefore) / bytesPerMilli - millis);
      this.#after(job.isDiskFull ? 0 : pauseMillis, () => this.#copySlice(job));
    };
    this.#reading = reader;
    reader.read(sliceBytes, (failure, entries) => {
      this.#reading = null;
      if (this.#isStopped) return;
      if (failure !== null) return this.#readFailed(job, failure);
      const last = entries.at(-1);
      if (last === undefined) return next();
      copy.add(entries, (error) => {
        if (error !== null) return copy.abandon(() => this.#writeFailed(job, error));
        if (copy.bytes > job.segmentBytes) this.#endWithFileOf(job, last.index);
        next();
      });
    });
  }

  /** Ends a copy that has grown longer than expected with the file that contains `index`. The later
   * files stay as they are. */
  #endWithFileOf(job: Job, index: Index): void {
    const sources = job.sources.filter(({ first }) => first <= index);
    if (sources.length === job.sources.length) return;
    job.sources = sources;
    job.reader = this.#readerOf(job.retained, sources, index + 1);
  }

  #commit(job: Job): void {
    const { copy, sources } = job;
    const recordBytes = sources.reduce((sum, { measuredBytes }) => sum + measuredBytes, 0);
    copy.commit(sources, recordBytes, (error, freedBytes) => {
      if (error !== null) return this.#writeFailed(job, error);
      this.#lacksSpace = false;
      const fields = { files: sources.length, copiedBytes: copy.bytes, freedBytes };
      this.#deps.log.debug(fields, 'log segments cleaned');
      this.#round();
    });
  }

  #readFailed({ copy, sources }: Job, { index, error }: ReadFailure): void {
    if (error.code === 'DAMAGED') this.#deps.damageMet(index, error);
    const affected = sources.filter(({ first, last }) => first <= index && index <= last);
    copy.abandon(() => this.#giveUp(affected, error));
  }

  /** Handles a failed write of a copy. If space was lacking, the cleaner tries again with a single
   * file, and after that with the space that the log has reserved. */
  #writeFailed({ sources, isDiskFull }: Job, error: DiskError): void {
    if (!isOutOfSpace(error)) return this.#giveUp(sources, error);
    this.#lacksSpace = true;
    if (!isDiskFull) return this.#round();
    this.#deps.store.archive.releaseReserve((wasThere) => {
      // If there was no reserve to release, the cleaner keeps trying after a rest: an attempt costs
      // little, and other programs may free space at any time.
      if (wasThere) this.#round();
      else this.#rest(0);
    });
  }

  #giveUp(sources: readonly Source[], { code, message }: DiskError): void {
    this.#deps.log.warn({ code, error: message }, 'log segments not cleaned');
    for (const { segmentId } of sources) this.#retryAt.set(segmentId, this.#now + retryMillis);
    this.#isRoundDue = true;
    this.#rest(0);
  }

  #rest(millis: number): void {
    this.#retained?.release();
    this.#retained = null;
    this.#after(Math.max(restMillisMin, millis), () => {
      this.#isBusy = false;
      if (this.#isRoundDue) this.#round();
    });
  }

  #whenDurable(index: Index, then: () => void): void {
    if (this.#deps.core.status().persisted >= index) then();
    else this.#after(durableCheckMillis, () => this.#whenDurable(index, then));
  }

  /** Runs a generator to its end, with a turn of the event loop at each pause. */
  #inSlices<T>(work: Generator<null, T>, done: (result: T) => void): void {
    if (this.#isStopped) return;
    try {
      const step = work.next();
      if (step.done === true) done(step.value);
      else this.#lane.later(() => this.#inSlices(work, done));
    } catch (error) {
      if (!(error instanceof ViewEndedError)) throw error;
      this.#giveUp([], shortDisk);
    }
  }

  #after(millis: number, then: () => void): void {
    if (!this.#isStopped) this.#timer = this.#deps.clock.after(millis, then);
  }
}
