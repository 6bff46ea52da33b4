/**
 * The delays of records, as rows: those of an append, which belong to its stream, and those of a
 * retry, which belong to a group. A delay has a timer, ordered by its end, and a link to it,
 * ordered by owner and last record. A trim or a deletion removes timers through their links.
 *
 * Invariant: a duration begins with a later time checkpoint, so no delay ends early.
 */

import type { GroupName } from '../../base/data.js';
import { decode, encode, record, text, u64, type ValueOf } from '../../base/encoding/format.js';
import { streamNameBytesMax } from '../../base/limits.js';
import { byteText, textBytes } from '../../base/text/byte-text.js';
import type { Rows } from '../rows/rows.js';
import { numberInKey, numberKey } from '../rows/tables.js';
import { firstRows, keyOf, restAt, section, shared, spanOf } from '../streams/stream-table.js';

/** One time checkpoint begins this many timers, and does this much work for those that end. The
 * leader writes the next one at once if more is left. */
const timersAtOnceMax = 1000;

/** Estimated bytes of the two rows of a delay, without the names. */
const rowsCost = 160;

/** Ends the delay of its first records. @param workMax how many records of groups it should change
 * at most. @returns how many records it has ended, at least 1, and the work that was. */
export type EndDelay = (delay: Delay, workMax: number) => { ended: number; work: number };

const name = text(streamNameBytesMax, 'name');
const timer = record({
  stream: name,
  group: name,
  owner: u64,
  firstSeq: u64,
  lastSeq: u64,
  ttlMillis: u64,
});

/** A delay of consecutive records. `group` is empty if it belongs to the stream. */
export type Delay = ValueOf<typeof timer>;

/** Estimated bytes of a delay in the store. */
export function delayBytes({ stream, group }: GroupName): number {
  return rowsCost + stream.length + group.length;
}

/** The delays of a machine. */
export class Delays {
  readonly #rows: Rows;
  /** These are no part of the state: they only say when to look at the rows. They may announce a
   * timer that was removed, but never hide one. */
  #hasFresh = false;
  #isBehind = false;
  #nextEndMillis: number | null = null;

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  /** Whether any duration begins with the next time checkpoint. */
  get hasFresh(): boolean {
    return this.#hasFresh;
  }

  /** The uptime after which the next time checkpoint has work to do; null: never. */
  get nextEndMillis(): number | null {
    return this.#isBehind ? -1 : this.#nextEndMillis;
  }

  add(delay: Delay): void {
    this.#put(delay, null);
    this.#hasFresh = true;
  }

  /** The first delay of an owner that includes `seq` or comes after it; null: there is none. */
  from(owner: number, seq: number): Delay | null {
    if (!this.#hasFresh && this.#nextEndMillis === null) return null;
    const [link] = firstRows(this.#rows, spanOf(owner, section.delays, seq), 1);
    return link ? decode(timer, this.#rows.get(byteText(link[1])) as Uint8Array) : null;
  }

  /** Removes the delay that ends with a record, if there is one. */
  remove(owner: number, lastSeq: number): void {
    const key = keyOf(owner, section.delays, lastSeq);
    const link = this.#rows.get(key);
    if (link === null) return;
    this.#rows.delete(byteText(link));
    this.#rows.delete(key);
  }

  /** Applies a time checkpoint: fresh durations begin, and those that have passed end. */
  expire(uptimeMillis: number, end: EndDelay): void {
    if (this.#hasFresh) this.#begin(uptimeMillis);
    const from = this.#nextEndMillis;
    // Time checkpoints are whole milliseconds, so a delay still lasts at the last one of its
    // duration.
    if (from === null || from >= uptimeMillis) return;
    const due = spanOf(shared, section.timers, from, uptimeMillis);
    let left = timersAtOnceMax;
    for (const [key, value] of firstRows(this.#rows, due, timersAtOnceMax)) {
      const delay = decode(timer, value);
      const { ended, work } = end(delay, left);
      const firstSeq = delay.firstSeq + ended;
      if (firstSeq > delay.lastSeq) this.remove(delay.owner, delay.lastSeq);
      else this.#rows.put(key, encode(timer, { ...delay, firstSeq }));
      left -= work;
      if (left <= 0 || firstSeq <= delay.lastSeq) break;
    }
    this.#findNextEnd(from);
  }

  /** Looks at the rows of a restored machine. */
  restored(): void {
    this.#hasFresh = firstRows(this.#rows, spanOf(shared, section.freshTimers, 0), 1).length > 0;
    this.#findNextEnd(0);
  }

  #begin(uptimeMillis: number): void {
    const span = spanOf(shared, section.freshTimers, 0);
    const fresh = firstRows(this.#rows, span, timersAtOnceMax + 1);
    for (const [key, value] of fresh.slice(0, timersAtOnceMax)) {
      const delay = decode(timer, value);
      const endMillis = uptimeMillis + delay.ttlMillis;
      this.#rows.delete(key);
      this.#put(delay, endMillis);
      this.#nextEndMillis = Math.min(this.#nextEndMillis ?? endMillis, endMillis);
    }
    this.#hasFresh = fresh.length > timersAtOnceMax;
    this.#isBehind = this.#hasFresh;
  }

  #put(delay: Delay, endMillis: number | null): void {
    const { owner, lastSeq } = delay;
    const head =
      endMillis === null
        ? keyOf(shared, section.freshTimers, 0)
        : keyOf(shared, section.timers, endMillis);
    const key = head + numberKey(owner) + numberKey(lastSeq);
    this.#rows.put(key, encode(timer, delay));
    this.#rows.put(keyOf(owner, section.delays, lastSeq), textBytes(key));
  }

  #findNextEnd(fromMillis: number): void {
    const [first] = firstRows(this.#rows, spanOf(shared, section.timers, fromMillis), 1);
    this.#nextEndMillis = first === undefined ? null : numberInKey(first[0], restAt);
  }
}
