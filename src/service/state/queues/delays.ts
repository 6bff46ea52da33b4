/**
 * The delivery delays of records, as rows. The delay of an append belongs to its stream, and the
 * delay of a retry to its consumer group. Each delay has two rows: a timer, sorted by its end, and
 * a link to the timer, sorted by owner and last record. A trim or a deletion removes timers through
 * their links.
 *
 * Invariant: a duration begins with a later time checkpoint (a log entry that advances time), so no
 * delay ends early.
 */

import {
  decode,
  encode,
  record,
  text,
  u64,
  type ValueOf,
} from '../../../core/base/encoding/format.ts';
import { numberInKey, numberKey } from '../../../core/base/store-keys.ts';
import { byteText, textBytes } from '../../../core/base/text/byte-text.ts';
import type { GroupName } from '../../model/data.ts';
import { streamNameBytesMax } from '../../model/limits.ts';
import type { Rows } from '../rows/rows.ts';
import { firstRows, keyOf, restAt, section, shared, spanOf } from '../streams/stream-table.ts';

/** The most timers that one log entry starts, and the most work that it does for expired timers. If
 * more is left, the leader logs the next advance of time at once. */
const timersAtOnceMax = 1000;

/** Estimated bytes of the two rows of a delay, without the names. */
const rowsCost = 160;

/** Makes the first records of an expired delay deliverable.
 * @param workMax the most records to change, summed over all consumer groups
 * @returns the number of records whose delay was ended, at least 1, and the work done */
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

/** The delivery delay of consecutive records. `group` is empty if the delay applies to all consumer
 * groups of the stream. */
export type Delay = ValueOf<typeof timer>;

/** Estimated bytes of a delay in the store. */
export function delayBytes({ stream, group }: GroupName): number {
  return rowsCost + stream.length + group.length;
}

/** The timers after which delayed records can be delivered to consumer groups. */
export class Delays {
  readonly #rows: Rows;
  /** These three fields are hints for when to read the timers' rows, and no part of the replicated
   * state. They may announce a timer that was removed, but never hide a timer. */
  #hasFresh = false;
  #isBehind = false;
  #nextEndMillis: number | null = null;

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  /** Whether some delay waits for the next log entry that advances time, to begin its duration. */
  get hasFresh(): boolean {
    return this.#hasFresh;
  }

  /** The cluster uptime after which `expire` has work to do; null: no timer is running. */
  get nextEndMillis(): number | null {
    return this.#isBehind ? -1 : this.#nextEndMillis;
  }

  add(delay: Delay): void {
    this.#put(delay, null);
    this.#hasFresh = true;
  }

  /** The first delay of a stream or group (`owner`) that covers record `seq` or later records;
   * null: there is none. */
  from(owner: number, seq: number): Delay | null {
    if (!this.#hasFresh && this.#nextEndMillis === null) return null;
    const [link] = firstRows(this.#rows, spanOf(owner, section.delays, seq), 1);
    return link ? decode(timer, this.#rows.get(byteText(link[1])) as Uint8Array) : null;
  }

  /** Removes the delay of a stream or group (`owner`) whose last record is `lastSeq`, if there is
   * one. */
  remove(owner: number, lastSeq: number): void {
    const key = keyOf(owner, section.delays, lastSeq);
    const link = this.#rows.get(key);
    if (link === null) return;
    this.#rows.delete(byteText(link));
    this.#rows.delete(key);
  }

  /** Advances the uptime: starts the timers of new delays, and calls `end` for expired delays. */
  expire(uptimeMillis: number, end: EndDelay): void {
    if (this.#hasFresh) this.#begin(uptimeMillis);
    const from = this.#nextEndMillis;
    // Logged times are rounded to whole milliseconds. Ending a delay in its last millisecond could
    // therefore end it early.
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

  /** Finds the waiting timers and the earliest deadline in the rows, after a restore. */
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
