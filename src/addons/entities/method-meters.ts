/**
 * Measures the runs of one host: for `metrics()`, for the program's SDK of OpenTelemetry, and for
 * `quorate top`.
 *
 * Invariant: the number of series is fixed by the host's own methods, whatever callers name.
 */

import * as otel from '@opentelemetry/api';
import type { ClientCore } from '../../service/client/core.ts';
import type { MethodMetrics } from './entity-shapes.ts';
import type { Outcome } from './protocol.ts';
import { beginSpan, type RunSpan, type Traced } from './traces.ts';

/** The bounds of the histogram's buckets, seconds. The SDK's own are meant for milliseconds. */
const bounds = [0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 300];

interface Series {
  /** The set and the method. */
  readonly name: string;
  readonly attributes: otel.Attributes;
  readonly totals: { -readonly [Key in keyof MethodMetrics]: number };
}

/** What the meters need of a task. */
interface Measured {
  readonly kind: Traced['kind'];
  readonly method: string | null;
  readonly trace?: Traced['parent'];
}

/** A run that is being measured. */
interface Measurement {
  /** Null: the program has no SDK for traces. */
  readonly span: RunSpan | null;
  /** @param awaitedMillis for how long the run has awaited other entities */
  end(outcome: Outcome, awaitedMillis: number): void;
}

/** The meters of the methods of one set. */
export class MethodMeters {
  readonly #core: ClientCore;
  /** By method; null stands for the alarm. */
  readonly #series = new Map<string | null, Series>();
  readonly #unknown: Series;
  #provider: otel.MeterProvider | undefined;
  #histogram: otel.Histogram | undefined;

  constructor(core: ClientCore, set: string, methods: Iterable<string>) {
    const seriesOf = (method: string): Series => ({
      name: `${set}/${method}`,
      attributes: { 'quorate.entity.set': set, 'quorate.entity.method': method },
      totals: { callsTotal: 0, errorsTotal: 0, millisTotal: 0 },
    });
    this.#core = core;
    for (const method of methods) this.#series.set(method, seriesOf(method));
    this.#series.set(null, seriesOf('(alarm)'));
    this.#unknown = seriesOf('(unknown)');
  }

  /** The totals of the methods that have run. */
  totals(): Record<string, MethodMetrics> {
    const used = [...this.#series.values(), this.#unknown].filter((one) => one.totals.callsTotal);
    return Object.fromEntries(
      used.map(({ attributes, totals }) => [attributes['quorate.entity.method'], { ...totals }]),
    );
  }

  /** Begins to measure a run of a task at the entity with this id. */
  begin({ kind, method, trace }: Measured, id: string): Measurement {
    const { clock, program } = this.#core;
    const series = this.#series.get(method) ?? this.#unknown;
    const span = beginSpan({ kind, name: series.name, id, parent: trace });
    const beganAtMillis = clock.monotonicMillis();
    const end: Measurement['end'] = (outcome, awaitedMillis) => {
      const millis = clock.monotonicMillis() - beganAtMillis;
      const error = 'failed' in outcome ? outcome.failed.code : null;
      span?.end(error);
      this.#count(series, millis, error);
      // A method that awaits a slow entity must not make its own program look slow.
      program.workload.ran(series.name, millis - awaitedMillis);
    };
    return { span, end };
  }

  /** Counts a call of a method that the host lacks. */
  lacked(): void {
    this.#count(this.#unknown, 0, 'NOT_FOUND');
  }

  #count({ totals, attributes }: Series, millis: number, error: string | null): void {
    totals.callsTotal += 1;
    totals.millisTotal += millis;
    if (error !== null) totals.errorsTotal += 1;
    const labels = error === null ? attributes : { ...attributes, 'error.type': error };
    this.#durations().record(millis / 1000, labels);
  }

  /** An SDK may start after the host, and an instrument from before would record nothing. */
  #durations(): otel.Histogram {
    const provider = otel.metrics.getMeterProvider();
    if (this.#histogram === undefined || provider !== this.#provider) {
      this.#provider = provider;
      this.#histogram = provider.getMeter('quorate').createHistogram('quorate.entity.duration', {
        description: 'How long the methods of entities run.',
        unit: 's',
        advice: { explicitBucketBoundaries: bounds },
      });
    }
    return this.#histogram;
  }
}
