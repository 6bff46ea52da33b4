/**
 * Maps the records of one stream to log entries. A *run* is a range of consecutive log entries with
 * the same number of records each. A stream that is written steadily and alone is one run, whatever
 * its length. A stream that alternates with others needs one run of about five bytes in the store
 * for each entry.
 *
 * Invariants: first sequences and first indexes strictly ascend. The first run contains the first
 * kept record. Without kept records there is no run.
 */

import { assert } from '../../base/assert.js';
import { batchRecordsMax } from '../../base/limits.js';
import type { Index } from '../../raft/types.js';
import type { RecordPosition } from '../commands/commands.js';
import { type RowOf, StateRowError } from '../snapshots/state-rows.js';
import { ChunkedList, type StreamRowsAt } from './chunked-list.js';
import { section } from './stream-table.js';

/** The columns of a run (consecutive log entries with equally many records): its first sequence
 * number, its first log index, and the number of records in each entry. */
const [seqColumn, indexColumn, recordsColumn] = [0, 1, 2];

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
   * Adds a log entry with `records` records (1 … batchRecordsMax). `index` must be above all
   * earlier indexes.
   * @returns the sequence number of the entry's first record.
   */
  append(index: Index, records: number): number {
    assert(index > this.#lastIndex, 'a stream grows by rising log indexes');
    assert(
      records >= 1 && records <= batchRecordsMax,
      'an entry holds 1 … batchRecordsMax records',
    );
    const runs = this.#runs;
    const seq = this.#nextSeq;
    if (runs.isEmpty || index !== this.#lastIndex + 1 || records !== runs.last(recordsColumn)) {
      runs.push(seq, index, records);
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
      const perEntry = runs.get(run, recordsColumn);
      const skipped = seq - runs.get(run, seqColumn);
      let index = runs.get(run, indexColumn) + Math.floor(skipped / perEntry);
      let offset = skipped % perEntry;
      const runEnd = Math.min(endSeq, this.#endSeqOf(run));
      for (; seq < runEnd; seq++) {
        positions.push({ seq, index, offset });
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
    const run = this.#lastUpTo(indexColumn, index);
    const entries = Math.max(0, index - runs.get(run, indexColumn));
    const seq = runs.get(run, seqColumn) + entries * runs.get(run, recordsColumn);
    return Math.max(this.#firstSeq, Math.min(seq, this.#endSeqOf(run)));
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
      : firstSeq < nextSeq && runs.last(seqColumn) + entries * runs.last(recordsColumn) === nextSeq;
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
