/**
 * Reads single entries of a segment for their stream records. The entries may be far apart in the
 * log, and the segment may lack the entries between them. One call makes one read of the disk, for
 * the batches that are close together there.
 *
 * Invariant: an entry is returned only from a batch whose checksums are right.
 */

import type { Entry, Index } from '../../raft/types.ts';
import type { SegmentIndex } from '../segments/segment-index.ts';
import type { IndexRange, RecordsDone } from './log-store.ts';
import { type BatchExtent, checkedEntries, type SegmentFiles } from './wal-reader.ts';

/** Batches that are more than this many bytes apart are read separately. Reading a gap of this size
 * costs about as much as another read. */
const gapBytesMax = 32 * 1024;

/** The index of a segment's batches, and the range of entries that may be read from that
 * segment. */
export interface IndexedSegment extends IndexRange {
  readonly batches: SegmentIndex;
}

/** The indexes of the entries to read, ascending or descending, and a limit on the bytes to read
 * (see `LogStore.readRecords`). */
export interface WantedEntries {
  readonly indexes: readonly Index[];
  readonly bytesMax: number;
}

/** A batch, and the wanted entries in it. */
interface WantedBatch extends BatchExtent {
  readonly indexes: Index[];
}

/** Reads the first wanted entry, which must be in the segment's range, and as many of the following
 * wanted entries as lie near it in the file. */
export function readScattered(
  files: SegmentFiles,
  segment: IndexedSegment,
  wanted: WantedEntries,
  done: RecordsDone,
): void {
  const { segmentId } = segment.batches;
  const { batches, start, end } = nearBatches(segment, wanted);
  const memory = new Uint8Array(end - start);
  files.pool.read(segmentId, memory, start, (readError) => {
    // The error may concern only a later batch. Read the first batch alone, so that its entries are
    // not reported as lost.
    if (readError !== null && batches.length > 1) {
      return readScattered(files, segment, { ...wanted, bytesMax: 0 }, done);
    }
    const entries: (Entry | null)[] = [];
    for (const batch of batches) {
      const all = readError ?? checkedEntries(files, { segmentId, start, memory }, batch);
      if ('code' in all && entries.length > 0) break;
      if ('code' in all) return done(all, nothingFor(batch.indexes));
      const found = new Map(all.map((entry) => [entry.index, entry]));
      for (const index of batch.indexes) entries.push(found.get(index) ?? null);
    }
    done(null, entries);
  });
}

/** The result for entries that cannot be read: one null for each of the leading indexes for which
 * `isAffected` is true. */
export function nothingFor(
  indexes: readonly Index[],
  isAffected: (index: Index) => boolean = () => true,
): readonly null[] {
  const other = indexes.findIndex((index) => !isAffected(index));
  return Array<null>(other < 0 ? indexes.length : other).fill(null);
}

/** The batches of one read, in the order of the wanted entries, and the bytes that they span. */
function nearBatches(
  { batches: all, first, last }: IndexedSegment,
  { indexes, bytesMax }: WantedEntries,
): { readonly batches: readonly WantedBatch[]; readonly start: number; readonly end: number } {
  const batches: WantedBatch[] = [];
  let start = Number.POSITIVE_INFINITY;
  let end = 0;
  for (const index of indexes) {
    if (index < first || index > last) break;
    const before = batches.at(-1);
    if (before !== undefined && index >= before.first && index <= before.last) {
      before.indexes.push(index);
      continue;
    }
    const at = all.find(index);
    const [offset, length] = [all.offsetAt(at), all.lengthAt(at)];
    const bytes = Math.max(end, offset + length) - Math.min(start, offset);
    const isFar = bytes > Math.min(bytesMax, end - start + gapBytesMax + length);
    if (before !== undefined && isFar) break;
    start = Math.min(start, offset);
    end = start + bytes;
    const until = at + 1 < all.count ? all.firstAt(at + 1) - 1 : last;
    batches.push({ offset, length, first: all.firstAt(at), last: until, indexes: [index] });
  }
  return { batches, start, end };
}
