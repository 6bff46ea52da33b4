/**
 * Keeps the open pages up to date. A page names the queries whose answers it shows. Their methods
 * are called again and again, and the page gets the responses that have changed.
 *
 * Invariants: without a reader nothing runs. A reader gets a response only if it may see it at that
 * moment. Little is queued for a slow reader: it gets the newest response when it reads again.
 */

import { createHash } from 'node:crypto';
import { type Call, isFull, type UnaryMethod } from '../../api/grpc/methods.js';
import { errorOf } from '../../api/quorate/browsing.js';
import { badRequest, failure } from '../../api/quorate/calls.js';
import { Slices } from '../../api/quorate/slices.js';
import type { Clock, Timer } from '../../base/clock.js';
import type { Log } from '../../base/log.js';
import { type Query, Update } from '../../proto/generated/quorate/console/v1/console.js';
import type { GrpcError } from '../../proto/grpc/grpc-status.js';
import { encode, type Writable } from '../../proto/protobuf.js';

/** Most open streams, and most queries in each. */
const readersMax = 32;
const queriesMax = 100;

/** A reader for whom this many bytes wait gets no further responses for now. */
const queuedBytesMax = 1024 * 1024;

/** The time between two looks at the responses, milliseconds. It grows with the work of the last
 * look, so that the console takes about one part in `restFactor` of the server's time. */
const pauseMillisMin = 500;
const pauseMillisMax = 2500;
const pauseFactor = 200;

/** The search for locks is long, so it rests this many times as long, up to a limit. */
const locksPauseFactor = 100;
const locksPauseMillisMax = 10_000;

/** These ask all servers, so they rest this long, milliseconds. */
const pauseMillis: Readonly<Record<string, number>> = {
  top: 2000,
  getTimeline: 2000,
  getLoad: 4000,
};

/** The responses of these may change at any time. All others change only with the stamp. */
const timed: ReadonlySet<string> = new Set([
  'getOverview',
  'getTimeline',
  'plan',
  'getLease',
  'getLeases',
  'top',
]);

export interface EventStreamsDeps {
  readonly clock: Clock;
  readonly log: Log;
  /** Changes with the applied state and the load. */
  readonly stamp: () => string;
}

/** The reader of a stream. */
export interface Reader {
  readonly call: Call<Update>;
  /** Whether it may still use the console. Otherwise its stream ends. */
  isAdmitted(): boolean;
  /** @param name such as `GetPolicy` */
  methodOf(name: string): UnaryMethod;
}

type Result = Writable<Update['result']>;

/** The state of one query of a reader. */
interface LiveQuery {
  readonly reader: Reader;
  readonly at: number;
  readonly query: NonNullable<Query['query']>;
  stamp: string | null;
  /** The hash of the last update. */
  sent: string;
  /** It is not renewed before this time, monotonic milliseconds. Infinite while it is busy. */
  pausedUntil: number;
}

export class EventStreams {
  readonly #deps: EventStreamsDeps;
  readonly #readers = new Map<Reader, readonly LiveQuery[]>();
  #timer: Timer | null = null;
  #workMillis = 0;

  constructor(deps: EventStreamsDeps) {
    this.#deps = deps;
  }

  /** Sends all responses, and then their changes until the call ends. @throws GrpcFailure */
  add(reader: Reader, queries: readonly Query[]): void {
    if (queries.length > queriesMax) throw badRequest(`there may be ${queriesMax} queries at most`);
    if (this.#readers.size >= readersMax) {
      const message = `${readersMax} pages are open here: use another server`;
      throw failure({ code: 'OVERLOADED', message });
    }
    const all = queries.map(({ query }, at) => {
      if (!query) throw badRequest('a query is empty');
      return { reader, at, query, stamp: null, sent: '', pausedUntil: 0 };
    });
    this.#readers.set(reader, all);
    reader.call.onCancelled(() => this.#readers.delete(reader));
    void this.#poll([reader]).then(() => this.#pollLater());
  }

  /** Shows the result of an action without delay. */
  refresh(): void {
    void this.#poll([...this.#readers.keys()]);
  }

  /** Ends all streams. */
  stop(): void {
    for (const { call } of this.#readers.keys()) call.end();
    this.#readers.clear();
    this.#timer?.cancel();
    this.#timer = null;
  }

  #pollLater(): void {
    if (this.#readers.size === 0 || this.#timer !== null) return;
    const millis = Math.min(
      Math.max(pauseMillisMin, this.#workMillis * pauseFactor),
      pauseMillisMax,
    );
    this.#workMillis = 0;
    this.#timer = this.#deps.clock.after(millis, () => {
      void this.#poll([...this.#readers.keys()]).then(() => {
        this.#timer = null;
        this.#pollLater();
      });
    });
  }

  async #poll(readers: readonly Reader[]): Promise<void> {
    const slices = new Slices(this.#deps.clock);
    for (const reader of readers) {
      // By this the page knows that the server runs.
      if (this.#isReady(reader)) reader.call.send({});
      for (const live of this.#readers.get(reader) ?? []) {
        this.#renew(live);
        if (slices.did(Number.POSITIVE_INFINITY)) await slices.pause();
      }
    }
  }

  /** Whether a reader gets something now. Ends its stream if its access has ended. */
  #isReady(reader: Reader): boolean {
    if (!this.#readers.has(reader)) return false;
    if (!reader.call.isClosed && reader.isAdmitted()) return !isFull(reader.call, queuedBytesMax);
    this.#readers.delete(reader);
    reader.call.end();
    return false;
  }

  /** Calls the method of a query, with the rule of that method and the login of the reader. */
  #renew(live: LiveQuery): void {
    const { clock, log } = this.#deps;
    const { reader, query } = live;
    const [begunAt, name] = [clock.monotonicMillis(), query.$case];
    const stamp = timed.has(name) ? null : this.#deps.stamp();
    const isSame = stamp !== null && stamp === live.stamp;
    if (isSame || begunAt < live.pausedUntil || !this.#isReady(reader)) return;
    live.pausedUntil = Number.POSITIVE_INFINITY;
    const finish = (result: Result, itsStamp: string | null): void => {
      const now = clock.monotonicMillis();
      const pause =
        name === 'getLocks' ? (now - begunAt) * locksPauseFactor : (pauseMillis[name] ?? 0);
      live.pausedUntil = now + Math.min(pause, locksPauseMillisMax);
      if (!call.isClosed && this.#send(live, result)) live.stamp = itsStamp;
      call.isClosed = true;
    };
    // A method with one response uses no more of its call.
    const call = {
      client: reader.call.client,
      token: reader.call.token,
      isClosed: false,
      onCancelled: () => undefined,
      reply: (value: never) => finish({ $case: name, value }, stamp),
      fail: ({ cause, message }: GrpcError) =>
        finish({ $case: 'error', value: { code: cause?.code ?? 'INTERNAL', message } }, null),
    };
    try {
      const method = reader.methodOf(name.charAt(0).toUpperCase() + name.slice(1));
      method.handle(query.value as never, call as unknown as Call<never>);
    } catch (error) {
      call.fail(errorOf(error, log));
    }
    this.#workMillis += clock.monotonicMillis() - begunAt;
  }

  /** @returns whether the reader has this result now */
  #send(live: LiveQuery, result: Result): boolean {
    const { clock } = this.#deps;
    // The access may have ended during the wait.
    if (!this.#isReady(live.reader)) return false;
    const [begunAt, update] = [clock.monotonicMillis(), { at: live.at, result }];
    const hash = createHash('sha256').update(encode(Update, update)).digest('base64');
    if (hash !== live.sent) live.reader.call.send(update);
    live.sent = hash;
    this.#workMillis += clock.monotonicMillis() - begunAt;
    return true;
  }
}
