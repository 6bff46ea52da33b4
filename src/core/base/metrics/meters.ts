/**
 * What a server counts and times while it works. The metrics and the console read it.
 *
 * Invariant: a request costs a few additions and two readings of the clock. Unless traces are on,
 * nothing here allocates memory or builds a string for a request.
 */

import type { Clock } from '../clock.ts';
import { Activity } from './activity.ts';
import type { MethodName, RequestTrace, Tracer } from './tracer.ts';

/** The upper bounds of the buckets, milliseconds: 0.125 to 8192. They include the bounds of etcd's
 * histograms. */
export const bucketBoundsMillis: readonly number[] = Array.from(
  { length: 17 },
  (_, at) => (1 << at) / 8,
);

/** Counts durations in buckets. */
export class Histogram {
  /** The number of durations in each bucket, with a last bucket for durations above all bounds. The
   * counts are not cumulative. */
  readonly counts = new Float64Array(bucketBoundsMillis.length + 1);
  sumMillis = 0;

  add(millis: number): void {
    const eighths = Math.min(Math.ceil(millis * 8), 1 << bucketBoundsMillis.length);
    const at = eighths <= 1 ? 0 : 32 - Math.clz32(eighths - 1);
    this.counts[at] = (this.counts[at] as number) + 1;
    this.sumMillis += millis;
  }
}

const noHeaders: readonly string[] = [];

/** What `RequestMeter.begin` returns and `end` takes: the request's start time in monotonic
 * milliseconds, or its trace if it is traced. */
export type Begun = number | RequestTrace;

/** Counts and times the requests of one API method. */
export class RequestMeter {
  readonly name: MethodName;
  started = 0;
  succeeded = 0;
  /** The number of failed requests, by the name of their error. */
  readonly failed = new Map<string, number>();
  readonly durations = new Histogram();
  readonly #clock: Pick<Clock, 'monotonicMillis'>;
  readonly #tracer: Tracer | undefined;

  constructor(name: MethodName, clock: Pick<Clock, 'monotonicMillis'>, tracer?: Tracer) {
    this.name = name;
    this.#tracer = tracer;
    this.#clock = clock;
  }

  /** A request begins. @param headers its HTTP headers, for tracing: name, value, name, … */
  begin(headers = noHeaders): Begun {
    this.started += 1;
    return this.#tracer?.begin(this.name, headers) ?? this.#clock.monotonicMillis();
  }

  /** A request has ended. @param error one of a fixed set of names; null: it succeeded
   * @returns its duration, milliseconds; 0 for a stream */
  end(begun: Begun, error: string | null): number {
    if (error === null) this.succeeded += 1;
    else this.failed.set(error, (this.failed.get(error) ?? 0) + 1);
    const begunAt = typeof begun === 'number' ? begun : begun.begunAt;
    if (typeof begun !== 'number') begun.end(error);
    if (this.name.type !== 'unary') return 0;
    const millis = this.#clock.monotonicMillis() - begunAt;
    this.durations.add(millis);
    return millis;
  }
}

/** All counters and histograms of a server. They keep their values when the server replaces its
 * Raft replica. */
export class Meters {
  /** The durations of writes to the write-ahead log, each including its sync. */
  readonly syncs = new Histogram();
  /** How long the state machine took for each batch of entries that it applied together. */
  readonly applies = new Histogram();
  /** The sampled round-trip times to each other member, by the name of the member. */
  roundTrips: ReadonlyMap<string, Histogram> = new Map();
  leaderChanges = 0;
  /** Commands of this server's clients that did not reach the state machine, or may not have. */
  failedProposals = 0;
  /** Bytes of messages sent to other servers, without framing and encryption. */
  peerBytesSent = 0;
  peerBytesReceived = 0;
  /** Total size of the old log segments that are kept only for their stream records, bytes. */
  archiveBytes = 0;
  /** Bytes that the cleaner has written. The cleaner copies the remaining records of old log
   * segments into new files. */
  cleanerCopiedBytes = 0;
  /** Bytes of old log segments that the cleaner has deleted after copying their records. */
  cleanerFreedBytes = 0;
  /** The broadcasts, calls and answers of programs. A broadcast counts once as sent. */
  readonly messages = { sent: 0, received: 0, dropped: 0, handlerErrors: 0 };
  readonly activity: Activity;
  /** Receives the events for request traces; undefined: tracing is off. */
  readonly tracer: Tracer | undefined;
  readonly #clock: Pick<Clock, 'monotonicMillis'>;
  readonly #methods = new Map<string, RequestMeter>();

  constructor(clock: Pick<Clock, 'monotonicMillis'>, tracer?: Tracer) {
    this.activity = new Activity(clock);
    this.tracer = tracer;
    this.#clock = clock;
  }

  get methods(): readonly RequestMeter[] {
    return [...this.#methods.values()];
  }

  /** Adds one sample for each connected member to `roundTrips`, and forgets the members that have
   * left the cluster. */
  sampleRoundTrips(peers: readonly { name: string; roundTripMillis: number | null }[]): void {
    const before = this.roundTrips;
    this.roundTrips = new Map(peers.map(({ name }) => [name, before.get(name) ?? new Histogram()]));
    for (const { name, roundTripMillis } of peers) {
      if (roundTripMillis !== null) this.roundTrips.get(name)?.add(roundTripMillis);
    }
  }

  /** The meter of a method. Callers should keep the meter: a lookup for each request would build a
   * string each time. */
  method(name: MethodName): RequestMeter {
    const key = `${name.protocol} ${name.service} ${name.method}`;
    return this.#methods.getOrInsertComputed(
      key,
      () => new RequestMeter(name, this.#clock, this.tracer),
    );
  }

  /** Returns a function that finds the meter of a method, for a protocol without services, such as
   * ZooKeeper's. The function is fast enough to call for each request. Its argument must come from
   * a fixed set of names, because meters are never removed. */
  protocol(protocol: MethodName['protocol']): (method: string) => RequestMeter {
    const known = new Map<string, RequestMeter>();
    const make = (method: string) => this.method({ protocol, service: '', method, type: 'unary' });
    return (method) => known.getOrInsertComputed(method, make);
  }
}
