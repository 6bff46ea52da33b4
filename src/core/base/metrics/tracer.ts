/**
 * What the parts of a server report for its traces. `service/server/traces` makes spans from these
 * reports. Without traces there is no tracer. Source: docs/adr/0033.
 *
 * Invariant: a tracer gets names of methods, numbers and times, but no keys, values or records.
 */

/** The names of a method, as the labels of its metrics. */
export interface MethodName {
  /** The protocol of the request. `grpc` includes the JSON gateway. `batch` is a call within the
   * client library's multiplexed stream. */
  readonly protocol: 'grpc' | 'batch' | 'zookeeper';
  readonly service: string;
  readonly method: string;
  /** The kind of call, in gRPC's terms. Durations are measured only for unary calls. */
  readonly type: 'unary' | 'server_stream' | 'bidi_stream';
}

/** A request that is traced. A trace may be abandoned without a call of `end`. */
export interface RequestTrace {
  /** When the request began, monotonic milliseconds. */
  readonly begunAt: number;
  /** Ends the trace.
   * @param error the error's name in the request's protocol; null: the request succeeded */
  end(error: string | null): void;
}

/** Receives the events from which request traces are built. Times are monotonic milliseconds, and
 * indexes are positions in the Raft log. */
export interface Tracer {
  /** A request begins. @param headers of HTTP: name, value, name, … @returns null: not sampled */
  begin(name: MethodName, headers: readonly string[]): RequestTrace | null;
  /** The last `count` entries up to `last` go to the disk. @returns what to call when they are
   * durable */
  writing(last: number, count: number): () => void;
  /** This server has learned that all entries up to `index` are committed. */
  committed(index: number): void;
  /** The state machine begins to apply an entry. Requests that end between this call and `idle` are
   * traced as having waited for that entry. */
  applying(index: number): void;
  /** The reply to an entry's command is being delivered. Requests that end between this call and
   * `idle` are traced as having waited for that entry. */
  replying(index: number): void;
  /** The state machine has reached a read index that was requested at `askedAt`. Requests that end
   * between this call and `idle` are traced as having waited for that read index. */
  reading(index: number, askedAt: number): void;
  /** Ends `applying`, `replying` or `reading`. */
  idle(): void;
}
