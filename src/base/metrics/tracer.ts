/**
 * What the parts of a server report for its traces. `server/traces` makes spans from it. Without
 * traces there is no tracer. Source: docs/adr/0033.
 *
 * Invariant: a tracer gets names of methods, numbers and times, but no keys, values or records.
 */

/** The names of a method, as the labels of its metrics. */
export interface MethodName {
  /** `grpc` includes its JSON form. */
  readonly protocol: 'grpc' | 'batch' | 'zookeeper';
  readonly service: string;
  readonly method: string;
  /** gRPC's names. The duration of a stream is not measured. */
  readonly type: 'unary' | 'server_stream' | 'bidi_stream';
}

/** A request that is traced. It may be dropped without an end. */
export interface RequestTrace {
  /** Monotonic milliseconds. */
  readonly begunAt: number;
  /** @param error its name in the protocol; null: the request succeeded */
  end(error: string | null): void;
}

/** Times are monotonic milliseconds, and indexes are those of log entries. */
export interface Tracer {
  /** A request begins. @param headers of HTTP: name, value, name, … @returns null: not sampled */
  begin(name: MethodName, headers: readonly string[]): RequestTrace | null;
  /** The last `count` entries up to `last` go to the disk. @returns what to call when they are
   * durable */
  writing(last: number, count: number): () => void;
  /** This server has learned that all entries up to this one are committed. */
  committed(index: number): void;
  /** The machine begins to apply an entry. Requests that end before `idle` have waited for it. */
  applying(index: number): void;
  /** The reply of an entry is passed on. Requests that end before `idle` have waited for it. */
  replying(index: number): void;
  /** A read index is applied. Requests that end before `idle` have waited for it. */
  reading(index: number, askedAt: number): void;
  /** Ends `applying`, `replying` or `reading`. */
  idle(): void;
}
