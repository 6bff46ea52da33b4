/**
 * Maps the records of one stream to log entries, in as little memory as possible. A *run* is a
 * range of consecutive log entries with the same number of records each. A stream that is written
 * steadily and alone is one run, whatever its length. A stream that alternates with others needs
 * one run of ten bytes per entry: 10 / n bytes per record in batches of n. Runs are in chunks of
 * typed arrays, as 32-bit offsets from the first run of the chunk. So growth copies at most one
 * chunk, and a trim frees the chunks before it.
 *
 * Invariants: first sequences and first indexes strictly ascend, within and across chunks. Runs in
 * a chunk are never overwritten. The first chunk contains the first kept record.
 */

import { assert } from '../../base/assert.js';
import { batchRecordsMax } from '../../base/limits.js';
import type { Index } from '../../raft/types.js';
import type { RecordPlace } from '../commands/commands.js';
import { type OffsetIndexRow, StateRowError } from '../snapshot/state-rows.js';

/** Runs in a full chunk: ten kilobytes, with a binary search of ten steps. */
const chunkRunsMax = 1024;

/** Runs in a new stream's first chunk, and the fewest in any chunk: most streams stay small. */
const chunkRunsMin = 8;

const offsetMax = 0xffff_ffff;

/** Consecutive runs of a stream. The arrays may be longer than `count`. */
interface Chunk {
  readonly baseSeq: number;
  readonly baseIndex: Index;
  seqOffsets: Uint32Array;
  indexOffsets: Uint32Array;
  /** Records in each entry of a run, at most `batchRecordsMax`, which fits into 16 bits. */
  recordsPerEntry: Uint16Array;
  count: number;
}

/** The position of a run: its chunk, and its number in the chunk. */
interface Cursor {
  chunk: number;
  run: number;
}

/** Maps the records of one stream to log entries. Sequences begin at 1. */
export class OffsetIndex {
  readonly #chunks: Chunk[] = [];
  #firstSeq = 1;
  #nextSeq = 1;
  /** Index and record count of the last entry. Count 0: the next entry begins a run. */
  #lastIndex: Index = 0;
  #lastRecords = 0;

  /** The first kept record; `nextSeq` when there is none. */
  get firstSeq(): number {
    return this.#firstSeq;
  }

  /** Sequence of the next record. */
  get nextSeq(): number {
    return this.#nextSeq;
  }

  /** Bytes of the typed arrays. */
  get bytes(): number {
    let sum = 0;
    for (const chunk of this.#chunks) sum += chunk.seqOffsets.length * 10;
    return sum;
  }

  /**
   * Adds an entry with `records` records (1 … batchRecordsMax). Its index must be the highest.
   * @returns the sequence of its first record.
   */
  append(index: Index, records: number): number {
    assert(index > this.#lastIndex, 'a stream grows by rising log indexes');
    assert(
      records >= 1 && records <= batchRecordsMax,
      'an entry holds 1 … batchRecordsMax records',
    );
    const seq = this.#nextSeq;
    if (index !== this.#lastIndex + 1 || records !== this.#lastRecords) {
      this.#open(seq, index, records);
    }
    this.#lastIndex = index;
    this.#lastRecords = records;
    this.#nextSeq = seq + records;
    return seq;
  }

  /** Deletes the records below `seq`. No effect below `firstSeq`.
   * @throws AssertionError above `nextSeq`. */
  trim(seq: number): void {
    if (seq <= this.#firstSeq) return;
    assert(seq <= this.#nextSeq, 'only records that exist are trimmed');
    this.#firstSeq = seq;
    const chunks = this.#chunks;
    let gone = 0;
    if (seq === this.#nextSeq) {
      gone = chunks.length;
      this.#lastRecords = 0;
    } else {
      while (gone + 1 < chunks.length && (chunks[gone + 1] as Chunk).baseSeq <= seq) gone++;
    }
    if (gone > 0) chunks.splice(0, gone);
  }

  /** Returns the places of the kept records among fromSeq … fromSeq + limit − 1. A `fromSeq` below
   * `firstSeq` counts as `firstSeq`. Skipped records cost nothing. Both are whole numbers. */
  locate(fromSeq: number, limit: number): readonly RecordPlace[] {
    const places: RecordPlace[] = [];
    let seq = Math.max(this.#firstSeq, fromSeq);
    const endSeq = Math.min(this.#nextSeq, seq + limit);
    if (seq >= endSeq) return places;
    const cursor = this.#find(seq);
    while (seq < endSeq) {
      const chunk = this.#chunks[cursor.chunk] as Chunk;
      const perEntry = chunk.recordsPerEntry[cursor.run] as number;
      const firstSeq = chunk.baseSeq + (chunk.seqOffsets[cursor.run] as number);
      const skipped = seq - firstSeq;
      let index =
        chunk.baseIndex +
        (chunk.indexOffsets[cursor.run] as number) +
        Math.floor(skipped / perEntry);
      let offset = skipped % perEntry;
      this.#advance(cursor);
      const runEnd = Math.min(endSeq, this.#firstSeqAt(cursor));
      for (; seq < runEnd; seq++) {
        places.push({ seq, index, offset });
        if (++offset === perEntry) {
          offset = 0;
          index++;
        }
      }
    }
    return places;
  }

  /** The first kept record in an entry at or after `index`; `nextSeq` when there is none. */
  seqFrom(index: Index): number {
    if (this.#firstSeq === this.#nextSeq) return this.#nextSeq;
    const cursor = this.#findEntry(index);
    const chunk = this.#chunks[cursor.chunk] as Chunk;
    const start = chunk.baseIndex + (chunk.indexOffsets[cursor.run] as number);
    const perEntry = chunk.recordsPerEntry[cursor.run] as number;
    const seq = this.#firstSeqAt(cursor) + Math.max(0, index - start) * perEntry;
    this.#advance(cursor);
    return Math.max(this.#firstSeq, Math.min(seq, this.#firstSeqAt(cursor)));
  }

  /** Whether an entry among `first` … `last` contains a kept record. */
  holdsWithin(first: Index, last: Index): boolean {
    const [place] = this.locate(this.seqFrom(first), 1);
    return place !== undefined && place.index <= last;
  }

  /** Returns a copy that can be changed independently. Both share typed arrays, because runs in
   * them are never overwritten. */
  copy(): OffsetIndex {
    const copy = new OffsetIndex();
    const last = this.#chunks.at(-1);
    // Only the last chunk is ever written to.
    for (const chunk of this.#chunks) copy.#chunks.push(chunk === last ? { ...last } : chunk);
    copy.#firstSeq = this.#firstSeq;
    copy.#nextSeq = this.#nextSeq;
    copy.#lastIndex = this.#lastIndex;
    copy.#lastRecords = this.#lastRecords;
    return copy;
  }

  /** Yields the kept runs, one row per chunk. Do not continue to iterate after a change. */
  *rows(): Generator<OffsetIndexRow> {
    if (this.#firstSeq === this.#nextSeq) return;
    const start = this.#find(this.#firstSeq);
    for (let at = start.chunk; at < this.#chunks.length; at++) {
      const { baseSeq, baseIndex, count, ...runs } = this.#chunks[at] as Chunk;
      const from = at === start.chunk ? start.run : 0;
      yield {
        kind: 'runs',
        baseSeq,
        baseIndex,
        seqOffsets: runs.seqOffsets.subarray(from, count),
        indexOffsets: runs.indexOffsets.subarray(from, count),
        recordsPerEntry: runs.recordsPerEntry.subarray(from, count),
      };
    }
  }

  /** Restores a row, before anything else is added. It keeps the row's arrays.
   * @throws StateRowError when the runs do not follow the earlier ones. */
  restoreOffsetIndex({
    baseSeq,
    baseIndex,
    seqOffsets,
    indexOffsets,
    recordsPerEntry,
  }: OffsetIndexRow): void {
    const count = seqOffsets.length;
    const chunk = { baseSeq, baseIndex, seqOffsets, indexOffsets, recordsPerEntry, count };
    for (let run = 0; run < count; run++) {
      const seq = baseSeq + (seqOffsets[run] as number);
      const index = baseIndex + (indexOffsets[run] as number);
      this.#endRun(seq, index);
      this.#nextSeq = seq;
      this.#lastIndex = index;
      this.#lastRecords = recordsPerEntry[run] as number;
      if (this.#lastRecords === 0) throw new StateRowError('a run without records');
    }
    this.#chunks.push(chunk);
  }

  /** Called after the last row. @throws StateRowError when the runs do not match these bounds. */
  restored(firstSeq: number, nextSeq: number, lastIndex: Index): void {
    const first = this.#chunks[0];
    const start = first === undefined ? nextSeq : first.baseSeq + (first.seqOffsets[0] as number);
    if (firstSeq < start || firstSeq > nextSeq || firstSeq < nextSeq !== (first !== undefined)) {
      throw new StateRowError('runs that do not hold the records kept');
    }
    if (first !== undefined) this.#lastIndex = this.#endRun(nextSeq, lastIndex + 1);
    this.#firstSeq = firstSeq;
    this.#nextSeq = nextSeq;
  }

  /** Checks where the last run ends. @returns the index of its last entry. */
  #endRun(seq: number, index: Index): Index {
    if (this.#lastRecords === 0) return 0;
    const entries = (seq - this.#nextSeq) / this.#lastRecords;
    const last = this.#lastIndex + entries - 1;
    if (!Number.isInteger(entries) || entries < 1 || last >= index) {
      throw new StateRowError('runs that do not follow each other');
    }
    return last;
  }

  #open(seq: number, index: Index, records: number): void {
    let chunk = this.#chunks.at(-1);
    if (
      chunk === undefined ||
      seq - chunk.baseSeq > offsetMax ||
      index - chunk.baseIndex > offsetMax
    ) {
      chunk = this.#begin(seq, index, chunk?.seqOffsets.length ?? chunkRunsMin);
    } else if (chunk.count === chunk.seqOffsets.length) {
      chunk = this.#widen(chunk, seq, index);
    }
    const run = chunk.count++;
    chunk.seqOffsets[run] = seq - chunk.baseSeq;
    chunk.indexOffsets[run] = index - chunk.baseIndex;
    chunk.recordsPerEntry[run] = records;
  }

  /** Makes space after a full chunk. If its first half is trimmed, a smaller chunk follows instead
   * of a larger one, so that a stream with few kept records has small chunks. */
  #widen(chunk: Chunk, seq: number, index: Index): Chunk {
    const { count } = chunk;
    const middleSeq = chunk.baseSeq + (chunk.seqOffsets[count >>> 1] as number);
    if (middleSeq <= this.#firstSeq) {
      return this.#begin(seq, index, Math.max(chunkRunsMin, count >>> 1));
    }
    if (count === chunkRunsMax) return this.#begin(seq, index, chunkRunsMax);
    enlarge(chunk);
    return chunk;
  }

  #begin(baseSeq: number, baseIndex: Index, runs: number): Chunk {
    const chunk = {
      baseSeq,
      baseIndex,
      seqOffsets: new Uint32Array(runs),
      indexOffsets: new Uint32Array(runs),
      recordsPerEntry: new Uint16Array(runs),
      count: 0,
    };
    this.#chunks.push(chunk);
    return chunk;
  }

  /** Finds the run that contains `seq`, which must exist. */
  #find(seq: number): Cursor {
    const chunk = lastAtMost(this.#chunks.length, (i) => (this.#chunks[i] as Chunk).baseSeq, seq);
    const { baseSeq, seqOffsets, count } = this.#chunks[chunk] as Chunk;
    return { chunk, run: lastAtMost(count, (i) => seqOffsets[i] as number, seq - baseSeq) };
  }

  /** Finds the last run that begins at or before an entry, else the first. There must be one. */
  #findEntry(index: Index): Cursor {
    const chunk = lastAtMost(
      this.#chunks.length,
      (i) => (this.#chunks[i] as Chunk).baseIndex,
      index,
    );
    const { baseIndex, indexOffsets, count } = this.#chunks[chunk] as Chunk;
    return { chunk, run: lastAtMost(count, (i) => indexOffsets[i] as number, index - baseIndex) };
  }

  #advance(cursor: Cursor): void {
    cursor.run++;
    if (cursor.run < (this.#chunks[cursor.chunk] as Chunk).count) return;
    cursor.chunk++;
    cursor.run = 0;
  }

  /** First sequence of the run at the cursor; after the last run, that of the next record. */
  #firstSeqAt(cursor: Cursor): number {
    const chunk = this.#chunks[cursor.chunk];
    if (chunk === undefined) return this.#nextSeq;
    return chunk.baseSeq + (chunk.seqOffsets[cursor.run] as number);
  }
}

/** Finds the last of `count` ascending values that is at most `wanted`; 0 when none is. */
export function lastAtMost(count: number, valueAt: (i: number) => number, wanted: number): number {
  let low = 0;
  let high = count - 1;
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    if (valueAt(middle) <= wanted) low = middle;
    else high = middle - 1;
  }
  return low;
}

function enlarge(chunk: Chunk): void {
  const runs = Math.min(chunkRunsMax, chunk.seqOffsets.length * 2);
  const seqOffsets = new Uint32Array(runs);
  const indexOffsets = new Uint32Array(runs);
  const recordsPerEntry = new Uint16Array(runs);
  seqOffsets.set(chunk.seqOffsets);
  indexOffsets.set(chunk.indexOffsets);
  recordsPerEntry.set(chunk.recordsPerEntry);
  chunk.seqOffsets = seqOffsets;
  chunk.indexOffsets = indexOffsets;
  chunk.recordsPerEntry = recordsPerEntry;
}
