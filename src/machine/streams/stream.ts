/**
 * One stream: the log entries of its records, its views, its fence and its retention. Callers check
 * in stream-validation.ts whether an operation is allowed; this class performs it. All data of a
 * stream is reached through this object.
 *
 * Invariants: sequences are assigned once, 1, 2, 3 … without gaps, regardless of trims; the first
 * kept one never falls; a sealed stream accepts no records. Everything, including retention,
 * depends on the log alone, so all replicas keep the same records.
 */

import { assert } from '../../base/assert.js';
import type { Index } from '../../raft/types.js';
import type { RecordPlace, Retention, StreamState } from '../commands/commands.js';
import type {
  OffsetIndexRow,
  RecordKeyRow,
  StreamRow,
  StreamRows,
  TimeIndexRow,
  TrimRow,
} from '../snapshot/state-rows.js';
import { OffsetIndex } from './offset-index.js';
import { RecordKeys, type SeqRange } from './record-keys.js';
import { StreamViews } from './stream-views.js';
import { type Interval, TimeIndex } from './time-index.js';

const unlimited: Retention = { recordsMax: null, bytesMax: null, ageMillisMax: null };

/** See the head of the file. */
export class Stream {
  readonly name: string;
  /** The `Streams` epoch it was made in. An older one means frozen: copied before it changes. */
  readonly epoch: number;
  readonly views: StreamViews;
  readonly #runs: OffsetIndex;
  readonly #marks: TimeIndex;
  #fence = 0;
  #retention = unlimited;
  /** Null: no kept record has a key. */
  #keys: RecordKeys | null = null;
  #lastTrim: TrimRow | null = null;

  /** @param of the stream to copy; null: create an empty one */
  constructor(name: string, epoch: number, of: Stream | null = null) {
    this.name = name;
    this.epoch = epoch;
    if (of === null) {
      this.views = new StreamViews();
      this.#runs = new OffsetIndex();
      this.#marks = new TimeIndex();
      return;
    }
    this.views = of.views.copy();
    this.#runs = of.#runs.copy();
    this.#marks = of.#marks.copy();
    this.#fence = of.#fence;
    this.#retention = of.#retention;
    this.#keys = of.#keys === null ? null : new RecordKeys(of.#keys);
    this.#lastTrim = of.#lastTrim;
  }

  /** The first kept record; `nextSeq` when there is none. */
  get firstSeq(): number {
    return this.#runs.firstSeq;
  }

  /** Sequence of the next record. */
  get nextSeq(): number {
    return this.#runs.nextSeq;
  }

  /** The greatest fence of any append; 0: none. */
  get fence(): number {
    return this.#fence;
  }

  /** How much it keeps. */
  get retention(): Retention {
    return this.#retention;
  }

  /** See `StreamState.bytes`. */
  get recordBytes(): number {
    return this.#marks.bytes;
  }

  /** Bytes of its indexes in memory. */
  get heldBytes(): number {
    return this.#runs.bytes + this.#marks.heldBytes;
  }

  /** Bytes of the index of its record keys, which is in the heap. */
  get heapBytes(): number {
    return this.#keys?.bytesWith(this.nextSeq - this.firstSeq) ?? 0;
  }

  /** Null: it was never trimmed. */
  get lastTrim(): TrimRow | null {
    return this.#lastTrim;
  }

  /** The state that clients see. */
  state(): StreamState {
    return {
      firstSeq: this.firstSeq,
      nextSeq: this.nextSeq,
      bytes: this.#marks.bytes,
      fence: this.#fence,
      views: this.views.reported(),
      retention: this.#retention,
    };
  }

  /**
   * Adds `records` records of the entry at `index`, with `bytes` bytes in total. Then it deletes
   * records above the limits for number and bytes; those that are too old go with `Streams.expire`.
   * @returns the sequence of the first new record.
   */
  append(index: Index, timeMillis: number, records: number, bytes: number): number {
    assert(!this.views.isSealed, 'a sealed view takes no record');
    const seq = this.#runs.append(index, records);
    this.#marks.append(seq, timeMillis, bytes);
    if (this.#retention !== unlimited) this.#retain(index);
    return seq;
  }

  /** Sets the key of a new record. Call it in the order of the records. */
  setKey(seq: number, key: string): void {
    this.#keys ??= new RecordKeys();
    this.#keys.add(key, seq);
    this.#keys.sweep(this.firstSeq);
  }

  /** The last kept record with this key; 0: there is none. */
  lastOfKey(key: string): number {
    return this.#keys?.last(key, this.firstSeq) ?? 0;
  }

  /** See `RecordKeys.find`. */
  locateKey(key: string, [from, end]: SeqRange, limit: number, backwards: boolean): RecordPlace[] {
    const range = [Math.max(from, this.firstSeq), end] as const;
    const seqs = this.#keys?.find(key, range, limit, backwards) ?? [];
    return seqs.flatMap((seq) => this.locate(seq, 1));
  }

  /** Activates a fence. An older one has no effect. */
  raiseFence(fence: number): void {
    if (fence > this.#fence) this.#fence = fence;
  }

  /** Closes the newest view for ever. */
  seal(): void {
    this.views.seal(this.nextSeq);
  }

  /** Opens the next view. The newest one must be sealed. */
  openView(): void {
    assert(this.views.isSealed, 'only one view is open');
    this.views.open(this.nextSeq);
    this.views.trim(this.firstSeq);
  }

  /** Deletes the records below `beforeSeq`, at most all. No effect below the first kept one.
   * @param index the entry that is being applied */
  trim(beforeSeq: number, index: Index): void {
    const seq = Math.min(beforeSeq, this.nextSeq);
    if (seq <= this.firstSeq) return;
    const [last] = this.locate(seq - 1, 1);
    this.#lastTrim = { kind: 'trim', recordIndex: (last as RecordPlace).index, index };
    if (seq === this.nextSeq) this.#keys = null;
    else this.#keys?.trim(seq, seq - this.firstSeq);
    this.#runs.trim(seq);
    if (seq === this.nextSeq) this.#marks.trimAll();
    else this.#marks.trim(seq);
    this.views.trim(seq);
  }

  /** Sets how much it keeps. It applies with the next append or time checkpoint. */
  setRetention({ recordsMax, bytesMax, ageMillisMax }: Retention): void {
    const isNone = recordsMax === null && bytesMax === null && ageMillisMax === null;
    this.#retention = isNone ? unlimited : { recordsMax, bytesMax, ageMillisMax };
  }

  /** See `OffsetIndex.locate`. */
  locate(fromSeq: number, limit: number): readonly RecordPlace[] {
    return this.#runs.locate(fromSeq, limit);
  }

  /** See `OffsetIndex.seqFrom`. */
  seqFrom(index: Index): number {
    return this.#runs.seqFrom(index);
  }

  /** See `OffsetIndex.holdsWithin`. */
  holdsWithin(first: Index, last: Index): boolean {
    return this.#runs.holdsWithin(first, last);
  }

  /** See `TimeIndex.bytesBefore`. */
  bytesBefore(seq: number): number {
    return this.#marks.bytesBefore(seq, this.nextSeq);
  }

  /** See `TimeIndex.intervalAt`, limited to kept records. Null: there is none. */
  intervalAt(timeMillis: number, fromSeq: number): Interval | null {
    const found = this.#marks.intervalAt(timeMillis, fromSeq);
    if (found === null) return null;
    const { firstSeq, nextSeq } = this;
    return { fromSeq: Math.max(found.fromSeq, firstSeq), toSeq: Math.min(found.toSeq, nextSeq) };
  }

  /** Yields its rows. Do not iterate after a change: it is copied before that (`Streams.own`). */
  *rows(): Generator<StreamRows> {
    const { name, firstSeq, nextSeq } = this;
    const fence = this.#fence;
    const { totalBytes, lastMillis } = this.#marks;
    const retention = this.#retention;
    const bounds = { firstSeq, nextSeq, totalBytes, lastMillis };
    yield { kind: 'stream', name, ...bounds, fence, retention };
    yield* this.views.rows();
    yield* this.#marks.rowsKept();
    yield* this.#runs.rows();
    if (this.#lastTrim !== null) yield this.#lastTrim;
    yield* this.#keys?.rows([firstSeq, nextSeq]) ?? [];
  }

  /** Restores a row of one of its parts. @throws StateRowError when it does not fit. */
  restorePart(row: TimeIndexRow | OffsetIndexRow | TrimRow | RecordKeyRow): void {
    if (row.kind === 'marks') this.#marks.restoreTimeIndex(row);
    else if (row.kind === 'runs') this.#runs.restoreOffsetIndex(row);
    else if (row.kind === 'trim') this.#lastTrim = row;
    else {
      this.#keys ??= new RecordKeys();
      this.#keys.restore(row);
    }
  }

  /** Called after the last row. @param lastIndex the end of the log. @throws StateRowError when the
   * rows contradict each other. */
  restored(row: StreamRow, lastIndex: Index): void {
    const { firstSeq, nextSeq, fence, retention } = row;
    this.#runs.restored(firstSeq, nextSeq, lastIndex);
    this.#marks.restored(row);
    this.views.restored(nextSeq);
    this.#fence = fence;
    this.setRetention(retention);
  }

  #retain(index: Index): void {
    const { recordsMax, bytesMax } = this.#retention;
    if (recordsMax !== null) this.trim(this.nextSeq - recordsMax, index);
    if (bytesMax !== null && this.#marks.bytes > bytesMax) {
      this.trim(this.#marks.firstWithin(bytesMax), index);
    }
  }
}
