/**
 * Carries OpenTelemetry's context from a caller or a sender to the run of its method, which gets a
 * span. The program's own SDK records the spans, and its propagator writes the context.
 *
 * Invariant: without an SDK, nothing is added to a request or to a send.
 */

import * as otel from '@opentelemetry/api';
import * as v from 'valibot';

/** The largest context that is carried, characters. That is W3C's limit for baggage, and it fits
 * beside the largest argument. */
const charsMax = 8192;

/** The schema of a context, as its propagator writes it into headers. */
export const carrier = v.record(v.string(), v.string());

/** A context on its way. */
export type Carrier = v.InferOutput<typeof carrier>;

/** The context of the running code; undefined: it has none. */
export function activeCarrier(): Carrier | undefined {
  const context = otel.context.active();
  if (context === otel.ROOT_CONTEXT) return undefined;
  const candidates = [() => context, () => otel.propagation.deleteBaggage(context)];
  for (const candidate of candidates) {
    const written: Carrier = {};
    otel.propagation.inject(candidate(), written);
    const chars = charsOf(written);
    if (chars <= charsMax) return chars === 0 ? undefined : written;
  }
  return undefined;
}

/** The size of a context, characters. */
export function charsOf(written: Carrier | undefined): number {
  return written === undefined ? 0 : Object.entries(written).flat().join('').length;
}

/** What the span of a run says. */
export interface Traced {
  readonly kind: 'call' | 'send' | 'alarm';
  /** The set and the method. */
  readonly name: string;
  readonly id: string;
  readonly parent: Carrier | undefined;
}

/** The span of one run. */
export interface RunSpan {
  /** Runs the program's code, whose own spans and calls then belong to this one. */
  within<Result>(code: () => Result): Result;
  /** @param error the code of the run's failure; null: it has not failed */
  end(error: string | null): void;
}

const kinds = {
  call: otel.SpanKind.SERVER,
  send: otel.SpanKind.CONSUMER,
  alarm: otel.SpanKind.INTERNAL,
};

/** Begins the span of a run. Null: the program has no SDK for traces. */
export function beginSpan({ kind, name, id, parent }: Traced): RunSpan | null {
  // The active context is that of the host's own setup, which has nothing to do with this run.
  const root = otel.ROOT_CONTEXT;
  const above = parent === undefined ? root : otel.propagation.extract(root, parent);
  const attributes = { 'rpc.system.name': 'quorate', 'rpc.method': name, 'quorate.entity.id': id };
  // A tracer that is kept would miss an SDK that starts later.
  const tracer = otel.trace.getTracer('quorate');
  const span = tracer.startSpan(name, { kind: kinds[kind], attributes }, above);
  if (!otel.isSpanContextValid(span.spanContext())) return null;
  return {
    within: (code) => otel.context.with(otel.trace.setSpan(above, span), code),
    end(error) {
      if (error !== null) {
        span.setAttribute('error.type', error).setStatus({ code: otel.SpanStatusCode.ERROR });
      }
      span.end();
    },
  };
}
