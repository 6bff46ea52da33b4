/**
 * Connects OpenTelemetry's library to a server. Its exporters read their variables `OTEL_*`
 * themselves, but its sampler and its batches do not.
 *
 * Invariants: nothing is registered globally, so a program that embeds a server keeps its own
 * traces. A collector that fails delays no request, and the server's stop only by a second.
 */

import { getNumberFromEnv, getStringFromEnv } from '@opentelemetry/core';
import { OTLPTraceExporter as JsonExporter } from '@opentelemetry/exporter-trace-otlp-http';
import { OTLPTraceExporter as ProtobufExporter } from '@opentelemetry/exporter-trace-otlp-proto';
import {
  defaultResource,
  detectResources,
  resourceAttributesEnvDetector,
  resourceFromAttributes,
  serviceNameEnvDetector,
} from '@opentelemetry/resources';
import {
  BatchSpanProcessor,
  ParentBasedSampler,
  type Sampler,
  type SpanExporter,
  TraceIdRatioBasedSampler,
  TracerProvider,
} from '@opentelemetry/sdk-trace';
import type { Log } from '../../../core/base/log.ts';
import type { Tracer } from '../../../core/base/metrics/tracer.ts';
import { nodeClock, waitAtMost } from '../../../core/base/node-clock.ts';
import { programVersion } from '../program-version.ts';
import type { ServerConfig } from '../settings/config.ts';
import { SpanTracer } from './span-tracer.ts';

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
  const provider = new TracerProvider({
    resource: defaultResource()
      .merge(own)
      .merge(
        detectResources({ detectors: [resourceAttributesEnvDetector, serviceNameEnvDetector] }),
      ),
    sampler: chosenSampler(),
    spanProcessors: [batchesFor(withWarnings(exporter, log))],
  });
  return {
    tracer: new SpanTracer(provider.getTracer('quorate', programVersion()), nodeClock),
    stop: () => waitAtMost(nodeClock, flushMillisMax, provider.shutdown()).catch(() => {}),
  };
}

/** The sampler that `OTEL_TRACES_SAMPLER` names. An unknown name means the default. */
function chosenSampler(): Sampler {
  const name = getStringFromEnv('OTEL_TRACES_SAMPLER')?.trim().toLowerCase() ?? '';
  const given = getNumberFromEnv('OTEL_TRACES_SAMPLER_ARG') ?? 1;
  const ratios = new Map([
    ['always_on', 1],
    ['always_off', 0],
    ['traceidratio', given >= 0 && given <= 1 ? given : 1],
  ]);
  const root = new TraceIdRatioBasedSampler(ratios.get(name.replace(/^parentbased_/, '')) ?? 1);
  return ratios.has(name) ? root : new ParentBasedSampler({ root });
}

/** The batches that `OTEL_BSP_*` configure, with the defaults of OpenTelemetry's specification. */
function batchesFor(exporter: SpanExporter): BatchSpanProcessor {
  return new BatchSpanProcessor({
    exporter,
    maxExportBatchSize: getNumberFromEnv('OTEL_BSP_MAX_EXPORT_BATCH_SIZE') ?? 512,
    maxQueueSize: getNumberFromEnv('OTEL_BSP_MAX_QUEUE_SIZE') ?? 2048,
    scheduledDelayMillis: getNumberFromEnv('OTEL_BSP_SCHEDULE_DELAY') ?? 5000,
    exportTimeoutMillis: getNumberFromEnv('OTEL_BSP_EXPORT_TIMEOUT') ?? 30_000,
  });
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
