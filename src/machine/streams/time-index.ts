/**
 * The index of a stream by time and size. A *mark* is the first record of some entry, with its time
 * and the number of bytes before it. The *interval* from one mark to the next is short in time,
 * bytes and records. Marks are used to find a time and to trim by bytes, and need a few bytes per
 * interval instead of per record. The index only distinguishes whole intervals.
 *
 * Times are for people: they fall when a clock is corrected. So they are never used to trim.
 *
 * Invariants: from mark to mark, sequences strictly ascend and bytes never fall. Times never fall
 * within an interval or a chunk. All entries of an interval are less than `intervalMillis` younger
 * than its mark. The mark at or before each kept record is kept. Marks in a chunk are never
 * overwritten.
 */

import { StateRowError, type StreamRow, type TimeIndexRow } from '../snapshot/state-rows.js';
import { lastAtMost } from './offset-index.js';

/** Longest interval, milliseconds: an entry this much younger than the mark begins the next one. */
export const intervalMillis = 1000;

/** Bytes of records after which the next entry begins a new interval. */
export const intervalBytes = 64 * 1024;

/** Records after which the next entry begins a new interval, so that small ones are found as fast
 * as others. An entry that is older than the one before also begins one. */
export const intervalRecords = 1000;

/** Marks in a full chunk, which takes three kilobytes. */
const chunkMarksMax = 256;

/** Fewest marks in a chunk: most streams stay small. */
const chunkMarksMin = 4;

const offsetMax = 0xffff_ffff;

/** Consecutive marks, as offsets from the first one. */
interface Chunk {
  readonly baseSeq: number;
  readonly baseMillis: number;
  readonly baseBytes: number;
  /** Sequence, time and bytes of each mark in turn. The array may be longer than `count` marks. */
  rows: Uint32Array;
  count: number;
}

/** The position of a mark: its chunk, and its number in the chunk. */
interface Cursor {
  chunk: number;
  row: number;
}

/** An interval: its first record, and the first one after it. */
export interface Interval {
  readonly fromSeq: number;
  readonly toSeq: number;
}

/** The marks of one stream. */
export class TimeIndex {
  readonly #chunks: Chunk[] = [];
  /** Number, in the first chunk, of the mark at or before the first kept record. */
  #front = 0;
  /** Bytes of records before that mark. */
  #frontBytes = 0;
  /** Bytes of all records ever appended. */
  #totalBytes = 0;
  /** The next entry begins an interval if it reaches one of these. */
  #dueSeq = 0;
  #dueMillis = 0;
  #dueBytes = 0;
  /** Time of the last entry. */
  #lastMillis = 0;

  /** Bytes of the kept records, including trimmed ones of the first interval. */
  get bytes(): number {
    return this.#totalBytes - this.#frontBytes;
  }

  /** Bytes of the typed arrays. */
  get heldBytes(): number {
    let sum = 0;
    for (const chunk of this.#chunks) sum += chunk.rows.byteLength;
    return sum;
  }

  /** Adds an entry. `seq` is its first record, `bytes` the size of all its records. */
  append(seq: number, timeMillis: number, bytes: number): void {
    if (
      timeMillis >= this.#dueMillis ||
      timeMillis < this.#lastMillis ||
      this.#totalBytes >= this.#dueBytes ||
      seq >= this.#dueSeq
    ) {
      this.#mark(seq, timeMillis);
    }
    this.#totalBytes += bytes;
    this.#lastMillis = timeMillis;
  }

  /** Deletes the intervals that end at or before `seq`, the new first kept record, which must
   * exist. */
  trim(seq: number): void {
    const chunks = this.#chunks;
    let gone = 0;
    while (gone + 1 < chunks.length && (chunks[gone + 1] as Chunk).baseSeq <= seq) gone++;
    if (gone > 0) {
      chunks.splice(0, gone);
      this.#front = 0;
    }
    const chunk = chunks[0] as Chunk;
    while (this.#front + 1 < chunk.count && seqAt(chunk, this.#front + 1) <= seq) this.#front++;
    this.#frontBytes = bytesAt(chunk, this.#front);
  }

  /** Deletes all marks, when no record is kept. */
  trimAll(): void {
    this.#chunks.length = 0;
    this.#front = 0;
    this.#frontBytes = this.#totalBytes;
    this.#dueSeq = 0;
    this.#dueMillis = 0;
    this.#dueBytes = 0;
  }

  /** Returns where the newest intervals begin that have at most `bytesMax` bytes in total. The last
   * one is always included, whatever its size. 0: there is no mark. */
  firstWithin(bytesMax: number): number {
    const cursor = { chunk: 0, row: this.#front };
    let seq = 0;
    for (let at = this.#chunkAt(cursor); at !== null; at = this.#chunkAt(cursor)) {
      seq = seqAt(at, cursor.row);
      if (this.#totalBytes - bytesAt(at, cursor.row) <= bytesMax) break;
      this.#advance(cursor);
    }
    return seq;
  }

  /**
   * Returns the first interval at or after `fromSeq` that may contain a record of `timeMillis` or
   * later. Times never fall within it. Null: there is none. `toSeq` is infinite for the last one.
   */
  intervalAt(timeMillis: number, fromSeq: number): Interval | null {
    for (const [at, chunk] of this.#chunks.entries()) {
      // The last mark of a chunk has its latest time.
      if (millisAt(chunk, chunk.count - 1) + intervalMillis <= timeMillis) continue;
      for (let row = at === 0 ? this.#front : 0; row < chunk.count; row++) {
        const seq = seqAt(chunk, row);
        if (seq < fromSeq || millisAt(chunk, row) + intervalMillis <= timeMillis) continue;
        const next = { chunk: at, row };
        this.#advance(next);
        const behind = this.#chunkAt(next);
        const toSeq = behind === null ? Number.POSITIVE_INFINITY : seqAt(behind, next.row);
        return { fromSeq: seq, toSeq };
      }
    }
    return null;
  }

  /** Estimates the bytes of all records before `seq`, a kept record or `nextSeq`. Within an
   * interval, all records count as equally long. */
  bytesBefore(seq: number, nextSeq: number): number {
    if (seq === nextSeq) return this.#totalBytes;
    const chunks = this.#chunks;
    const at = lastAtMost(chunks.length, (i) => (chunks[i] as Chunk).baseSeq, seq);
    const chunk = chunks[at] as Chunk;
    const row = lastAtMost(chunk.count, (i) => seqAt(chunk, i), seq);
    const next = { chunk: at, row };
    this.#advance(next);
    const behind = this.#chunkAt(next);
    const [fromSeq, fromBytes] = [seqAt(chunk, row), bytesAt(chunk, row)];
    const toSeq = behind === null ? nextSeq : seqAt(behind, next.row);
    const toBytes = behind === null ? this.#totalBytes : bytesAt(behind, next.row);
    return fromBytes + Math.floor(((toBytes - fromBytes) * (seq - fromSeq)) / (toSeq - fromSeq));
  }

  /** Bytes of all records ever appended. */
  get totalBytes(): number {
    return this.#totalBytes;
  }

  /** Time of the last entry; 0: there is none. */
  get lastMillis(): number {
    return this.#lastMillis;
  }

  /** Returns a copy that can be changed independently, like `OffsetIndex.copy`. */
  copy(): TimeIndex {
    const copy = new TimeIndex();
    const last = this.#chunks.at(-1);
    // Only the last chunk is ever written to.
    for (const chunk of this.#chunks) copy.#chunks.push(chunk === last ? { ...last } : chunk);
    copy.#front = this.#front;
    copy.#frontBytes = this.#frontBytes;
    copy.#totalBytes = this.#totalBytes;
    copy.#dueSeq = this.#dueSeq;
    copy.#dueMillis = this.#dueMillis;
    copy.#dueBytes = this.#dueBytes;
    copy.#lastMillis = this.#lastMillis;
    return copy;
  }

  /** Yields the kept marks, one row per chunk. Do not continue to iterate after a change. */
  *rowsKept(): Generator<TimeIndexRow> {
    let front = this.#front;
    for (const { baseSeq, baseMillis, baseBytes, rows, count } of this.#chunks) {
      const offsets = rows.subarray(front * 3, count * 3);
      yield { kind: 'marks', baseSeq, baseMillis, baseBytes, offsets };
      front = 0;
    }
  }

  /** Restores a row, before anything else is added. It keeps the row's array.
   * @throws StateRowError when the marks do not follow the earlier ones. */
  restoreTimeIndex({ baseSeq, baseMillis, baseBytes, offsets }: TimeIndexRow): void {
    const chunk = { baseSeq, baseMillis, baseBytes, rows: offsets, count: offsets.length / 3 };
    for (let row = 0; row < chunk.count; row++) {
      const seq = seqAt(chunk, row);
      const millis = millisAt(chunk, row);
      const bytes = bytesAt(chunk, row);
      // The last mark so far is the due point minus the length of an interval.
      const isFirst = this.#chunks.length === 0 && row === 0;
      const follows =
        seq > this.#dueSeq - intervalRecords &&
        (row === 0 || millis >= this.#dueMillis - intervalMillis) &&
        bytes >= this.#dueBytes - intervalBytes;
      if (!isFirst && !follows) throw new StateRowError('marks that do not follow each other');
      if (isFirst) this.#frontBytes = bytes;
      this.#due(seq, millis, bytes);
    }
    this.#chunks.push(chunk);
  }

  /** Called after the last row. @throws StateRowError when the marks do not match the stream. */
  restored({ firstSeq, nextSeq, totalBytes, lastMillis }: StreamRow): void {
    const first = this.#chunks[0];
    const isSound =
      first === undefined
        ? firstSeq === nextSeq
        : seqAt(first, 0) <= firstSeq &&
          this.#dueSeq - intervalRecords < nextSeq &&
          this.#dueBytes - intervalBytes <= totalBytes;
    if (!isSound) throw new StateRowError('marks that are not those of the records kept');
    this.#totalBytes = totalBytes;
    this.#lastMillis = lastMillis;
    if (first === undefined) this.#frontBytes = totalBytes;
  }

  #mark(seq: number, timeMillis: number): void {
    const bytes = this.#totalBytes;
    this.#due(seq, timeMillis, bytes);
    let chunk = this.#chunks.at(-1);
    if (
      chunk === undefined ||
      timeMillis < this.#lastMillis ||
      seq - chunk.baseSeq > offsetMax ||
      timeMillis - chunk.baseMillis > offsetMax ||
      bytes - chunk.baseBytes > offsetMax
    ) {
      chunk = this.#begin(seq, timeMillis, chunkMarksMin);
    } else if (chunk.count * 3 === chunk.rows.length) {
      chunk = this.#widen(chunk, seq, timeMillis);
    }
    const at = chunk.count++ * 3;
    chunk.rows[at] = seq - chunk.baseSeq;
    chunk.rows[at + 1] = timeMillis - chunk.baseMillis;
    chunk.rows[at + 2] = bytes - chunk.baseBytes;
  }

  /** Sets where the interval that begins here must end. */
  #due(seq: number, timeMillis: number, bytes: number): void {
    this.#dueSeq = seq + intervalRecords;
    this.#dueMillis = timeMillis + intervalMillis;
    this.#dueBytes = bytes + intervalBytes;
  }

  /** Makes space after a full chunk, like `OffsetIndex`, so that a few marks take only a few
   * bytes. */
  #widen(chunk: Chunk, seq: number, timeMillis: number): Chunk {
    const { count } = chunk;
    if (chunk === this.#chunks[0] && this.#front >= count >>> 1) {
      return this.#begin(seq, timeMillis, Math.max(chunkMarksMin, count >>> 1));
    }
    if (count === chunkMarksMax) return this.#begin(seq, timeMillis, chunkMarksMax);
    const rows = new Uint32Array(Math.min(chunkMarksMax * 3, chunk.rows.length * 2));
    rows.set(chunk.rows);
    chunk.rows = rows;
    return chunk;
  }

  #begin(baseSeq: number, baseMillis: number, marks: number): Chunk {
    const rows = new Uint32Array(marks * 3);
    const chunk = { baseSeq, baseMillis, baseBytes: this.#totalBytes, rows, count: 0 };
    this.#chunks.push(chunk);
    return chunk;
  }

  /** The chunk at the cursor; null: the cursor is after the last mark. */
  #chunkAt(cursor: Cursor): Chunk | null {
    return this.#chunks[cursor.chunk] ?? null;
  }

  #advance(cursor: Cursor): void {
    cursor.row++;
    if (cursor.row < (this.#chunks[cursor.chunk] as Chunk).count) return;
    cursor.chunk++;
    cursor.row = 0;
  }
}

function seqAt(chunk: Chunk, row: number): number {
  return chunk.baseSeq + (chunk.rows[row * 3] as number);
}

function millisAt(chunk: Chunk, row: number): number {
  return chunk.baseMillis + (chunk.rows[row * 3 + 1] as number);
}

function bytesAt(chunk: Chunk, row: number): number {
  return chunk.baseBytes + (chunk.rows[row * 3 + 2] as number);
}
