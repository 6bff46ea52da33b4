/**
 * The archive of a log: entries that compaction has removed from the Raft log, in segments that are
 * kept only for their stream records. A starting server does not read these segments. The first
 * read of a segment scans it for its batches, and the indexes of recently used segments stay in
 * memory. Damage here only affects records. It is reported to their readers, and the log itself
 * remains intact.
 */

import { assert } from '../../base/assert.ts';
import { firstIndex } from '../../base/collections/search.ts';
import type { Index } from '../../raft/types.ts';
import { type Disk, type DiskError, inSequence, type ResultDone, stepsOf } from '../disk/disk.ts';
import { type ArchivedSegment, foreignSegmentsFrom } from '../segments/manifest.ts';
import { segmentPath } from '../segments/segment-files.ts';
import type { SegmentIndex, SegmentRange } from '../segments/segment-index.ts';
import { scanArchived } from '../segments/segment-scan.ts';
import type { ArchiveFile, RecordsDone } from './log-store.ts';
import { nothingFor, readScattered, type WantedEntries } from './scattered-reader.ts';
import type { SegmentFiles } from './wal-reader.ts';

interface ArchiveDeps extends SegmentFiles {
  readonly disk: Disk;
}

/** Number of archived segments whose index stays in memory. An index takes kilobytes, or 2 MB if
 * all batches have the smallest size. */
const cachedMax = 16;

/** The cached result of scanning an archived segment: its index, or the damage that was found.
 * During the scan, the callbacks that wait for the result. */
type CachedIndex =
  | { readonly index: SegmentIndex }
  | { readonly error: DiskError }
  | { readonly waiting: ResultDone<SegmentIndex>[] };

/** Finds and reads the files of the archive. */
export class LogArchive {
  readonly #deps: ArchiveDeps;
  #ranges: readonly ArchivedSegment[];
  /** The results of scans by segment id, the least recently used first. */
  readonly #cache = new Map<number, CachedIndex>();
  /** Caches the size of each archived file, bytes. Archived files never change. */
  readonly #sizes = new WeakMap<ArchivedSegment, number>();

  constructor(ranges: readonly ArchivedSegment[], deps: ArchiveDeps) {
    this.#ranges = ranges;
    this.#deps = deps;
  }

  /** The archived ranges in order, each in one segment. */
  get ranges(): readonly ArchivedSegment[] {
    return this.#ranges;
  }

  /** Replaces the archived ranges. */
  replace(ranges: readonly ArchivedSegment[]): void {
    this.#ranges = ranges;
    const ids = new Set(ranges.map(({ segmentId }) => segmentId));
    for (const id of this.#cache.keys()) if (!ids.has(id)) this.#cache.delete(id);
  }

  /** Lists the files with their lengths. */
  list(done: (files: readonly ArchiveFile[]) => void): void {
    const { disk, directory } = this.#deps;
    const ranges = this.#ranges;
    const unknown = ranges.filter((range) => !this.#sizes.has(range));
    const steps = stepsOf(unknown, (range, next) => {
      disk.size(segmentPath(directory, range.segmentId), (error, bytes) => {
        if (error === null) this.#sizes.set(range, bytes);
        next(null);
      });
    });
    inSequence(steps, () => {
      const fileOf = (range: ArchivedSegment): ArchiveFile => ({
        ...range,
        bytes: this.#sizes.get(range) ?? 0,
        isOriginal: range.segmentId < foreignSegmentsFrom,
      });
      done(ranges.map(fileOf));
    });
  }

  /** Whether an entry is within an archived range. */
  holds(index: Index): boolean {
    return this.#find(index) !== null;
  }

  /** Reads archived entries for their stream records, as `LogStore.readRecords` describes. The
   * first wanted entry must be within an archived range. */
  read(wanted: WantedEntries, done: RecordsDone): void {
    const range = this.#find(wanted.indexes[0] as Index);
    assert(range !== null, 'the archive is asked for what it holds');
    const { first, last } = range;
    this.#load(range, (error, batches) => {
      if (batches !== null) {
        return readScattered(this.#deps, { batches, first, last }, wanted, done);
      }
      const lost = nothingFor(wanted.indexes, (index) => index >= first && index <= last);
      done(error, lost);
    });
  }

  #find(index: Index): SegmentRange | null {
    const ranges = this.#ranges;
    const range =
      ranges[firstIndex(ranges.length, (at) => (ranges[at] as SegmentRange).last >= index)];
    return range !== undefined && range.first <= index ? range : null;
  }

  #load(range: SegmentRange, done: ResultDone<SegmentIndex>): void {
    const { segmentId } = range;
    const cached = this.#cache.get(segmentId);
    if (cached !== undefined) {
      this.#cache.delete(segmentId);
      this.#cache.set(segmentId, cached);
      if ('waiting' in cached) cached.waiting.push(done);
      else if ('index' in cached) done(null, cached.index);
      else done(cached.error, null);
      return;
    }
    const waiting = [done];
    this.#cache.set(segmentId, { waiting });
    scanArchived(range, this.#deps, (error, index) => {
      if (index !== null) this.#remember(segmentId, { index });
      // Only damage is cached. Other errors may be transient, so the next read scans again.
      else if (error?.code === 'DAMAGED') this.#remember(segmentId, { error });
      else this.#cache.delete(segmentId);
      for (const each of waiting) each(error, index);
    });
  }

  #remember(segmentId: number, cached: CachedIndex): void {
    // The segment may have left the archive during the scan, and must not return to the cache.
    if (!this.#cache.has(segmentId)) return;
    this.#cache.set(segmentId, cached);
    for (const [oldest, held] of this.#cache) {
      if (this.#cache.size <= cachedMax) return;
      if (!('waiting' in held)) this.#cache.delete(oldest);
    }
  }
}
