/**
 * One stream: the log entries of its records, its views, its fence and its retention. Callers check
 * in stream-validation.ts whether an operation is allowed; this class performs the operation. All
 * data of a stream is reached through this object.
 *
 * Invariants: sequences are assigned once, 1, 2, 3 … without gaps, regardless of trims; the first
 * retained sequence number never falls; a sealed stream accepts no records. Everything, including
 * retention, depends on the log alone, so all replicas keep the same records.
 */

import { assert } from '../../../core/base/assert.ts';
import { StateRowError } from '../../../core/machine/row-chunks.ts';
import type { Index } from '../../../core/raft/types.ts';
import type { Retention, StreamState } from '../../model/data.ts';
import type { ApplyMeta, RecordPosition } from '../commands/commands.ts';
import type { RowOf, RowsOf, Trim } from '../snapshots/state-rows.ts';
import type { StreamRowsAt } from './chunked-list.ts';
import { OffsetIndex } from './offset-index.ts';
import { addKeyedRecords, findKeyedRecords, type KeyQuery } from './record-keys.ts';
import { section, spanOf } from './stream-table.ts';
import { StreamViews } from './stream-views.ts';
import { type Interval, TimeIndex } from './time-index.ts';

const unlimited: Retention = { recordsMax: null, bytesMax: null, ageMillisMax: null };

/** Estimated bytes of a stream without records, and of a view, in V8. */
const streamCost = 1500;
const viewCost = 60;

/** Estimated bytes of a record besides its data, so that empty ones are not free. */
const recordCost = 16;

/** Approximate bytes in the log for an entry besides its records and the name of their stream. */
export const entryOverheadBytes = 40;

/** The state of one stream. Callers validate an operation first (stream-validation.ts). */
export class Stream {
  readonly name: string;
  /** Index of the log entry that created the stream. It tells the stream from others of the same
   * name. */
  readonly id: Index;
  /** The value of `Streams.#epoch` when this object was created. If the value is outdated, a
   * snapshot may share the object, so the object must be copied before a change. */
  readonly epoch: number;
  readonly #at: StreamRowsAt;
  readonly #runs: OffsetIndex;
  readonly #marks: TimeIndex;
  readonly views: StreamViews;
  #fence = 0;
  #retention = unlimited;
  /** The sequence numbers of the last record with a key, and of the last with a delay; 0: none. A
   * trim of later records need not look for rows of keys or delays. */
  #lastKeyedSeq = 0;
  #lastDelayedSeq = 0;
  #lastTrim: Trim | null = null;

  /** Creates an empty stream. */
  constructor(
    { name, id }: Pick<RowOf<'stream'>, 'name' | 'id'>,
    epoch: number,
    at: StreamRowsAt,
    views = new StreamViews(),
  ) {
    this.views = views;
    this.name = name;
    this.id = id;
    this.epoch = epoch;
    this.#at = at;
    this.#runs = new OffsetIndex(at);
    this.#marks = new TimeIndex(at);
  }

  /** The id in the keys of this stream's rows in the disk store (stream-table.ts). */
  get owner(): number {
    return this.#at.owner;
  }

  /** The index that maps the stream's records to log entries. */
  get offsets(): Pick<OffsetIndex, 'locate' | 'seqFrom' | 'holdsWithin' | 'spansIn'> {
    return this.#runs;
  }

  /** The sequence number of the first retained record; `nextSeq` when there is none. */
  get firstSeq(): number {
    return this.#runs.firstSeq;
  }

  /** The sequence number that the next record will get. */
  get nextSeq(): number {
    return this.#runs.nextSeq;
  }

  /** The greatest fencing token of any append so far; 0: no append had one. */
  get fence(): number {
    return this.#fence;
  }

  /** The limits for the number, bytes and age of the records that the stream retains. */
  get retention(): Retention {
    return this.#retention;
  }

  /** Estimated bytes on the heap. */
  get heapBytes(): number {
    const indexes = this.#runs.heapBytes + this.#marks.heapBytes;
    return streamCost + this.name.length + this.views.count * viewCost + indexes;
  }

  /** Estimated bytes of the stream's indexes, record keys and delays in the disk store, plus the
   * overhead of its appends in the log. */
  get rowBytes(): number {
    return this.#runs.rowBytes + this.#marks.rowBytes;
  }

  /** Estimated bytes of all that the stream keeps: on the heap, in the disk store and in the
   * log. */
  get storedBytes(): number {
    const records = this.#marks.bytes + (this.nextSeq - this.firstSeq) * recordCost;
    return this.heapBytes + this.rowBytes + records;
  }

  /** The log indexes that describe the stream's last trim; null: the stream was never trimmed. */
  get lastTrim(): Trim | null {
    return this.#lastTrim;
  }

  /** The state that clients see. */
  state(): StreamState {
    return {
      id: this.id,
      firstSeq: this.firstSeq,
      nextSeq: this.nextSeq,
      bytes: this.#marks.bytes,
      fence: this.#fence,
      views: this.views.reported(),
      retention: this.#retention,
    };
  }

  /**
   * Adds `records` records of a log entry, with `bytes` bytes in total.
   * @returns the sequence of the first new record.
   */
  append({ index, timeMillis, recordsBefore }: ApplyMeta, records: number, bytes: number): number {
    assert(!this.views.isSealed, 'a sealed view takes no record');
    const seq = this.#runs.append(index, records, recordsBefore);
    this.#marks.append(seq, timeMillis, bytes);
    return seq;
  }

  /** Adds to the stream's size what an append takes in the log besides its records.
   * @param claimBytes the length of the lock key that the append names, which may be long */
  noteAppend(claimBytes: number): void {
    this.#marks.charge(entryOverheadBytes + this.name.length + claimBytes);
  }

  /** Indexes retained records of the newest log entry under `key`. Calls must come in the order of
   * the records. */
  setKey(firstSeq: number, lastSeq: number, key: string): void {
    const first = this.#runs.locate(firstSeq, 1)[0] as RecordPosition;
    this.#marks.charge(addKeyedRecords(this.#at, key, first, lastSeq - firstSeq + 1));
    this.#lastKeyedSeq = lastSeq;
  }

  /** Notes that records of the newest log entry, up to `lastSeq`, have a delivery delay, whose rows
   * take `bytes`. */
  noteDelay(lastSeq: number, bytes: number): void {
    this.#marks.charge(bytes);
    this.#lastDelayedSeq = lastSeq;
  }

  /** The sequence number of the last retained record with this key; 0: there is none. */
  lastOfKey(key: string): number {
    return (
      this.locateKey({ key, range: [1, this.nextSeq], limit: 1, backwards: true })[0]?.seq ?? 0
    );
  }

  /** Finds the log positions of retained records with a key, ascending. */
  locateKey(query: KeyQuery): RecordPosition[] {
    const [from, end] = query.range;
    const range = [Math.max(from, this.firstSeq), Math.min(end, this.#lastKeyedSeq + 1)] as const;
    return findKeyedRecords(this.#at, { ...query, range });
  }

  /** Raises the stream's fencing token to `fence`. A lower token has no effect. */
  raiseFence(fence: number): void {
    if (fence > this.#fence) this.#fence = fence;
  }

  /** Closes the newest view (range of records) for ever. Appends fail until the next view is
   * opened. */
  seal(): void {
    this.views.seal(this.nextSeq);
  }

  /** Opens the next view (range of records), so that appends succeed again. The newest view must be
   * sealed. */
  openView(): void {
    assert(this.views.isSealed, 'only one view is open');
    this.views.open(this.nextSeq);
    this.views.trim(this.firstSeq);
  }

  /** Deletes the records below `beforeSeq`, which may be beyond the end. No effect if they are gone
   * already. @param index the log entry that is being applied */
  trim(beforeSeq: number, index: Index): void {
    const seq = Math.min(beforeSeq, this.nextSeq);
    if (seq <= this.firstSeq) return;
    const { table, owner } = this.#at;
    const { firstSeq } = this;
    this.#lastTrim = this.trimAt(seq, index);
    if (this.#lastKeyedSeq >= firstSeq)
      table.discard(spanOf(owner, section.keysBySeq, firstSeq, seq));
    if (this.#lastDelayedSeq >= firstSeq)
      table.discard(spanOf(owner, section.delays, firstSeq, seq));
    this.#runs.trim(seq);
    if (seq === this.nextSeq) this.#marks.trimAll();
    else this.#marks.trim(seq);
    this.views.trim(seq);
  }

  /** Returns what `lastTrim` would be if log entry `index` trimmed the records below `beforeSeq`.
   * @param beforeSeq at most `nextSeq` */
  trimAt(beforeSeq: number, index: Index): Trim | null {
    if (beforeSeq <= this.firstSeq) return this.#lastTrim;
    return { recordIndex: (this.#runs.locate(beforeSeq - 1, 1)[0] as RecordPosition).index, index };
  }

  /** Sets the limits for the records that the stream retains. This call deletes no record. */
  setRetention({ recordsMax, bytesMax, ageMillisMax, force }: Retention): void {
    const isNone = recordsMax === null && bytesMax === null && ageMillisMax === null;
    const limits = { recordsMax, bytesMax, ageMillisMax, ...(force && { force }) };
    this.#retention = isNone ? unlimited : limits;
  }

  /** The first record that the limit for the number of records allows to keep. */
  get firstWithinCount(): number {
    const { recordsMax } = this.#retention;
    return recordsMax === null ? this.firstSeq : this.nextSeq - recordsMax;
  }

  /** The first record that the limit for bytes allows to keep. */
  get firstWithinBytes(): number {
    const { bytesMax } = this.#retention;
    const isWithin = bytesMax === null || this.#marks.bytes <= bytesMax;
    return isWithin ? this.firstSeq : this.#marks.firstWithin(bytesMax);
  }

  /** Estimates the bytes of all records ever appended before `seq`, a retained record or
   * `nextSeq`. */
  bytesBefore(seq: number): number {
    return this.#marks.bytesBefore(seq, this.nextSeq);
  }

  /** Returns the first range of retained records, from `fromSeq` on, that may contain a record
   * appended at `timeMillis` or later (`TimeIndex.intervalAt`). Null: there is none. */
  intervalAt(timeMillis: number, fromSeq: number): Interval | null {
    const found = this.#marks.intervalAt(timeMillis, fromSeq);
    if (found === null) return null;
    const { firstSeq, nextSeq } = this;
    return { fromSeq: Math.max(found.fromSeq, firstSeq), toSeq: Math.min(found.toSeq, nextSeq) };
  }

  /**
   * Returns a copy of the stream that shares its stored rows. Only one of the two objects may
   * change from now on.
   * @param reader a point-in-time view of the rows, for a copy that is read while the rows change
   */
  copy(epoch: number, reader = this.#at.reader): Stream {
    const copy = new Stream(this, epoch, { ...this.#at, reader }, this.views.copy());
    copy.#load(this.#row());
    return copy;
  }

  /** Yields the stream's snapshot rows. The stream must not change during the iteration, which
   * `Streams.own` ensures by copying the stream. */
  *rows(): Generator<RowsOf<'streams'>> {
    yield this.#row();
    yield* this.views.rows();
  }

  /** Fills this empty stream from its snapshot row, after its views were restored.
   * @param lastIndex the last log index that the snapshot covers
   * @throws StateRowError when the rows contradict each other. */
  restore(row: RowOf<'stream'>, lastIndex: Index): void {
    if (Math.max(row.id, row.offsets.lastIndex) > lastIndex) {
      throw new StateRowError('a stream with entries after the end of the log');
    }
    this.#load(row);
    this.views.restored(this.nextSeq);
  }

  #row(): RowOf<'stream'> {
    return {
      kind: 'stream',
      name: this.name,
      id: this.id,
      owner: this.owner,
      fence: this.#fence,
      retention: this.#retention,
      lastKeyedSeq: this.#lastKeyedSeq,
      lastDelayedSeq: this.#lastDelayedSeq,
      lastTrim: this.#lastTrim,
      offsets: this.#runs.freeze(),
      times: this.#marks.freeze(),
    };
  }

  #load(row: RowOf<'stream'>): void {
    this.#runs.restore(row.offsets);
    this.#marks.restore(row.times, this.firstSeq < this.nextSeq ? this.nextSeq : null);
    this.#fence = row.fence;
    this.setRetention(row.retention);
    this.#lastKeyedSeq = row.lastKeyedSeq;
    this.#lastDelayedSeq = row.lastDelayedSeq;
    this.#lastTrim = row.lastTrim;
  }
}
