/**
 * The index of a stream by time and size. A *mark* is the first record of some entry, with its time
 * and the number of bytes before that record. The *interval* from one mark to the next is short in
 * time, bytes and records. Marks are used to find a time and to trim by bytes, and need a few bytes
 * per interval instead of per record. The index only distinguishes whole intervals.
 *
 * Times are for people: they fall when a clock is corrected. So times are never used to trim.
 *
 * Invariants: from mark to mark, sequences strictly ascend and bytes never fall. Times never fall
 * within an interval or an *era*: the marks between two corrections of a clock. All entries of an
 * interval are less than `intervalMillis` younger than its mark. The first mark is the last mark at
 * or before the first kept record.
 */

import { StateRowError } from '../../../core/machine/row-chunks.ts';
import type { RowOf } from '../snapshots/state-rows.ts';
import { ChunkedList, type StreamRowsAt } from './chunked-list.ts';
import { section } from './stream-table.ts';

/** The longest time that one interval of the time index covers. An entry that is this much later
 * than the interval's first entry begins the next interval. */
export const intervalMillis = 1000;

/** Once an interval of the time index has this many bytes of records, the next entry begins a new
 * one. */
export const intervalBytes = 64 * 1024;

/** Once an interval of the time index has this many records, the next entry begins a new interval,
 * so that small records are found as fast as large ones. A clock that goes back also begins one. */
export const intervalRecords = 1000;

/** The columns of a mark (the start of an interval): its first sequence number, its time, its era
 * (how often the clock went back before), and the bytes of all earlier records and of their
 * overhead. */
const [seqColumn, millisColumn, eraColumn, bytesColumn, chargedColumn] = [0, 1, 2, 3, 4];

/** A range of a stream's records: the first sequence number, and the first one after the range. */
export interface Interval {
  readonly fromSeq: number;
  readonly toSeq: number;
}

/** A sparse index of one stream, which finds records by time and by cumulative size. */
export class TimeIndex {
  readonly #marks: ChunkedList;
  /**
   * `totalBytes` counts the bytes of all records ever appended, and `frontBytes` those before the
   * first retained interval. `totalCharged` and `frontCharged` do the same for the overhead given
   * to `charge`. `lastMillis` is the time of the last entry.
   */
  #counters = { totalBytes: 0, frontBytes: 0, totalCharged: 0, frontCharged: 0, lastMillis: 0 };

  constructor(at: StreamRowsAt) {
    this.#marks = new ChunkedList(at, section.marks, 5);
  }

  /** Bytes of the retained records. Trimmed records still count until their whole interval is
   * trimmed. */
  get bytes(): number {
    return this.#counters.totalBytes - this.#counters.frontBytes;
  }

  /** Estimated bytes on the heap. */
  get heapBytes(): number {
    return this.#marks.heapBytes;
  }

  /** Estimated bytes of this index's rows, plus the overhead that `charge` has added for retained
   * records. */
  get rowBytes(): number {
    return this.#marks.rowBytes + this.#counters.totalCharged - this.#counters.frontCharged;
  }

  /** Adds a log entry. `seq` is its first record, and `bytes` the size of all its records. */
  append(seq: number, timeMillis: number, bytes: number): void {
    const marks = this.#marks;
    const hasFallen = timeMillis < this.#counters.lastMillis;
    if (
      marks.isEmpty ||
      hasFallen ||
      timeMillis >= marks.last(millisColumn) + intervalMillis ||
      this.#counters.totalBytes >= marks.last(bytesColumn) + intervalBytes ||
      seq >= marks.last(seqColumn) + intervalRecords
    ) {
      const era = marks.isEmpty ? 0 : marks.last(eraColumn) + Number(hasFallen);
      marks.push(seq, timeMillis, era, this.#counters.totalBytes, this.#counters.totalCharged);
    }
    this.#counters.totalBytes += bytes;
    this.#counters.lastMillis = timeMillis;
  }

  /** Adds overhead bytes (such as rows for keys and delays) to the newest entry's interval. They
   * count until that interval is trimmed, so a trim knows what it frees without reading any row. */
  charge(bytes: number): void {
    this.#counters.totalCharged += bytes;
  }

  /** Deletes the intervals that end at or before `seq`, the new first kept record, which must
   * exist. */
  trim(seq: number): void {
    const marks = this.#marks;
    marks.trim(marks.search((mark) => marks.get(mark, seqColumn) > seq) - 1);
    this.#counters.frontBytes = marks.get(marks.front, bytesColumn);
    this.#counters.frontCharged = marks.get(marks.front, chargedColumn);
  }

  /** Empties the index. Call this when the stream retains no record any more. */
  trimAll(): void {
    this.#marks.trim(this.#marks.end);
    this.#counters.frontBytes = this.#counters.totalBytes;
    this.#counters.frontCharged = this.#counters.totalCharged;
  }

  /** Returns the first sequence number of the newest intervals that together have at most
   * `bytesMax` bytes. The last interval is always included, whatever its size. 0: the index is
   * empty. */
  firstWithin(bytesMax: number): number {
    const marks = this.#marks;
    if (marks.isEmpty) return 0;
    const first = marks.search(
      (at) => this.#counters.totalBytes - marks.get(at, bytesColumn) <= bytesMax,
    );
    return marks.get(Math.min(first, marks.end - 1), seqColumn);
  }

  /**
   * Returns the first interval at or after `fromSeq` that may contain a record of `timeMillis` or
   * later. Times never fall within an interval. Null: there is none. `toSeq` is infinite for the
   * last interval.
   */
  intervalAt(timeMillis: number, fromSeq: number): Interval | null {
    const marks = this.#marks;
    const mayContain = (at: number) => marks.get(at, millisColumn) + intervalMillis > timeMillis;
    let mark = marks.search((at) => marks.get(at, seqColumn) >= fromSeq);
    while (mark < marks.end && !mayContain(mark)) {
      const era = marks.get(mark, eraColumn);
      mark = marks.search((at) => marks.get(at, eraColumn) > era || mayContain(at), mark);
    }
    if (mark === marks.end) return null;
    const isLast = mark + 1 === marks.end;
    const toSeq = isLast ? Number.POSITIVE_INFINITY : marks.get(mark + 1, seqColumn);
    return { fromSeq: marks.get(mark, seqColumn), toSeq };
  }

  /** Estimates the bytes of all records before `seq`, a kept record or `nextSeq`. Within an
   * interval, all records count as equally long. */
  bytesBefore(seq: number, nextSeq: number): number {
    if (seq === nextSeq) return this.#counters.totalBytes;
    const marks = this.#marks;
    const next = marks.search((mark) => marks.get(mark, seqColumn) > seq);
    const [fromSeq, fromBytes] = [marks.get(next - 1, seqColumn), marks.get(next - 1, bytesColumn)];
    const toSeq = next === marks.end ? nextSeq : marks.get(next, seqColumn);
    const toBytes = next === marks.end ? this.#counters.totalBytes : marks.get(next, bytesColumn);
    return fromBytes + Math.floor(((toBytes - fromBytes) * (seq - fromSeq)) / (toSeq - fromSeq));
  }

  /** Returns the index's state on the heap, for a snapshot. Later changes do not affect the
   * result. */
  freeze(): RowOf<'stream'>['times'] {
    return { ...this.#counters, marks: this.#marks.freeze() };
  }

  /** Restores a state from `freeze`.
   * @param keptBelow the stream's `nextSeq`; null: the stream retains no record
   * @throws StateRowError when the state does not match the stream. */
  restore({ marks: list, ...counters }: RowOf<'stream'>['times'], keptBelow: number | null): void {
    const marks = this.#marks;
    marks.restore(list);
    const isSound =
      keptBelow === null
        ? marks.isEmpty
        : marks.last(seqColumn) < keptBelow && marks.last(bytesColumn) <= counters.totalBytes;
    if (!isSound) throw new StateRowError('marks that are not those of the records kept');
    this.#counters = counters;
  }
}
