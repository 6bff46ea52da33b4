/**
 * Keeps the open pages up to date. A page names the queries whose answers it shows, and gets an
 * event whenever one of them has changed. Source: HTML standard, "Server-sent events".
 *
 * Invariants: without a reader nothing runs. A reader gets an answer only if it may see it at that
 * moment. Little is queued for a slow reader: it gets the newest answer when it reads again. The
 * queues of all readers together have a limit.
 */

import { createHash } from 'node:crypto';
import type { ServerResponse } from 'node:http';
import type { Clock, Timer } from '../../base/clock.js';
import type { Args } from './args.js';
import type { Context, Query } from './context.js';
import type { Failure } from './messages.js';
import { jsonText } from './responses.js';
import { Slices } from './slices.js';

/** Most open streams. */
export const readersMax = 32;

/** A reader for whom more bytes wait gets no further events for now. */
const unsentBytesPause = 1024 * 1024;

/** Most bytes that wait for all readers. The largest event fits: see `jsonText`. */
export const unsentBytesMax = 64 * 1024 * 1024;

/** The time between two looks at the answers, milliseconds. It grows with the work of the last
 * look, so that the console takes about one part in `restFactor` of the server's time. */
const restMillisMin = 500;
const restMillisMax = 2500;
const restFactor = 200;

/** The reader of a stream. */
export interface Reader {
  readonly response: ServerResponse;
  readonly followed: readonly (readonly [Query<unknown>, Args])[];
  /** Whether the reader may still use the console. Otherwise its stream ends. */
  isAdmitted(): boolean;
  /** @throws QuorateError if the reader may not get an answer to this query now */
  contextFor(query: Query<unknown>): Context;
}

/** The state of one query of a reader. */
interface Following {
  readonly reader: Reader;
  readonly at: number;
  stamp: unknown;
  /** The hash of the last event. */
  sent: string;
  isBusy: boolean;
  /** An answer that took long is not renewed before this time, monotonic milliseconds. */
  restsUntil: number;
}

export class EventStreams {
  readonly #clock: Clock;
  readonly #failureOf: (error: unknown) => Failure;
  readonly #readers = new Map<Reader, readonly Following[]>();
  #timer: Timer | null = null;
  #workMillis = 0;

  constructor(clock: Clock, failureOf: (error: unknown) => Failure) {
    this.#clock = clock;
    this.#failureOf = failureOf;
  }

  get size(): number {
    return this.#readers.size;
  }

  /** Sends all answers, and then their changes until the response closes. */
  add(reader: Reader): void {
    const all = reader.followed.map((_, at) => {
      return { reader, at, stamp: undefined, sent: '', isBusy: false, restsUntil: 0 };
    });
    this.#readers.set(reader, all);
    const { socket } = reader.response.req;
    socket.once('close', () => this.#readers.delete(reader));
    if (socket.destroyed) this.#readers.delete(reader);
    void this.#look([reader]).then(() => this.#lookLater());
  }

  /** Shows the result of an action without delay. */
  refresh(): void {
    void this.#look([...this.#readers.keys()]);
  }

  /** Ends all streams. */
  stop(): void {
    for (const reader of this.#readers.keys()) this.#end(reader);
    this.#timer?.cancel();
    this.#timer = null;
  }

  #end(reader: Reader): void {
    this.#readers.delete(reader);
    // An end would keep the bytes that wait, and they would not count any more.
    if (unsentBytes(reader) > 0) reader.response.destroy();
    else reader.response.end();
  }

  #lookLater(): void {
    if (this.#readers.size === 0 || this.#timer !== null) return;
    const millis = Math.min(Math.max(restMillisMin, this.#workMillis * restFactor), restMillisMax);
    this.#workMillis = 0;
    this.#timer = this.#clock.after(millis, () => {
      void this.#look([...this.#readers.keys()]).then(() => {
        this.#timer = null;
        this.#lookLater();
      });
    });
  }

  async #look(readers: readonly Reader[]): Promise<void> {
    const slices = new Slices(this.#clock);
    for (const reader of readers) {
      if (!reader.isAdmitted()) this.#end(reader);
      // A comment, by which the page knows that this server runs.
      if (this.#isReady(reader)) reader.response.write(':\n\n');
      for (const following of this.#readers.get(reader) ?? []) {
        void this.#renew(following);
        if (slices.did(Number.POSITIVE_INFINITY)) await slices.pause();
      }
    }
  }

  #isReady(reader: Reader): boolean {
    return this.#readers.has(reader) && unsentBytes(reader) < unsentBytesPause;
  }

  async #renew(following: Following): Promise<void> {
    const { reader, at } = following;
    const [query, args] = reader.followed[at] as Reader['followed'][number];
    const begunAt = this.#clock.monotonicMillis();
    if (following.isBusy || begunAt < following.restsUntil || !this.#isReady(reader)) return;
    following.isBusy = true;
    let update: string;
    try {
      const context = reader.contextFor(query);
      const stamp = query.stamp?.(context);
      if (stamp !== undefined && stamp === following.stamp) return;
      const answer = query.answer(args, context);
      this.#workMillis += this.#clock.monotonicMillis() - begunAt;
      const value = await answer;
      if (!this.#isReady(reader)) return;
      update = jsonText({ at, value });
      // The access may have ended during the wait.
      reader.contextFor(query);
      following.stamp = stamp;
      const now = this.#clock.monotonicMillis();
      following.restsUntil = now + Math.min((now - begunAt) * (query.restFactor ?? 0), 10_000);
    } catch (error) {
      update = JSON.stringify({ at, error: this.#failureOf(error) });
      following.stamp = undefined;
    } finally {
      following.isBusy = false;
    }
    const event = Buffer.from(`data: ${update}\n\n`);
    const hash = createHash('sha256').update(event).digest('base64');
    if (hash === following.sent) return;
    following.sent = hash;
    this.#makeRoom(event.length);
    if (this.#readers.has(reader)) reader.response.write(event);
  }

  /** Ends the streams of the slowest readers, until that many more bytes fit. */
  #makeRoom(bytes: number): void {
    const readers = [...this.#readers.keys()].sort((a, b) => unsentBytes(a) - unsentBytes(b));
    let total = bytes;
    for (const reader of readers) {
      total += unsentBytes(reader);
      if (total > unsentBytesMax) this.#end(reader);
    }
  }
}

function unsentBytes({ response }: Reader): number {
  return response.writableLength;
}
