/**
 * Removes the beginning of an open log. It writes a manifest without the old segments. Then it
 * deletes these segments, or keeps them as the archive if they have stream records. It also
 * replaces files of the archive by a copy of their records. The log continues meanwhile, and never
 * waits for this.
 *
 * Invariants: a segment is deleted only when a manifest without it is on disk, and is named by a
 * manifest only when it is on disk. The newest segment with a batch is never removed, because it
 * has the current term and vote. Only one change of the files runs at a time. On a full disk the
 * log reuses a segment in place of deleting it. A read of a segment that is being reused fails. The
 * reader then sees that `moves` has changed, and repeats the read.
 */

import { assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import type { Meters } from '../../base/metrics/meters.ts';
import type { Index, LogBase } from '../../raft/types.ts';
import { type Disk, type DiskError, type Done, isOutOfSpace, TaskQueue } from '../disk/disk.ts';
import { keepSpares } from '../disk/spare-files.ts';
import {
  type ArchivedSegment,
  cleanedSegmentsFrom,
  foreignSegmentsFrom,
  type Manifest,
  manifestName,
  readManifest,
  saveManifest,
} from '../segments/manifest.ts';
import { segmentPath } from '../segments/segment-files.ts';
import type { LogIndex, SegmentRange } from '../segments/segment-index.ts';
import { ForeignSegments } from '../snapshots/foreign-segments.ts';
import { LogArchive } from './log-archive.ts';
import type { Archive, ArchiveCopy, ArchiveSurvey, IndexRange } from './log-store.ts';
import type { WalOptions } from './wal-options.ts';
import type { SegmentFiles } from './wal-reader.ts';

/** Dependencies of `LogCleaner`. */
export interface LogCleanerDeps extends SegmentFiles {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
  readonly options: Required<WalOptions>;
  readonly meters?: Meters | undefined;
  /** The length of a new segment, bytes. */
  readonly segmentBytes: () => number;
  /** Deletes the reserve file to free disk space. @param done receives whether a reserve
   * existed. */
  readonly freeSpace: (done: (wasThere: boolean) => void) => void;
  /** Offers an old segment for reuse on a full disk (`DiskSpaceGuard.recycle`). Returns false if
   * the segment is not needed, and then does not call `done`. */
  readonly recycle: (path: string, bytes: number, done: () => void) => boolean;
}

/** The part of a log that is not archived. */
export interface LiveLog {
  readonly index: LogIndex;
  /** The id of the newest segment that contains a batch. It has the current term and vote, so it
   * must stay. */
  readonly newestSegment: number;
}

/** Compacts one log. */
export class LogCleaner implements Archive {
  readonly archive: LogArchive;
  /** Counts the changes that removed, archived or replaced segments. A reader repeats a failed read
   * if this number has changed meanwhile. */
  moves = 0;
  /** The length of all archived files, and of the longest, at the last survey; bytes. */
  archivedBytes = 0;
  archivedBytesMax = 0;
  readonly #deps: LogCleanerDeps;
  #manifest: Manifest;
  /** The position up to which the log is compacted. It is ahead of the manifest's base while a new
   * manifest is being written, and while no whole segment can be removed. */
  #base: LogBase;
  /** Runs the changes of the files, one at a time. */
  readonly #changes = new TaskQueue();
  #isClosed = false;
  /** The new archive file into which records are being copied; null: no copy is in progress. */
  #copy: ForeignSegments | null = null;
  /** The segment id of the newest archive file that was created as a copy. */
  #lastCleaned: number;

  /** @param manifest the log's manifest; `firstManifest` if there is no manifest on disk. */
  constructor(manifest: Manifest, deps: LogCleanerDeps) {
    this.#manifest = manifest;
    this.#base = manifest.base;
    this.#deps = deps;
    this.archive = new LogArchive(manifest.archive, deps);
    const ids = manifest.archive.map(({ segmentId }) => segmentId);
    this.#lastCleaned = ids.reduce((a, b) => Math.max(a, b), cleanedSegmentsFrom - 1);
  }

  get base(): LogBase {
    return this.#base;
  }

  /** The ranges of entries in the files that the log would not need after a compaction up to
   * `base`, including the archive. */
  rangesUpTo(base: Index, live: LiveLog): readonly SegmentRange[] {
    const segments = live.index.segments();
    const closed = segments.slice(0, firstLive(base, segments, live));
    return [...this.archive.ranges, ...closed.filter(({ first, last }) => first <= last)];
  }

  /** Removes the log up to `base`, and archives the segments for which `holdsRecords` is true.
   * `LogStore.compact` has the details. */
  compact(
    base: LogBase,
    live: LiveLog,
    holdsRecords: (range: IndexRange) => boolean,
    done: (freedBytes: number) => void,
  ): void {
    assert(base.index <= live.index.lastIndex, 'a log is based on what is on its disk');
    if (base.index > this.#base.index) this.#base = base;
    this.#enqueue((ended) => this.#compact(base, live, holdsRecords, ended), done);
  }

  survey(done: (survey: ArchiveSurvey) => void): void {
    const { disk, directory, segmentBytes, meters } = this.#deps;
    this.archive.list((files) => {
      this.archivedBytes = files.reduce((sum, { bytes }) => sum + bytes, 0);
      if (meters) meters.archiveBytes = this.archivedBytes;
      this.archivedBytesMax = files.reduce((max, { bytes }) => Math.max(max, bytes), 0);
      disk.space(directory, (error, bytes) => {
        const freeBytes = error === null ? bytes : Number.POSITIVE_INFINITY;
        done({ files, segmentBytes: segmentBytes(), freeBytes });
      });
    });
  }

  beginCopy(): ArchiveCopy {
    assert(this.#copy === null, 'one copy at a time');
    const { directory: logDirectory, options: owner } = this.#deps;
    const segmentId = ++this.#lastCleaned;
    const oneFile = { segmentBytesMax: Number.POSITIVE_INFINITY, nextSegment: segmentId };
    const target = { directory: this.#deps, logDirectory, owner, ranges: [], ...oneFile };
    const copy = new ForeignSegments(target, 0);
    this.#copy = copy;
    return {
      get bytes() {
        return copy.bytes;
      },
      add: (entries, done) => this.#enqueue((ended) => copy.add(entries, ended), done),
      commit: (sources, recordBytes, done) => {
        const written = copy.ranges.map((range) => ({ ...range, recordBytes }));
        this.#enqueue((ended) => this.#replace(sources, written, ended), done);
      },
      abandon: (done) => this.#enqueue((ended) => this.#deleteCopy(ended), done),
    };
  }

  releaseReserve(done: (wasThere: boolean) => void): void {
    this.#deps.freeSpace(done);
  }

  /** Rejects further changes of the files, and calls `done` when the queued changes have ended. */
  close(done: () => void): void {
    this.#enqueue((ended) => {
      this.#closeCopy();
      ended();
    }, done);
    this.#isClosed = true;
  }

  /** Runs `change` after all earlier changes of the files, and passes its result to `done`. */
  #enqueue<Result extends unknown[]>(
    change: (ended: (...result: Result) => void) => void,
    done: (...result: Result) => void,
  ): void {
    if (!this.#isClosed) this.#changes.add(change, done);
  }

  #compact(
    base: LogBase,
    live: LiveLog,
    holdsRecords: (range: IndexRange) => boolean,
    done: (freedBytes: number) => void,
  ): void {
    const segments = live.index.segments();
    const first = firstLive(base.index, segments, live);
    const { segmentId: firstSegment } = segments[first] as SegmentRange;
    const archive = this.rangesUpTo(base.index, live).filter(holdsRecords);
    const kept = new Set(archive.map(({ segmentId }) => segmentId));
    const all = [...this.archive.ranges, ...segments.slice(0, first)];
    const unneeded = new Set(all.map(({ segmentId }) => segmentId).filter((id) => !kept.has(id)));
    if (first === 0 && unneeded.size === 0) return this.#deps.clock.afterTurn(() => done(0));
    const { origin } = this.#manifest;
    const manifest = { origin, base: this.#base, firstSegment, archive, begins: null };
    this.#save(manifest, unneeded.size > 0, (error) => {
      if (error !== null) {
        this.#warn(error, 'log not compacted');
        return done(0);
      }
      this.#switchTo(manifest);
      live.index.dropBefore(firstSegment);
      this.#remove([...unneeded], 0, done);
    });
  }

  /** Replaces the archive files `sources` by their copy `written` in the manifest, and deletes
   * them. A compaction may have deleted some of the sources meanwhile. */
  #replace(
    sources: readonly SegmentRange[],
    written: readonly ArchivedSegment[],
    done: (error: DiskError | null, freedBytes: number) => void,
  ): void {
    const copiedBytes = this.#copy?.bytes ?? 0;
    this.#closeCopy();
    const { ranges } = this.archive;
    const ids = new Set(sources.map(({ segmentId }) => segmentId));
    const replaced = ranges.map(({ segmentId }) => segmentId).filter((id) => ids.has(id));
    const others = ranges.filter(({ segmentId }) => !ids.has(segmentId));
    const archive = [...others, ...written].sort((a, b) => a.first - b.first);
    const manifest = { ...this.#manifest, archive };
    this.#save(manifest, true, (error) => {
      if (error !== null) return this.#resolveFailedSave(manifest, () => done(error, 0));
      this.#switchTo(manifest);
      this.#remove(replaced, 0, (freedBytes) => {
        const { meters } = this.#deps;
        if (meters) meters.cleanerCopiedBytes += copiedBytes;
        if (meters) meters.cleanerFreedBytes += freedBytes;
        done(null, freedBytes);
      });
    });
  }

  #switchTo(manifest: Manifest): void {
    assert(manifest.base.index >= this.#manifest.base.index, 'the base of a log never falls');
    this.#manifest = manifest;
    this.moves++;
    this.archive.replace(manifest.archive);
  }

  /**
   * Finds out which manifest is in place after a failed save, because the rename may have
   * succeeded. If the new manifest is in place, the log uses it, but keeps the replaced files: a
   * power cut may bring the old manifest back. If the old manifest is in place, the copy is
   * deleted.
   */
  #resolveFailedSave(manifest: Manifest, done: () => void): void {
    readManifest(this.#deps, (_error, found) => {
      const isNamed = found?.archive.some(({ segmentId }) => segmentId === this.#lastCleaned);
      if (isNamed === false) return this.#deleteCopy(done);
      if (isNamed === true) this.#switchTo(manifest);
      done();
    });
  }

  /** Deletes an unfinished copy of archive files. Errors are ignored: the file may not exist, and
   * the next opening of the log deletes a leftover. */
  #deleteCopy(done: () => void): void {
    this.#closeCopy();
    this.#deps.disk.remove(segmentPath(this.#deps.directory, this.#lastCleaned), () => done());
  }

  #closeCopy(): void {
    this.#copy?.close();
    this.#copy = null;
  }

  /** Writes the manifest. If not even its spare takes it, and the change will free space, deletes
   * the reserve file and tries again. */
  #save(manifest: Manifest, willFree: boolean, done: Done): void {
    saveManifest(this.#deps, manifest, (error) => {
      if (error === null || !willFree || !isOutOfSpace(error)) return done(error);
      this.#deps.freeSpace((wasThere) => {
        if (wasThere) saveManifest(this.#deps, manifest, done);
        else done(error);
      });
    });
  }

  /** Deletes or recycles segments. If that fails, the next opening of the log deletes them. */
  #remove(ids: readonly number[], freedBytes: number, done: (freedBytes: number) => void): void {
    const [segmentId, ...rest] = ids;
    // The manifest may have grown. A spare that cannot be made now is made after the next change.
    if (segmentId === undefined)
      return keepSpares(this.#deps, manifestName, () => done(freedBytes));
    const { archive, firstSegment } = this.#manifest;
    const isLive = segmentId >= firstSegment && segmentId < foreignSegmentsFrom;
    const isNamed = isLive || archive.some((range) => range.segmentId === segmentId);
    assert(!isNamed, 'a segment is deleted only when a manifest without it is on disk');
    const { disk, directory, pool, recycle } = this.#deps;
    const path = segmentPath(directory, segmentId);
    pool.forget(segmentId);
    disk.size(path, (_, bytes) => {
      const remove = (): void => {
        disk.remove(path, (error) => {
          const isGone = error === null || error.code === 'ENOENT';
          if (!isGone) this.#warn(error, 'an old log segment could not be deleted');
          this.#remove(rest, isGone ? freedBytes + bytes : freedBytes, done);
        });
      };
      if (!recycle(path, bytes, remove)) remove();
    });
  }

  #warn({ code, message }: DiskError, event: string): void {
    this.#deps.log.warn({ code, error: message }, event);
  }
}

/** The position in `segments` of the first segment that the log needs after a compaction up to
 * `base`. */
function firstLive(base: Index, segments: readonly SegmentRange[], live: LiveLog): number {
  return segments.findIndex(({ segmentId, last }) => {
    return last > base || segmentId === live.newestSegment;
  });
}
