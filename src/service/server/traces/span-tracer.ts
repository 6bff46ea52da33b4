/**
 * Makes spans from what a server reports. Requests share log entries, writes and read indexes, so
 * no context travels with them. The tracer keeps the times of the newest entries instead. When a
 * request ends, it adds spans for the entry or the read index that has ended it. Source:
 * docs/adr/0033; OpenTelemetry's semantic conventions for RPC spans.
 *
 * Invariant: the number of traces each second is limited, whatever clients ask for.
 */

import * as otel from '@opentelemetry/api';
import { W3CTraceContextPropagator } from '@opentelemetry/core';
import type { Clock } from '../../../core/base/clock.ts';
import type { MethodName, RequestTrace, Tracer } from '../../../core/base/metrics/tracer.ts';

/** Most traces a second. The limit applies twice: to traces that the server begins, and to traces
 * that clients have begun. With four spans in each trace, the library's queue of 2,048 spans lasts
 * for a collector that takes two seconds. */
const tracesPerSecond = 100;

/** How many of the newest log entries have their times kept. If a request's entry is older when the
 * request ends, its trace has no child spans. */
const entriesKept = 16_384;

/** For each protocol, the error codes that mark a span as failed, because the fault is the
 * server's. For gRPC, OpenTelemetry's conventions list them. */
const serverErrors: Readonly<Record<MethodName['protocol'], RegExp>> = {
  grpc: /^(UNKNOWN|DEADLINE_EXCEEDED|UNIMPLEMENTED|INTERNAL|UNAVAILABLE|DATA_LOSS)$/,
  batch: /^(TIMEOUT|NO_LEADER|LEADER_CHANGED|DISCONNECTED|BEHIND|STOPPING|DISK_FAILED)$/,
  zookeeper: /^(UNIMPLEMENTED|NOT_READ_ONLY)$/,
};

const propagator = new W3CTraceContextPropagator();

const headerGetter: otel.TextMapGetter<readonly string[]> = {
  keys: () => [],
  get: (headers, wanted) => {
    const at = headers.findIndex((name, at) => at % 2 === 0 && name.toLowerCase() === wanted);
    return at === -1 ? undefined : headers[at + 1];
  },
};

/** When a log entry was written, committed and applied at this server. Monotonic milliseconds; 0:
 * not yet. */
interface EntryTimes {
  readonly index: number;
  /** The start and end of the disk write that held the entry, and its number of entries. All
   * entries of one write share this object. */
  readonly write: { readonly from: number; to: number; readonly entries: number };
  committedAt: number;
  applyingAt: number;
  appliedAt: number;
}

/** A phase of a request, such as commit or apply, that becomes a child span. Times are monotonic
 * milliseconds. */
interface Step {
  readonly name: string;
  readonly from: number;
  readonly to: number;
  readonly attributes: otel.Attributes;
  readonly part?: Step;
}

/** A rate limit for traces: `tracesPerSecond` on average, and as many in a burst after a pause. */
class Budget {
  #spentUntil = Number.NEGATIVE_INFINITY;

  allows(now: number): boolean {
    return this.#spentUntil < now;
  }

  spend(now: number): void {
    this.#spentUntil = Math.max(this.#spentUntil, now - 1000) + 1000 / tracesPerSecond;
  }
}

/** Creates the spans of a request when it ends. */
export class SpanTracer implements Tracer {
  readonly #spans: otel.Tracer;
  readonly #clock: Pick<Clock, 'monotonicMillis' | 'wallMillis'>;
  readonly #budgets = { own: new Budget(), continued: new Budget() };
  readonly #entries = new Array<EntryTimes | undefined>(entriesKept).fill(undefined);
  /** The log entry or the read index that the server is handling at this moment. Requests that end
   * now get their child spans from it. */
  #entry: EntryTimes | undefined;
  #readIndex: Step | undefined;

  constructor(spans: otel.Tracer, clock: Pick<Clock, 'monotonicMillis' | 'wallMillis'>) {
    this.#spans = spans;
    this.#clock = clock;
  }

  begin({ protocol, service, method, type }: MethodName, headers: readonly string[]) {
    const context = propagator.extract(otel.ROOT_CONTEXT, headers, headerGetter);
    const budget = this.#budgets[context === otel.ROOT_CONTEXT ? 'own' : 'continued'];
    const begunAt = this.#clock.monotonicMillis();
    if (!budget.allows(begunAt)) return null;
    // The offset from monotonic to wall time is taken once for the whole trace, so that its spans
    // fit together even if the wall clock jumps.
    const offset = this.#clock.wallMillis() - begunAt;
    const system = protocol === 'batch' ? 'quorate' : protocol;
    const name = `${service || system}/${method}`;
    const attributes = { 'rpc.system.name': system, 'rpc.method': name };
    const options = { kind: otel.SpanKind.SERVER, startTime: offset + begunAt, attributes };
    const span = this.#spans.startSpan(name, options, context);
    if (!span.isRecording()) return null;
    budget.spend(begunAt);
    const end: RequestTrace['end'] = (error) => {
      const now = this.#clock.monotonicMillis();
      const steps = type === 'unary' ? this.#steps(begunAt, now) : [];
      for (const step of steps) this.#add(step, span, offset);
      setResult(span, protocol, error);
      span.end(offset + now);
    };
    return { begunAt, end };
  }

  writing(last: number, count: number): () => void {
    const write = { from: this.#clock.monotonicMillis(), to: 0, entries: count };
    for (let index = last - count + 1; index <= last; index++) {
      const entry = { index, write, committedAt: 0, applyingAt: 0, appliedAt: 0 };
      this.#entries[index % entriesKept] = entry;
    }
    return () => {
      write.to = this.#clock.monotonicMillis();
    };
  }

  committed(index: number): void {
    const now = this.#clock.monotonicMillis();
    for (let one = this.#find(index); one?.committedAt === 0; one = this.#find(one.index - 1)) {
      one.committedAt = now;
    }
  }

  applying(index: number): void {
    this.#entry = this.#find(index);
    if (this.#entry !== undefined) this.#entry.applyingAt = this.#clock.monotonicMillis();
  }

  replying(index: number): void {
    const entry = this.#find(index);
    // A server that is behind passes on the leader's reply before it has applied the entry itself.
    // It then has no times for child spans.
    this.#entry = entry?.appliedAt ? entry : undefined;
  }

  reading(index: number, from: number): void {
    const attributes = { 'quorate.log.index': index };
    this.#readIndex = { name: 'read index', from, to: this.#clock.monotonicMillis(), attributes };
  }

  idle(): void {
    if (this.#entry !== undefined) this.#entry.appliedAt ||= this.#clock.monotonicMillis();
    this.#entry = undefined;
    this.#readIndex = undefined;
  }

  #find(index: number): EntryTimes | undefined {
    const entry = this.#entries[index % entriesKept];
    return entry?.index === index ? entry : undefined;
  }

  /** The phases that a request which ends now has gone through, as child spans: read index and
   * read, or commit and apply. */
  #steps(begunAt: number, now: number): readonly Step[] {
    const readIndex = this.#readIndex;
    if (readIndex !== undefined && readIndex.from >= begunAt) {
      return [readIndex, { ...readIndex, name: 'read', from: readIndex.to, to: now }];
    }
    // A request that began after the entry was written has not caused that entry, and must not get
    // its spans.
    if (this.#entry === undefined || this.#entry.write.from < begunAt) return [];
    const { index, write, committedAt, applyingAt, appliedAt } = this.#entry;
    const attributes = { 'quorate.log.index': index };
    const sync = {
      name: 'sync log',
      ...write,
      attributes: { 'quorate.log.entries': write.entries },
    };
    // The other voters can commit an entry before this server's disk has it. The sync has no end
    // yet in that case, and gets no span.
    const part = write.to === 0 ? {} : { part: sync };
    return [
      { name: 'commit', from: write.from, to: committedAt || applyingAt, attributes, ...part },
      { name: 'apply', from: applyingAt, to: appliedAt || now, attributes },
    ];
  }

  #add({ name, from, to, attributes, part }: Step, parent: otel.Span, offset: number): void {
    const context = otel.trace.setSpan(otel.ROOT_CONTEXT, parent);
    const span = this.#spans.startSpan(name, { startTime: offset + from, attributes }, context);
    if (part !== undefined) this.#add(part, span, offset);
    span.end(offset + to);
  }
}

function setResult(span: otel.Span, protocol: MethodName['protocol'], error: string | null): void {
  // The error comes with Go's name of a gRPC code, as in the metrics (`DeadlineExceeded`,
  // `Canceled`). Spans need the standard form (`DEADLINE_EXCEEDED`, `CANCELLED`).
  const name = error === 'Canceled' ? 'Cancelled' : (error ?? 'OK');
  const code = name.replace(/(?<=[a-z])(?=[A-Z])/g, '_').toUpperCase();
  span.setAttribute('rpc.response.status_code', code);
  if (!serverErrors[protocol].test(code)) return;
  span.setAttribute('error.type', code).setStatus({ code: otel.SpanStatusCode.ERROR });
}
