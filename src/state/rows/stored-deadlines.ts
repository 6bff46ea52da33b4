/**
 * Deadlines in the store, for things whose number only the quota limits. Like those of leases
 * (leases/lease-table.ts), they count in the time of time checkpoints. Each has two rows:
 *
 *     table · "i" · id        → its end; 0: its duration has not begun
 *     table · "e" · end · id  → its duration
 *
 * Invariants: a duration begins with a later time checkpoint, so nothing ends early. A time
 * checkpoint changes a bounded number of rows.
 */

import { decode, encode, u64 } from '../../base/encoding/format.js';
import type { RowSpan } from '../../base/store.js';
import type { ByteText } from '../../base/text/byte-text.js';
import { firstKeyIn, type Rows, rowsIn } from './rows.js';
import { numberInKey, numberKey, withPrefix } from './tables.js';

/** One time checkpoint begins at most this many durations, and ends as many. That takes about
 * 20 ms. The next one follows at once. */
const changedAtOnceMax = 1000;

/** An id counts as one more for each such number of bytes. */
const idBytesPerChange = 1000;

const notBegun = 0;

/** The position of the end and of the id in a key of the second kind. */
const [endAt, idAt] = [2, 10];

/** The deadlines in one table. */
export class StoredDeadlines {
  readonly #rows: Rows;
  readonly #byId: string;
  readonly #byEnd: string;
  /** The rows whose duration has not begun, and the others. */
  readonly #fresh: RowSpan;
  readonly #begun: RowSpan;
  /** What the getters have found; undefined: they must look again. */
  #hasFresh: boolean | undefined;
  #nextEndMillis: number | null | undefined;
  /** The last time checkpoint has left durations to begin. Only the leader's timing uses it. */
  #isBehind = false;

  /** @param table its letter */
  constructor(rows: Rows, table: string) {
    this.#rows = rows;
    this.#byId = `${table}i`;
    this.#byEnd = `${table}e`;
    this.#fresh = withPrefix(this.#byEnd + numberKey(notBegun));
    this.#begun = { from: this.#fresh.end as string, end: withPrefix(this.#byEnd).end };
  }

  /** Whether any duration begins with the next time checkpoint. */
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

  /** Adds a deadline, or replaces the one with this id. */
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

  /** Applies a time checkpoint: fresh durations begin. Then it yields the ids that have ended, the
   * earliest first. The caller must delete or replace each one, and may stop early. */
  *expire(nowMillis: number): Generator<ByteText> {
    if (this.hasFresh) this.#begin(nowMillis);
    this.#isBehind = this.hasFresh;
    // Time checkpoints are whole milliseconds, so a deadline is still valid at its end.
    if ((this.nextEndMillis ?? nowMillis) >= nowMillis) return;
    const ended = { from: this.#begun.from, end: this.#byEnd + numberKey(nowMillis) };
    for (const [key] of this.#someIn(ended)) {
      // The caller may have changed it since it was read.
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

  /** The first rows of a span: as many as one time checkpoint may change. */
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
