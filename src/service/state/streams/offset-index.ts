/**
 * Maps the records of one stream to log entries. A *run* is a range of consecutive log entries with
 * the same number of records each. A stream that is written steadily and alone is one run, whatever
 * its length. A stream that alternates with others needs one run of about five bytes in the store
 * for each entry. A shared entry may hold records that the stream has not taken; a run that begins
 * within an entry ends in that entry.
 *
 * Invariants: first sequences strictly ascend, and first indexes never fall. The first run contains
 * the first kept record. Without kept records there is no run.
 */

import { assert } from '../../../core/base/assert.ts';
import { StateRowError } from '../../../core/machine/row-chunks.ts';
import type { Index } from '../../../core/raft/types.ts';
import { batchRecordsMax } from '../../model/limits.ts';
import type { KeptRecords, RecordPosition } from '../commands/commands.ts';
import type { RowOf } from '../snapshots/state-rows.ts';
import { ChunkedList, type StreamRowsAt } from './chunked-list.ts';
import { section } from './stream-table.ts';

/** The columns of a run (consecutive log entries with equally many records): its first sequence
 * number, its first log index, and its extent. */
const [seqColumn, indexColumn, extentColumn] = [0, 1, 2];

/** The extent of a run is the number of its records in each entry, plus this unit times the offset
 * of its first record in the entry. The unit is above `batchRecordsMax`, so the runs of released
 * data have the offset 0. */
const offsetUnit = 2 ** 14;

/** Maps the records of one stream to log entries. Sequences begin at 1. */
export class OffsetIndex {
  readonly #runs: ChunkedList;
  #firstSeq = 1;
  #nextSeq = 1;
  /** Index of the log entry with the stream's last record. */
  #lastIndex: Index = 0;

  constructor(at: StreamRowsAt) {
    this.#runs = new ChunkedList(at, section.runs, 3);
  }

  /** The sequence number of the first retained record; `nextSeq` when there is none. */
  get firstSeq(): number {
    return this.#firstSeq;
  }

  /** The sequence number that the next record will get. */
  get nextSeq(): number {
    return this.#nextSeq;
  }

  /** Estimated bytes on the heap. */
  get heapBytes(): number {
    return this.#runs.heapBytes;
  }

  /** Estimated bytes in the store. */
  get rowBytes(): number {
    return this.#runs.rowBytes;
  }

  /**
   * Adds `records` consecutive records of a log entry. They must come after all earlier records in
   * the log.
   * @param offset the position of the first record among the entry's records for this stream
   * @returns the sequence number of the first record.
   */
  append(index: Index, records: number, offset = 0): number {
    const isSameEntry = index === this.#lastIndex && offset > 0;
    assert(index > this.#lastIndex || isSameEntry, 'a stream grows by rising log indexes');
    assert(
      records >= 1 && offset + records <= batchRecordsMax,
      'an entry holds 1 … batchRecordsMax records',
    );
    const runs = this.#runs;
    const seq = this.#nextSeq;
    const last = runs.isEmpty ? 0 : runs.last(extentColumn);
    const isNextEntry = index === this.#lastIndex + 1 && offset === 0;
    if (last > 0 && runs.last(indexColumn) === index && offsetOf(last) + countOf(last) === offset) {
      runs.setLast(extentColumn, last + records);
    } else if (!isNextEntry || last !== records) {
      runs.push(seq, index, offset * offsetUnit + records);
    }
    this.#lastIndex = index;
    this.#nextSeq = seq + records;
    return seq;
  }

  /** Deletes the records below `seq`. No effect below `firstSeq`.
   * @throws AssertionError above `nextSeq`. */
  trim(seq: number): void {
    if (seq <= this.#firstSeq) return;
    assert(seq <= this.#nextSeq, 'only records that exist are trimmed');
    this.#firstSeq = seq;
    this.#runs.trim(seq === this.#nextSeq ? this.#runs.end : this.#lastUpTo(seqColumn, seq));
  }

  /** Returns the log positions of the retained records among fromSeq … fromSeq + limit − 1. A
   * `fromSeq` below `firstSeq` counts as `firstSeq`. Both arguments must be whole numbers. */
  locate(fromSeq: number, limit: number): readonly RecordPosition[] {
    const runs = this.#runs;
    const positions: RecordPosition[] = [];
    let seq = Math.max(this.#firstSeq, fromSeq);
    const endSeq = Math.min(this.#nextSeq, seq + limit);
    if (seq >= endSeq) return positions;
    for (let run = this.#lastUpTo(seqColumn, seq); seq < endSeq; run++) {
      const extent = runs.get(run, extentColumn);
      const [perEntry, firstOffset] = [countOf(extent), offsetOf(extent)];
      const skipped = seq - runs.get(run, seqColumn);
      let index = runs.get(run, indexColumn) + Math.floor(skipped / perEntry);
      let offset = skipped % perEntry;
      const runEnd = Math.min(endSeq, this.#endSeqOf(run));
      for (; seq < runEnd; seq++) {
        positions.push({ seq, index, offset: firstOffset + offset });
        if (++offset === perEntry) {
          offset = 0;
          index++;
        }
      }
    }
    return positions;
  }

  /** The first retained record in a log entry at or after `index`; `nextSeq` when there is none. */
  seqFrom(index: Index): number {
    const runs = this.#runs;
    if (runs.isEmpty) return this.#nextSeq;
    // The count starts in the last run that begins before the entry `index`. Several runs may begin
    // in that entry, and a search for `index` would find the last of them and skip the others.
    const run = this.#lastUpTo(indexColumn, index - 1);
    const entries = Math.max(0, index - runs.get(run, indexColumn));
    const seq = runs.get(run, seqColumn) + entries * countOf(runs.get(run, extentColumn));
    return Math.max(this.#firstSeq, Math.min(seq, this.#endSeqOf(run)));
  }

  /** The offsets of the retained records in one log entry. */
  spansIn(index: Index): KeptRecords['spans'] {
    const spans: [number, number][] = [];
    for (let seq = this.seqFrom(index), end = this.seqFrom(index + 1); seq < end;) {
      const { offset } = this.locate(seq, 1)[0] as RecordPosition;
      const count = Math.min(end, this.#endSeqOf(this.#lastUpTo(seqColumn, seq))) - seq;
      spans.push([offset, offset + count]);
      seq += count;
    }
    return spans;
  }

  /** Whether a log entry among `first` … `last` contains a retained record of this stream. */
  holdsWithin(first: Index, last: Index): boolean {
    const [position] = this.locate(this.seqFrom(first), 1);
    return position !== undefined && position.index <= last;
  }

  /** Returns the index's state on the heap, for a snapshot. Later changes do not affect the
   * result. */
  freeze(): RowOf<'stream'>['offsets'] {
    const ends = { firstSeq: this.#firstSeq, nextSeq: this.#nextSeq, lastIndex: this.#lastIndex };
    return { ...ends, runs: this.#runs.freeze() };
  }

  /** Restores a state from `freeze`. @throws StateRowError when the state contradicts itself. */
  restore({ firstSeq, nextSeq, lastIndex, runs: state }: RowOf<'stream'>['offsets']): void {
    const runs = this.#runs;
    runs.restore(state);
    const entries = lastIndex - runs.last(indexColumn) + 1;
    const isSound = runs.isEmpty
      ? firstSeq === nextSeq
      : firstSeq < nextSeq &&
        runs.last(seqColumn) + entries * countOf(runs.last(extentColumn)) === nextSeq;
    if (!isSound) throw new StateRowError('runs that do not hold the records kept');
    this.#firstSeq = firstSeq;
    this.#nextSeq = nextSeq;
    this.#lastIndex = lastIndex;
  }

  /** The position of the last run (range of log entries) whose number in `column` is at most
   * `value`, or else of the first run. The list of runs must not be empty. */
  #lastUpTo(column: number, value: number): number {
    const runs = this.#runs;
    return Math.max(runs.front, runs.search((run) => runs.get(run, column) > value) - 1);
  }

  /** The sequence number of the first record after a run (range of log entries). */
  #endSeqOf(run: number): number {
    return run + 1 === this.#runs.end ? this.#nextSeq : this.#runs.get(run + 1, seqColumn);
  }
}

function countOf(extent: number): number {
  return extent % offsetUnit;
}

function offsetOf(extent: number): number {
  return Math.floor(extent / offsetUnit);
}
