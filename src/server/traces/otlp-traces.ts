/**
 * Connects OpenTelemetry's library to a server. The library reads its variables `OTEL_*` itself.
 *
 * Invariants: nothing is registered globally, so a program that embeds a server keeps its own
 * traces. A collector that fails delays no request, and the server's stop only by a second.
 */

import { OTLPTraceExporter as JsonExporter } from '@opentelemetry/exporter-trace-otlp-http';
import { OTLPTraceExporter as ProtobufExporter } from '@opentelemetry/exporter-trace-otlp-proto';
import {
  defaultResource,
  detectResources,
  envDetector,
  resourceFromAttributes,
} from '@opentelemetry/resources';
import {
  BasicTracerProvider,
  BatchSpanProcessor,
  type SpanExporter,
} from '@opentelemetry/sdk-trace-base';
import type { Log } from '../../base/log.js';
import type { Tracer } from '../../base/metrics/tracer.js';
import { nodeClock, waitAtMost } from '../../base/node-clock.js';
import { programVersion } from '../program-version.js';
import type { ServerConfig } from '../settings/config.js';
import { SpanTracer } from './span-tracer.js';

/** How long a stopping server waits for the trace collector, milliseconds. The whole stop may take
 * 3 s. */
const flushMillisMax = 1000;

/** The traces of a server. */
export interface Traces {
  readonly tracer: Tracer;
  /** Sends the spans that wait. It never rejects. */
  stop(): Promise<void>;
}

/** Starts the export of a server's traces, as the variables `OTEL_*` configure it. */
export function startTraces(
  { id, cluster }: ServerConfig,
  protocol: 'http/protobuf' | 'http/json',
  log: Log,
): Traces {
  const own = resourceFromAttributes({
    'service.name': 'quorate',
    'service.version': programVersion(),
    'service.instance.id': id,
    'quorate.cluster.name': cluster ?? undefined,
  });
  const exporter = protocol === 'http/json' ? new JsonExporter() : new ProtobufExporter();
  const provider = new BasicTracerProvider({
    resource: defaultResource()
      .merge(own)
      .merge(detectResources({ detectors: [envDetector] })),
    spanProcessors: [new BatchSpanProcessor(withWarnings(exporter, log))],
  });
  return {
    tracer: new SpanTracer(provider.getTracer('quorate', programVersion()), nodeClock),
    stop: () => waitAtMost(nodeClock, flushMillisMax, provider.shutdown()).catch(() => {}),
  };
}

/** Wraps an exporter, so that the first of consecutive failures is logged. OpenTelemetry's library
 * itself logs nothing. */
function withWarnings(exporter: SpanExporter, log: Log): SpanExporter {
  let isFailing = false;
  return {
    export: (spans, done) =>
      exporter.export(spans, (result) => {
        if (result.error !== undefined && !isFailing) {
          const reason = result.error.message;
          log.warn({ reason }, 'traces are lost: check the collector and its OTEL_* variables');
        }
        isFailing = result.error !== undefined;
        done(result);
      }),
    shutdown: () => exporter.shutdown(),
  };
}
