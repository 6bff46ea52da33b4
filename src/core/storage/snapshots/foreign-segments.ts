/**
 * Writes entries that are kept only for their stream records: entries from another server or a
 * backup, and entries that the cleaner copies out of older segments. They go into separate segments
 * in the log's directory, with ids from a range that the log itself never uses. A batch may have
 * gaps between its entries, so scattered records take no more space than others. A manifest names
 * these segments once they are complete.
 *
 * Invariant: `done` without an error means that the entries are on disk. Each segment is readable
 * up to the end of its last whole batch.
 */

import { assert } from '../../base/assert.ts';
import type { Entry, Index } from '../../raft/types.ts';
import { encodeEntries } from '../codecs/entry-codec.ts';
import type { CheckedDirectory } from '../disk/checked-file.ts';
import type { DiskFile, Done, ResultDone } from '../disk/disk.ts';
import { WriteBuilder } from '../segments/batch.ts';
import { segmentPath } from '../segments/segment-files.ts';
import type { LogOwner } from '../segments/segment-header.ts';
import type { SegmentRange } from '../segments/segment-index.ts';

/** Where the entries are written, and what is there already. */
export interface ForeignTarget {
  readonly directory: Pick<CheckedDirectory, 'disk' | 'checksum'>;
  readonly logDirectory: string;
  readonly owner: LogOwner;
  /** Length at which a segment is closed, bytes. */
  readonly segmentBytesMax: number;
  /** The ranges of entries that earlier segments of this kind already hold. */
  readonly ranges: readonly SegmentRange[];
  readonly nextSegment: number;
}

export class ForeignSegments {
  /** The range of entries in each segment written so far, in ascending order. */
  readonly ranges: SegmentRange[];
  /** The index of the last entry that was written. Only later entries may be added. */
  lastIndex: Index;
  readonly #target: ForeignTarget;
  readonly #builder: WriteBuilder;
  #nextSegment: number;
  /** The segment being written, and the offset of the next write. */
  #segment: DiskFile | null = null;
  #end = 0;
  #sequence = 1;

  /** @param lastIndex only entries after this index may be added. */
  constructor(target: ForeignTarget, lastIndex: Index) {
    this.#target = target;
    this.#builder = new WriteBuilder(target.owner, target.directory.checksum);
    this.ranges = [...target.ranges];
    this.lastIndex = lastIndex;
    this.#nextSegment = target.nextSegment;
  }

  /** Adds entries in ascending order. Their indexes may have gaps. The entries are on disk when
   * `done` is called. */
  add(entries: readonly Entry[], done: Done): void {
    encodeEntries(entries);
    if (this.#segment !== null && this.#end < this.#target.segmentBytesMax) {
      return this.#write(this.#segment, entries, done);
    }
    this.#begin((error, file) => {
      if (file === null) done(error);
      else this.#write(file, entries, done);
    });
  }

  /** Length of the segment being written, bytes. */
  get bytes(): number {
    return this.#end;
  }

  close(): void {
    // All completed writes are on disk: a failing close loses nothing.
    this.#segment?.close(() => {});
  }

  /** Starts the next segment. Its name is on disk before its first entry is written. */
  #begin(done: ResultDone<DiskFile>): void {
    const { directory, logDirectory } = this.#target;
    const { disk } = directory;
    const path = segmentPath(logDirectory, this.#nextSegment);
    disk.open(path, { create: true, write: true, dataSync: true }, (error, file) => {
      if (file === null) return done(error, null);
      this.#segment?.close(() => {});
      this.#segment = file;
      this.#nextSegment += 1;
      this.#end = 0;
      this.#sequence = 1;
      disk.syncDirectory(logDirectory, (failed) => done(failed, failed === null ? file : null));
    });
  }

  #write(file: DiskFile, entries: readonly Entry[], done: Done): void {
    const builder = this.#builder;
    const segmentId = this.#nextSegment - 1;
    const offset = this.#end;
    builder.begin({
      segmentId,
      offset,
      durableEnd: offset,
      sequence: this.#sequence,
      previousEnd: 0,
    });
    let last = this.lastIndex;
    for (const entry of entries) {
      assert(entry.index > last, 'archived entries come rising');
      builder.addEntry(entry);
      last = entry.index;
    }
    builder.finish();
    file.write(builder.parts, offset, (error) => {
      if (error !== null) return done(error);
      this.#end += builder.bytes;
      this.#sequence = builder.sequence;
      for (const { firstIndex, lastIndex } of builder.written) {
        addRange(this.ranges, { segmentId, first: firstIndex, last: lastIndex });
      }
      this.lastIndex = last;
      done(null);
    });
  }
}

/** Appends a range of entries to `ranges`. If the last range is in the same segment, extends that
 * range instead, across any gap. */
export function addRange(ranges: SegmentRange[], { segmentId, first, last }: SegmentRange): void {
  const before = ranges.at(-1);
  if (before?.segmentId === segmentId) {
    ranges[ranges.length - 1] = { ...before, last };
  } else ranges.push({ segmentId, first, last });
}
