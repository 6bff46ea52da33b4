/**
 * Writes metrics in Prometheus' text format. The values are counted elsewhere
 * (base/metrics/meters.ts), in a form that costs less for each request than the counters of a
 * library.
 * Source: prometheus.io, "Exposition formats".
 */

import { bucketBoundsMillis, type Histogram } from '../../../core/base/metrics/meters.ts';

/** The labels of one Prometheus time series. */
export type Labels = Readonly<Record<string, string>>;

/** The values of a metric: one value without labels, or one value for each set of labels. */
export type Series<T> = T | readonly (readonly [Labels, T])[];

/** Builds one page of metrics in Prometheus' text format. Each metric's name must be used only
 * once. */
export class Exposition {
  readonly #lines: string[] = [];

  get text(): string {
    return `${this.#lines.join('\n')}\n`;
  }

  gauge(name: string, help: string, series: Series<number | boolean>): void {
    for (const [labels, value] of this.#begin('gauge', name, help, series)) {
      this.#add(name, labels, Number(value));
    }
  }

  counter(name: string, help: string, series: Series<number>): void {
    for (const [labels, value] of this.#begin('counter', name, help, series)) {
      this.#add(name, labels, value);
    }
  }

  /** Adds a histogram. Its times are converted from milliseconds to seconds. */
  histogram(name: string, help: string, series: Series<Histogram>): void {
    for (const [labels, { counts, sumMillis }] of this.#begin('histogram', name, help, series)) {
      let count = 0;
      for (const [at, own] of counts.entries()) {
        const bound = bucketBoundsMillis[at];
        count += own;
        const le = bound === undefined ? '+Inf' : String(bound / 1000);
        this.#add(`${name}_bucket`, { ...labels, le }, count);
      }
      this.#add(`${name}_sum`, labels, sumMillis / 1000);
      this.#add(`${name}_count`, labels, count);
    }
  }

  #begin<T>(type: string, name: string, help: string, series: Series<T>) {
    this.#lines.push(`# HELP ${name} ${help}`, `# TYPE ${name} ${type}`);
    return (Array.isArray(series) ? series : [[{}, series]]) as readonly (readonly [Labels, T])[];
  }

  #add(name: string, labels: Labels, value: number): void {
    const pairs = Object.entries(labels).map(([label, text]) => `${label}="${escaped(text)}"`);
    this.#lines.push(`${name}${pairs.length > 0 ? `{${pairs.join(',')}}` : ''} ${value}`);
  }
}

function escaped(text: string): string {
  return text.replace(/[\\"]/g, '\\$&').replaceAll('\n', '\\n');
}
