/**
 * What a server counts and times while it works. The metrics and the console read it.
 *
 * Invariant: a request costs a few additions and two readings of the clock. Unless traces are on,
 * nothing here allocates memory or builds a text for one.
 */

import type { Clock } from '../clock.js';
import { Activity } from './activity.js';
import type { MethodName, RequestTrace, Tracer } from './tracer.js';

/** The upper bounds of the buckets, milliseconds: 0.125 to 8192. They include those of etcd. */
export const bucketBoundsMillis: readonly number[] = Array.from(
  { length: 17 },
  (_, at) => (1 << at) / 8,
);

/** Counts durations in buckets. */
export class Histogram {
  /** One for each bound, and one for the rest. Each has only its own durations. */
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

/** What the end of a request needs from its beginning. */
export type Begun = number | RequestTrace;

/** The requests of one method. */
export class RequestMeter {
  readonly name: MethodName;
  started = 0;
  succeeded = 0;
  /** By the name of the error. */
  readonly failed = new Map<string, number>();
  readonly durations = new Histogram();
  readonly #clock: Pick<Clock, 'monotonicMillis'>;
  readonly #tracer: Tracer | undefined;

  constructor(name: MethodName, clock: Pick<Clock, 'monotonicMillis'>, tracer?: Tracer) {
    this.name = name;
    this.#tracer = tracer;
    this.#clock = clock;
  }

  /** A request begins. @param headers see `Tracer.begin` */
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

/** All meters of a server. They outlast its replicas. */
export class Meters {
  /** Writes to the log, each with its sync. */
  readonly syncs = new Histogram();
  /** Batches of entries that were applied together. */
  readonly applies = new Histogram();
  leaderChanges = 0;
  /** Commands of this server's clients that did not reach the state machine, or may not have. */
  failedProposals = 0;
  /** Of messages between servers, without framing and encryption. */
  peerBytesSent = 0;
  peerBytesReceived = 0;
  /** Length of the files that are kept only for their stream records. */
  archiveBytes = 0;
  /** Bytes that the cleaner of these files has written, and bytes that it has deleted. */
  cleanerCopiedBytes = 0;
  cleanerFreedBytes = 0;
  readonly activity: Activity;
  /** Undefined: traces are off. */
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

  /** The meter of a method. Keep it, instead of asking for each request. */
  method(name: MethodName): RequestMeter {
    const key = `${name.protocol} ${name.service} ${name.method}`;
    const meter = this.#methods.get(key) ?? new RequestMeter(name, this.#clock, this.tracer);
    this.#methods.set(key, meter);
    return meter;
  }

  /** For a protocol without services: returns the meter of a method, by one of a fixed set of
   * names. It is fast enough for each request. */
  protocol(protocol: MethodName['protocol']): (method: string) => RequestMeter {
    const known = new Map<string, RequestMeter>();
    return (method) => {
      let meter = known.get(method);
      if (meter === undefined) {
        meter = this.method({ protocol, service: '', method, type: 'unary' });
        known.set(method, meter);
      }
      return meter;
    };
  }
}
