/**
 * Reads entries from the segments. It finds batches by the index, reads adjacent batches together,
 * verifies header and CRC of each, and returns entries as views of the bytes read. Written bytes of
 * a segment never change, so reads need no lock against appends. The caller must detect truncations
 * that happen meanwhile.
 */

import type { Entry, Index } from '../../raft/types.ts';
import { type Checksum, type DiskError, damageError } from '../disk/disk.ts';
import {
  batchHeaderBytes,
  entriesOfBatch,
  isPayloadWhole,
  readBatchHeader,
} from '../segments/batch.ts';
import { type SegmentPool, segmentPath } from '../segments/segment-files.ts';
import type { LogIndex } from '../segments/segment-index.ts';
import type { IndexRange, ReadDone } from './log-store.ts';

/** The entries to read: `first` … `last`, limited by `bytesMax`. */
export interface ReadRange extends IndexRange {
  readonly bytesMax: number;
}

/** A batch in a segment, and the range of its entries that were not truncated later. Offset and
 * length are bytes. */
export interface BatchExtent extends IndexRange {
  readonly offset: number;
  readonly length: number;
}

/** Bytes that were read from a segment, from `start` on. */
export interface SegmentBytes {
  readonly segmentId: number;
  readonly start: number;
  readonly memory: Uint8Array;
}

/** What is needed to read and verify the segment files of one log. */
export interface SegmentFiles {
  readonly pool: SegmentPool;
  readonly directory: string;
  readonly checksum: Checksum;
}

/** Checks a batch that was read. @returns all its entries, or the damage. */
export function checkedEntries(
  { directory, checksum }: SegmentFiles,
  { segmentId, start, memory }: SegmentBytes,
  { offset, length, first, last }: BatchExtent,
): readonly Entry[] | DiskError {
  const batch = memory.subarray(offset - start, offset - start + length);
  const header = readBatchHeader(batch, 0, segmentId, checksum);
  const isWhole =
    header !== null &&
    header.offset === offset &&
    header.firstIndex === first &&
    header.payloadBytes === length - batchHeaderBytes &&
    isPayloadWhole(batch, 0, header, checksum);
  if (isWhole) return entriesOfBatch(batch);
  const file = segmentPath(directory, segmentId);
  return damageError({ file, offset, entries: { first, last }, reason: 'a checksum is wrong' });
}

/** Reads a range that is in the log. Returns at least its first entry. */
export function readEntries(
  files: SegmentFiles,
  index: LogIndex,
  range: ReadRange,
  done: ReadDone,
): void {
  const entries: Entry[] = [];
  let bytes = 0;
  /** Adds the wanted entries of a batch. @returns false when the limit is reached. */
  const collect = (found: readonly Entry[], last: Index): boolean => {
    for (const entry of found) {
      if (entry.index < range.first + entries.length || entry.index > last) continue;
      bytes += (entry.encoded as Uint8Array).length;
      if (entries.length > 0 && bytes > range.bytesMax) return false;
      entries.push(entry);
    }
    return true;
  };
  const readOn = (): void => {
    const first = range.first + entries.length;
    const segment = index.segmentOf(first);
    // The log may have been compacted or truncated since the last step.
    if (segment === null || first > index.lastIndex) return done(null, entries);
    const { segmentId } = segment;
    const from = segment.find(first);
    const start = segment.offsetAt(from);
    const batches: BatchExtent[] = [];
    let extent = 0;
    for (let i = from; i < segment.count && segment.firstAt(i) <= range.last; i++) {
      const [offset, length] = [segment.offsetAt(i), segment.lengthAt(i)];
      if (batches.length > 0 && bytes + offset + length - start > range.bytesMax) break;
      batches.push({ offset, length, first: segment.firstAt(i), last: index.lastOf(segment, i) });
      extent = offset + length - start;
    }
    const memory = new Uint8Array(extent);
    files.pool.read(segmentId, memory, start, (error) => {
      if (error !== null) return done(error, []);
      for (const batch of batches) {
        const found = checkedEntries(files, { segmentId, start, memory }, batch);
        if ('code' in found) return done(found, []);
        if (!collect(found, Math.min(range.last, batch.last))) return done(null, entries);
      }
      if (range.first + entries.length > range.last || bytes >= range.bytesMax) done(null, entries);
      else readOn();
    });
  };
  readOn();
}
