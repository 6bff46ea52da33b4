/**
 * Reads entries from the segments. It finds batches by the index, reads adjacent ones together,
 * verifies header and CRC of each, and returns entries as views of the bytes read. Written bytes of
 * a segment never change, so reads need no lock against appends. The caller must detect truncations
 * that happen meanwhile.
 */

import type { Entry, Index } from '../../raft/types.js';
import { type Checksum, type DiskError, damageError } from '../disk/disk.js';
import {
  batchHeaderBytes,
  entriesOfBatch,
  isPayloadWhole,
  readBatchHeader,
} from '../segments/batch.js';
import { type SegmentPool, segmentPath } from '../segments/segment-files.js';
import type { LogIndex } from '../segments/segment-index.js';

/** Callback of a read. */
export type ReadDone = (error: DiskError | null, entries: readonly Entry[]) => void;

/** The entries to read: `first` … `last`, limited by `bytesMax`. */
export interface ReadRange {
  readonly first: Index;
  readonly last: Index;
  readonly bytesMax: number;
}

/** The place of one batch in the bytes that were read. */
interface Slice {
  readonly at: number;
  readonly length: number;
  readonly first: Index;
  readonly last: Index;
}

/** The segments of one log. */
export interface BatchFiles {
  readonly pool: SegmentPool;
  readonly directory: string;
  readonly checksum: Checksum;
}

/** Checks a batch that was read from `offset` of a segment. @returns the damage, or null. */
export function validateBatch(
  { directory, checksum }: BatchFiles,
  memory: Uint8Array,
  slice: Slice,
  { segmentId, offset }: { readonly segmentId: number; readonly offset: number },
): DiskError | null {
  const header = readBatchHeader(memory, slice.at, segmentId, checksum);
  const isWhole =
    header !== null &&
    header.offset === offset &&
    header.firstIndex === slice.first &&
    header.payloadBytes === slice.length - batchHeaderBytes &&
    isPayloadWhole(memory, slice.at, header, checksum);
  if (isWhole) return null;
  const file = segmentPath(directory, segmentId);
  const entries = { first: slice.first, last: slice.last };
  return damageError({ file, offset, entries, reason: 'a checksum is wrong' });
}

/** Reader of one log. */
export class WalReader {
  readonly #index: LogIndex;
  readonly #files: BatchFiles;

  constructor(index: LogIndex, files: BatchFiles) {
    this.#index = index;
    this.#files = files;
  }

  /** Reads a range that is in the log. Returns at least its first entry. */
  read(range: ReadRange, done: ReadDone): void {
    this.#readOn(range, [], 0, done);
  }

  #readOn(range: ReadRange, entries: Entry[], bytes: number, done: ReadDone): void {
    const first = range.first + entries.length;
    const segment = this.#index.segmentOf(first);
    if (segment === null) return done(null, entries);
    const start = segment.find(first);
    const offset = segment.offsetAt(start);
    const slices: Slice[] = [];
    let extent = 0;
    for (let i = start; i < segment.count && segment.firstAt(i) <= range.last; i++) {
      const at = segment.offsetAt(i) - offset;
      const length = segment.lengthAt(i);
      if (slices.length > 0 && bytes + at + length > range.bytesMax) break;
      slices.push({ at, length, first: segment.firstAt(i), last: this.#index.lastOf(segment, i) });
      extent = at + length;
    }
    const memory = new Uint8Array(extent);
    const { segmentId } = segment;
    this.#files.pool.read(segmentId, memory, offset, (error) => {
      if (error !== null) return done(error, []);
      let total = bytes;
      for (const slice of slices) {
        const position = { segmentId, offset: offset + slice.at };
        const problem = validateBatch(this.#files, memory, slice, position);
        if (problem !== null) return done(problem, []);
        total = this.#collect(memory, slice, range, entries, total);
        if (total < 0) return done(null, entries);
      }
      const isEnd = range.first + entries.length > range.last;
      // Continue with the next batch or segment, unless the limit is reached.
      if (isEnd || total >= range.bytesMax) done(null, entries);
      else this.#readOn(range, entries, total, done);
    });
  }

  /**
   * Adds the wanted entries of a batch. @returns total bytes so far, −1 when the limit is reached.
   */
  #collect(
    memory: Uint8Array,
    slice: Slice,
    range: ReadRange,
    entries: Entry[],
    bytes: number,
  ): number {
    const last = Math.min(range.last, slice.last);
    let total = bytes;
    for (const entry of entriesOfBatch(memory.subarray(slice.at, slice.at + slice.length))) {
      if (entry.index < range.first + entries.length || entry.index > last) continue;
      total += (entry.encoded as Uint8Array).length;
      if (entries.length > 0 && total > range.bytesMax) return -1;
      entries.push(entry);
    }
    return total;
  }
}
