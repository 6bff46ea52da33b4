/**
 * Keeps the open console pages up to date. A page names the queries whose answers it shows. The
 * server polls the methods of these queries, and streams the responses that have changed to the
 * page, which is called a reader here.
 *
 * Invariants: without a reader nothing runs. A reader gets a response only if it may see the
 * response at that moment. Little is queued for a slow reader: it gets the newest response when it
 * reads again. After an operator's action, each query is answered by a run that began after it.
 */

import { hash } from 'node:crypto';
import type { BaseDeps } from '../../../core/base/base-deps.ts';
import type { Timer } from '../../../core/base/clock.ts';
import { encode, type Writable } from '../../../core/wire/protobuf.ts';
import { type Query, Update } from '../../../proto/generated/quorate/console/v1/console.ts';
import { type Call, isFull, type UnaryMethod } from '../../../service/api/grpc/methods.ts';
import { badRequest, failure } from '../../../service/api/quorate/calls.ts';
import { errorOf } from '../../../service/api/quorate/methods/browsing.ts';
import { Slices } from '../../../service/api/quorate/methods/slices.ts';
import type { GrpcError } from '../../../service/proto/grpc/grpc-status.ts';

/** Most open streams, and most queries in each. */
const readersMax = 32;
const queriesMax = 100;

/** A page for which this many bytes are queued gets no further responses until it has read some. */
const queuedBytesMax = 1024 * 1024;

/**
 * The shortest and the longest time between two polls of the queries, milliseconds. The time is
 * `pauseFactor` times the work of the last poll, so that the console takes only a small share of
 * the server's time.
 */
const pauseMillisMin = 500;
const pauseMillisMax = 2500;
const pauseFactor = 200;

/** The searches for locks, shards and dead letters are slow, so each pauses for this many times as
 * long as it took, up to `locksPauseMillisMax`. */
const locksPauseFactor = 100;
const locksPauseMillisMax = 10_000;

/** The pause after each of the queries that ask all servers, milliseconds. */
const pauseMillis: Readonly<Record<string, number>> = {
  top: 2000,
  getTimeline: 2000,
  getLoad: 4000,
};

/** A query about entities reads through a client, and may read much. It pauses for this many times
 * as long as it took, and at least for `entitiesPauseMillis`. */
const entitiesPauseFactor = 5;
const entitiesPauseMillis = 1000;

/** The queries whose responses may change at any time. All other queries are repeated only when the
 * applied state or the load has changed (`EventStreamsDeps.stamp`). */
const timed: ReadonlySet<string> = new Set([
  'getOverview',
  'getTimeline',
  'plan',
  'getBackupProgress',
  'getFleet',
  'getEntities',
  'getEntity',
  'getLease',
  'getLeases',
  'top',
]);

export interface EventStreamsDeps extends BaseDeps {
  /** Returns a text that changes whenever a log entry is applied or the load is sampled. */
  readonly stamp: () => string;
}

/** A console page that has subscribed to queries, and reads their stream of updates. */
export interface Reader {
  readonly call: Call<Update>;
  /** Whether the page's user may still use the console. If not, the stream ends. */
  isAdmitted(): boolean;
  /** Finds the method that answers a query. @param name such as `GetPolicy` */
  methodOf(name: string): UnaryMethod;
}

type Result = Writable<Update['result']>;

/** The state of one query to which a page has subscribed. */
interface LiveQuery {
  readonly reader: Reader;
  readonly at: number;
  readonly query: NonNullable<Query['query']>;
  stamp: string | null;
  /** The hash of the last update that was sent, so that an unchanged response is not sent again. */
  sent: string;
  /** The query is not repeated before this time, monotonic milliseconds. Infinite while it runs. */
  pausedUntil: number;
  /** Whether an operator has acted since the last run began. That ends the pause. */
  isOvertaken: boolean;
}

export class EventStreams {
  readonly #deps: EventStreamsDeps;
  readonly #readers = new Map<Reader, readonly LiveQuery[]>();
  #timer: Timer | null = null;
  #workMillis = 0;

  constructor(deps: EventStreamsDeps) {
    this.#deps = deps;
  }

  /**
   * Subscribes a page to queries: sends all responses, and then their changes until the call ends.
   * @throws GrpcFailure
   */
  add(reader: Reader, queries: readonly Query[]): void {
    if (queries.length > queriesMax) throw badRequest(`there may be ${queriesMax} queries at most`);
    if (this.#readers.size >= readersMax) {
      const message = `${readersMax} pages are open here: use another server`;
      throw failure({ code: 'OVERLOADED', message });
    }
    const all = queries.map(({ query }, at) => {
      if (!query) throw badRequest('a query is empty');
      return { reader, at, query, stamp: null, sent: '', pausedUntil: 0, isOvertaken: false };
    });
    this.#readers.set(reader, all);
    reader.call.onCancelled(() => this.#readers.delete(reader));
    void this.#poll([reader]).then(() => this.#pollLater());
  }

  /** Polls all queries now, so that pages show the result of an operator's action without delay. */
  refresh(): void {
    for (const live of [...this.#readers.values()].flat()) live.isOvertaken = true;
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
      // An empty update is a heartbeat, by which the page knows that the server runs.
      if (this.#isReady(reader)) reader.call.send({});
      for (const live of this.#readers.get(reader) ?? []) {
        this.#renew(live);
        if (slices.did(Number.POSITIVE_INFINITY)) await slices.pause();
      }
    }
  }

  /** Whether a page can be sent an update now. Ends the page's stream if its access has ended. */
  #isReady(reader: Reader): boolean {
    if (!this.#readers.has(reader)) return false;
    if (!reader.call.isClosed && reader.isAdmitted()) return !isFull(reader.call, queuedBytesMax);
    this.#readers.delete(reader);
    reader.call.end();
    return false;
  }

  /** Repeats a query if it is due. The method runs with its usual permission check and the page's
   * login. */
  #renew(live: LiveQuery): void {
    const { clock, log } = this.#deps;
    const { reader, query } = live;
    const [begunAt, name] = [clock.monotonicMillis(), query.$case];
    const stamp = timed.has(name) ? null : this.#deps.stamp();
    const isSame = stamp !== null && stamp === live.stamp;
    const isDue = live.isOvertaken || (!isSame && begunAt >= live.pausedUntil);
    if (!isDue || live.pausedUntil === Number.POSITIVE_INFINITY || !this.#isReady(reader)) return;
    [live.pausedUntil, live.isOvertaken] = [Number.POSITIVE_INFINITY, false];
    const finish = (result: Result, itsStamp: string | null): void => {
      if (call.isClosed) return;
      call.isClosed = true;
      const now = clock.monotonicMillis();
      const rest = /Locks|Shards|DeadLetters/.test(name) ? (now - begunAt) * locksPauseFactor : 0;
      const pause = name.startsWith('getEntit')
        ? Math.max(entitiesPauseMillis, (now - begunAt) * entitiesPauseFactor)
        : Math.min(rest, locksPauseMillisMax);
      live.pausedUntil = now + (pauseMillis[name] ?? pause);
      const isSlow = rest > pauseMillisMax;
      live.stamp = this.#send(live, { at: live.at, result, isSlow }) ? itsStamp : null;
      if (live.isOvertaken) this.#renew(live);
    };
    // A unary method uses only these fields of its call, so the partial object is enough.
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

  /**
   * Sends a query's result, unless it is unchanged.
   * @returns whether the page has this result now
   */
  #send(live: LiveQuery, update: Writable<Update>): boolean {
    const { clock } = this.#deps;
    // The page's access may have ended while the query ran.
    if (!this.#isReady(live.reader)) return false;
    const begunAt = clock.monotonicMillis();
    const digest = hash('sha256', encode(Update, update), 'base64');
    if (digest !== live.sent) live.reader.call.send(update);
    live.sent = digest;
    this.#workMillis += clock.monotonicMillis() - begunAt;
    return true;
  }
}
