/**
 * The index of the log, in memory. For every batch on disk with entries it has the first index, the
 * offset and the length: 16 bytes per batch in typed arrays. A batch ends before the first index of
 * the next batch, so truncating the log removes batches from the end. The index is rebuilt from the
 * segments at opening.
 */

import { assert } from '../../base/assert.ts';
import { firstIndex } from '../../base/collections/search.ts';
import type { Index } from '../../raft/types.ts';

/** The batches of one segment whose entries are still in the log, in order. */
export class SegmentIndex {
  readonly segmentId: number;
  /** The size of the segment's file, bytes. Segments differ in size. */
  fileBytes = 0;
  #firsts = new Float64Array(16);
  #offsets = new Uint32Array(16);
  #lengths = new Uint32Array(16);
  #count = 0;

  constructor(segmentId: number) {
    this.segmentId = segmentId;
  }

  /** Number of batches. */
  get count(): number {
    return this.#count;
  }

  /** The log index of the first entry in batch `i`. */
  firstAt(i: number): Index {
    return this.#firsts[i] as number;
  }

  /** Offset of batch `i` in the segment, bytes. */
  offsetAt(i: number): number {
    return this.#offsets[i] as number;
  }

  /** Length of batch `i` with its header, without padding, bytes. */
  lengthAt(i: number): number {
    return this.#lengths[i] as number;
  }

  add(first: Index, offset: number, length: number): void {
    if (this.#count === this.#firsts.length) this.#grow();
    this.#firsts[this.#count] = first;
    this.#offsets[this.#count] = offset;
    this.#lengths[this.#count] = length;
    this.#count++;
  }

  /** Removes the batches that start at `from` or later. */
  truncateFrom(from: Index): void {
    while (this.#count > 0 && this.firstAt(this.#count - 1) >= from) this.#count--;
  }

  /** The last batch that starts at or before `index`; −1 when there is none. */
  find(index: Index): number {
    return firstIndex(this.#count, (i) => this.firstAt(i) > index) - 1;
  }

  #grow(): void {
    const space = this.#count * 2;
    const firsts = new Float64Array(space);
    const offsets = new Uint32Array(space);
    const lengths = new Uint32Array(space);
    firsts.set(this.#firsts);
    offsets.set(this.#offsets);
    lengths.set(this.#lengths);
    this.#firsts = firsts;
    this.#offsets = offsets;
    this.#lengths = lengths;
  }
}

/** A range of entries in one segment. */
export interface SegmentRange {
  readonly segmentId: number;
  readonly first: Index;
  readonly last: Index;
}

/** The index of the whole log: one `SegmentIndex` per segment, and the last entry. */
export class LogIndex {
  readonly #segments: SegmentIndex[] = [];
  #lastIndex: Index = 0;

  get lastIndex(): Index {
    return this.#lastIndex;
  }

  /** The index of the log's first entry; `lastIndex + 1` when the log is empty. */
  get firstIndex(): Index {
    for (const segment of this.#segments) if (segment.count > 0) return segment.firstAt(0);
    return this.#lastIndex + 1;
  }

  /** Sets the index before the first entry. Only for a log without entries. */
  startAt(index: Index): void {
    assert(this.firstIndex > this.#lastIndex, 'an index with entries starts nowhere else');
    this.#lastIndex = index;
  }

  /** The range of each segment, the oldest first. For a segment without entries, `last` is below
   * `first`. */
  segments(): readonly SegmentRange[] {
    const ranges: SegmentRange[] = [];
    let last = this.#lastIndex;
    for (let i = this.#segments.length - 1; i >= 0; i--) {
      const segment = this.#segments[i] as SegmentIndex;
      const first = segment.count === 0 ? last + 1 : segment.firstAt(0);
      ranges.push({ segmentId: segment.segmentId, first, last });
      last = first - 1;
    }
    return ranges.reverse();
  }

  /** Total length of all files, bytes. */
  get fileBytes(): number {
    return this.#segments.reduce((sum, { fileBytes }) => sum + fileBytes, 0);
  }

  /** Total length of the files with entries after `index`, bytes. */
  bytesAfter(index: Index): number {
    const ranges = this.segments();
    return this.#segments
      .filter((_, at) => (ranges[at] as SegmentRange).last > index)
      .reduce((sum, { fileBytes }) => sum + fileBytes, 0);
  }

  /** Removes the segments before `segmentId`, which must be in the index. */
  dropBefore(segmentId: number): void {
    const at = this.#segments.findIndex((segment) => segment.segmentId === segmentId);
    assert(at >= 0, 'the log goes on in a segment that it has');
    this.#segments.splice(0, at);
  }

  /** Adds a new segment. Later batches are added to it. */
  addSegment(segmentId: number, fileBytes: number): void {
    this.#segments.push(new SegmentIndex(segmentId));
    this.resizeNewest(fileBytes);
  }

  /** Notes the length of the newest segment's file, bytes. */
  resizeNewest(fileBytes: number): void {
    (this.#segments.at(-1) as SegmentIndex).fileBytes = fileBytes;
  }

  /** Adds a batch with entries first … last at `offset` of the newest segment. */
  add(first: Index, last: Index, offset: number, length: number): void {
    assert(first === this.#lastIndex + 1, 'a batch does not continue the log');
    const segment = this.#segments[this.#segments.length - 1];
    assert(segment !== undefined, 'a batch before any segment');
    segment.add(first, offset, length);
    this.#lastIndex = last;
  }

  /** Removes the entries from `from` on. */
  truncateFrom(from: Index): void {
    if (from > this.#lastIndex) return;
    this.#lastIndex = from - 1;
    for (let i = this.#segments.length - 1; i >= 0; i--) {
      const segment = this.#segments[i] as SegmentIndex;
      segment.truncateFrom(from);
      if (segment.count > 0) break;
    }
  }

  /** The segment that contains the entry `index` of the log. */
  segmentOf(index: Index): SegmentIndex | null {
    // Newest first, because reads of old entries are rare and segments are few.
    for (let i = this.#segments.length - 1; i >= 0; i--) {
      const segment = this.#segments[i] as SegmentIndex;
      if (segment.count > 0 && segment.firstAt(0) <= index) return segment;
    }
    return null;
  }

  /** The last index of batch `i` of `segment`. */
  lastOf(segment: SegmentIndex, i: number): Index {
    if (i + 1 < segment.count) return segment.firstAt(i + 1) - 1;
    const from = this.#segments.indexOf(segment) + 1;
    for (let s = from; s < this.#segments.length; s++) {
      const next = this.#segments[s] as SegmentIndex;
      if (next.count > 0) return next.firstAt(0) - 1;
    }
    return this.#lastIndex;
  }

  /**
   * First index of the longest run of batches at the end of the log that fits in `bytesMax` bytes.
   * The run has at least one batch. `lastIndex + 1` when the log is empty.
   */
  tailStart(bytesMax: number): Index {
    let bytes = 0;
    let start = this.#lastIndex + 1;
    for (let s = this.#segments.length - 1; s >= 0; s--) {
      const segment = this.#segments[s] as SegmentIndex;
      for (let i = segment.count - 1; i >= 0; i--) {
        bytes += segment.lengthAt(i);
        // The newest batch is always included. A new leader needs the last entry's timestamp,
        // because its own timestamps must not be lower.
        if (bytes > bytesMax && start <= this.#lastIndex) return start;
        start = segment.firstAt(i);
      }
    }
    return start;
  }
}
