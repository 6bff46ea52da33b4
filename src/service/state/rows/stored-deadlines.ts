/**
 * Deadlines that are kept in the disk store, for things too numerous for memory. Like the deadlines
 * of leases (leases/lease-table.ts), they are measured by time checkpoints: log entries in which
 * the leader records elapsed time. Each deadline has two rows:
 *
 *     table · "i" · id        → its end; 0: its duration has not begun
 *     table · "e" · end · id  → its duration
 *
 * Invariants: a duration begins with a later time checkpoint, so nothing ends early. A time
 * checkpoint changes a bounded number of rows.
 */

import { decode, encode, u64 } from '../../../core/base/encoding/format.ts';
import type { RowSpan } from '../../../core/base/store.ts';
import { numberInKey, numberKey, rowsIn, withPrefix } from '../../../core/base/store-keys.ts';
import type { ByteText } from '../../../core/base/text/byte-text.ts';
import { firstKeyIn, type Rows } from './rows.ts';

/** The most deadlines that one time checkpoint (a log entry that advances time) starts, and the
 * most that it ends. That takes about 20 ms. If more are due, the next checkpoint follows at
 * once. */
const changedAtOnceMax = 1000;

/** Towards `changedAtOnceMax`, a deadline counts once more for each this many bytes of its id. */
const idBytesPerChange = 1000;

const notBegun = 0;

/** The offsets of the end time and of the id in a row key of the form `table · "e" · end · id`. */
const [endAt, idAt] = [2, 10];

/** A set of deadlines by id, stored in the rows of one table. */
export class StoredDeadlines {
  readonly #rows: Rows;
  readonly #byId: string;
  readonly #byEnd: string;
  /** The key ranges of the deadlines whose duration has not begun yet, and of those that are
   * running. */
  readonly #fresh: RowSpan;
  readonly #begun: RowSpan;
  /** Cached results of `hasFresh` and `nextEndMillis`; undefined: the rows must be read again. */
  #hasFresh: boolean | undefined;
  #nextEndMillis: number | null | undefined;
  /** True if the last time checkpoint could not start all waiting durations. The flag only makes
   * the leader log the next checkpoint at once, and is no part of the replicated state. */
  #isBehind = false;

  /** @param table the one-letter key prefix of the rows that hold the deadlines */
  constructor(rows: Rows, table: string) {
    this.#rows = rows;
    this.#byId = `${table}i`;
    this.#byEnd = `${table}e`;
    this.#fresh = withPrefix(this.#byEnd + numberKey(notBegun));
    this.#begun = { from: this.#fresh.end as string, end: withPrefix(this.#byEnd).end };
  }

  /** Whether some duration has not begun yet, and waits for the next log entry that advances
   * time. */
  get hasFresh(): boolean {
    this.#hasFresh ??= this.#firstEndIn(this.#fresh) !== null;
    return this.#hasFresh;
  }

  /** The time at which `expire` has something to do; null: never. */
  get nextEndMillis(): number | null {
    if (this.#isBehind) return 0;
    if (this.#nextEndMillis === undefined) this.#nextEndMillis = this.#firstEndIn(this.#begun);
    return this.#nextEndMillis;
  }

  has(id: ByteText): boolean {
    return this.#rows.get(this.#byId + id) !== null;
  }

  /** Adds a deadline, or replaces the deadline with this id. The duration begins at the next
   * `expire`. */
  set(id: ByteText, ttlMillis: number): void {
    this.delete(id);
    this.#put(id, notBegun, encode(u64, ttlMillis));
    this.#hasFresh = true;
  }

  /** Deletes a deadline, if it exists. */
  delete(id: ByteText): void {
    const row = this.#rows.get(this.#byId + id);
    if (row === null) return;
    const endMillis = decode(u64, row);
    this.#rows.delete(this.#byId + id);
    this.#rows.delete(this.#byEnd + numberKey(endMillis) + id);
    if (endMillis === notBegun) this.#hasFresh = undefined;
    else if (endMillis === this.#nextEndMillis) this.#nextEndMillis = undefined;
  }

  /** Advances the time to `nowMillis`: starts the durations that have not begun, then yields the
   * ids whose deadlines have passed, the earliest first. The caller must delete or replace each
   * yielded deadline, and may stop early. */
  *expire(nowMillis: number): Generator<ByteText> {
    if (this.hasFresh) this.#begin(nowMillis);
    this.#isBehind = this.hasFresh;
    // Logged times are rounded to whole milliseconds. Ending a deadline in its last millisecond
    // could therefore end it early.
    if ((this.nextEndMillis ?? nowMillis) >= nowMillis) return;
    const ended = { from: this.#begun.from, end: this.#byEnd + numberKey(nowMillis) };
    for (const [key] of this.#someIn(ended)) {
      // Rows are read ahead, so the caller may have deleted or replaced this deadline meanwhile.
      if (this.#rows.get(key) !== null) yield key.slice(idAt);
    }
  }

  #begin(nowMillis: number): void {
    for (const [key, duration] of this.#someIn(this.#fresh)) {
      this.#rows.delete(key);
      this.#put(key.slice(idAt), nowMillis + decode(u64, duration), duration);
    }
    this.#hasFresh = undefined;
    this.#nextEndMillis = undefined;
  }

  #put(id: ByteText, endMillis: number, duration: Uint8Array): void {
    this.#rows.put(this.#byId + id, encode(u64, endMillis));
    this.#rows.put(this.#byEnd + numberKey(endMillis) + id, duration);
  }

  /** Yields the first rows of a key range: as many as one log entry may change
   * (`changedAtOnceMax`). */
  *#someIn(span: RowSpan): ReturnType<typeof rowsIn> {
    let changes = 0;
    for (const row of rowsIn(this.#rows, span)) {
      yield row;
      changes += 1 + Math.floor(row[0].length / idBytesPerChange);
      if (changes >= changedAtOnceMax) return;
    }
  }

  #firstEndIn(span: RowSpan): number | null {
    const key = firstKeyIn(this.#rows, span);
    return key === null ? null : numberInKey(key, endAt);
  }
}
