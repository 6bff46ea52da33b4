/**
 * What the comparison prints: tables in Markdown that also read well on a terminal, and the bars of
 * a chart.
 */

import { counted } from '../demo/teller.ts';
import { type RowId, rows } from './compare-rows.ts';
import type { Finding } from './compare-works.ts';
import type { System } from './load-client.ts';
import type { Contender } from './peers/cluster.ts';
import type { Bar } from './plots.ts';

/** What a row has found with one system. */
export interface Result extends Finding {
  readonly id: RowId;
  readonly system: System;
}

type Cells = readonly string[];
type Named = Pick<Contender, 'system' | 'name'>;

/** A cell has the figure of the minimal client, and then that of the client from npm. */
const clientSuffixes = ['', '-npm'] as const;

const peers = ['etcd', 'zookeeper', 'nats'] as const;

/** The headings, texts and tables of the report. */
export function tablesOf(results: readonly Result[], contenders: readonly Named[]): string[] {
  const report = new Report(results, contenders);
  const both =
    'Of two figures, the first is with the minimal client, the second with that from npm.';
  const sections = [
    ["Quorate's library beside the peers", both, report.library()],
    ['Ratios', "Quorate's library is so many times as good as the peer.", report.ratios()],
    ['Unchanged clients', 'Quorate and the peer get the same clients.', report.apis()],
    [
      'Details',
      'The range is over the slices, losses or servers. CPU times are for one operation.',
      report.details(),
    ],
  ];
  return sections.flatMap(([title, text, table]) =>
    table ? [`## ${title}`, text as string, table] : [],
  );
}

/** For each row and kind of client, Quorate's library beside the best peer. */
export function barsOf(results: readonly Result[], contenders: readonly Named[]): readonly Bar[] {
  return new Report(results, contenders).bars();
}

class Report {
  readonly #results: readonly Result[];
  readonly #contenders: readonly Named[];

  constructor(results: readonly Result[], contenders: readonly Named[]) {
    this.#results = results;
    this.#contenders = contenders;
  }

  library(): string {
    return this.#table(['quorate', 'baseline', ...peers], ['quorate'], (id, system) =>
      this.#figure(id, system),
    );
  }

  ratios(): string {
    return this.#table(['baseline', ...peers], ['quorate'], (id, system) =>
      this.#ratio(id, system),
    );
  }

  apis(): string {
    const columns = (['etcd', 'zookeeper'] as const).flatMap(
      (peer) => [`quorate-${peer}`, `baseline-${peer}`, peer] as const,
    );
    return this.#table(columns, ['quorate-etcd', 'quorate-zookeeper'], (id, system) =>
      this.#figure(id, system),
    );
  }

  details(): string {
    const lines = this.#ids().flatMap((id) =>
      this.#contenders.flatMap(({ system, name }) => {
        const result = this.#find(id, system);
        return result ? [[rows[id].name, name, ...detailsOf(result)]] : [];
      }),
    );
    const costs = ['all servers, µs', 'busiest thread, µs', 'client, µs'];
    const head = ['row', 'system', 'figure', 'range', 'median, ms', 'p99, ms', ...costs];
    return lines.length === 0 ? '' : markdown(head, lines);
  }

  bars(): readonly Bar[] {
    return this.#ids().flatMap((id) =>
      clientSuffixes.flatMap((suffix) => {
        const bars = peers.map((peer) => ({
          label: `${rows[id].name} (${this.#nameOf(`${peer}${suffix}`)})`,
          ratio: this.#ratio(id, `${peer}${suffix}`),
        }));
        const known = bars.filter(({ ratio }) => ratio > 0 && Number.isFinite(ratio));
        return known.toSorted((one, other) => one.ratio - other.ratio).slice(0, 1);
      }),
    );
  }

  /** A table of the rows that have measured one of `own`. It has no empty columns. */
  #table(
    columns: readonly System[],
    own: readonly System[],
    figureOf: (id: RowId, system: System) => number,
  ): string {
    const ids = this.#ids().filter((id) => own.some((system) => this.#find(id, system)));
    const cellOf = (id: RowId, system: System): string => {
      const [minimal, npm] = clientSuffixes.map((suffix) =>
        figureOf(id, `${system}${suffix}` as System),
      ) as [number, number];
      if (!Number.isNaN(npm)) return `${shown(minimal)}; ${shown(npm)}`;
      return Number.isNaN(minimal) ? '' : shown(minimal);
    };
    const filled = columns.filter((system) => ids.some((id) => cellOf(id, system) !== ''));
    if (filled.length === 0) return '';
    const lines = ids.map((id) => [rows[id].name, ...filled.map((system) => cellOf(id, system))]);
    return markdown(['', ...filled.map((system) => this.#nameOf(system))], lines);
  }

  /** How many times as good as this system Quorate's library is. */
  #ratio(id: RowId, system: System): number {
    const ratio = this.#figure(id, 'quorate') / this.#figure(id, system);
    return rows[id].better === 'more' ? ratio : 1 / ratio;
  }

  /** NaN: it was not measured. */
  #figure(id: RowId, system: System): number {
    return this.#find(id, system)?.figure ?? Number.NaN;
  }

  #find(id: RowId, system: System): Result | undefined {
    return this.#results.find((one) => one.id === id && one.system === system);
  }

  #ids(): readonly RowId[] {
    return [...new Set(this.#results.map(({ id }) => id))];
  }

  #nameOf(system: System): string {
    return this.#contenders.find((one) => one.system === system)?.name ?? system;
  }
}

function detailsOf({ figure, parts, sample }: Result): Cells {
  const range = `${shown(Math.min(...parts))} to ${shown(Math.max(...parts))}`;
  const { p50, p99, serverMicros, threadMicros, clientMicros } = sample ?? {};
  const millis = [p50, p99].map((micros) => micros && micros / 1000);
  const costs = [...millis, serverMicros, threadMicros, clientMicros];
  return [
    shown(figure),
    parts.length > 1 ? range : '',
    ...costs.map((one) => (one ? shown(one) : '')),
  ];
}

/** Three digits at least. */
export function shown(figure: number): string {
  if (Number.isNaN(figure)) return '–';
  return figure < 100 ? figure.toFixed(figure < 10 ? 2 : 1) : counted(Math.round(figure));
}

/** A table in Markdown with its columns aligned. */
export function markdown(head: Cells, lines: readonly Cells[]): string {
  const widths = head.map((cell, at) =>
    Math.max(cell.length, ...lines.map((line) => (line[at] ?? '').length)),
  );
  const row = (cells: Cells): string =>
    `| ${cells.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join(' | ')} |`;
  return [row(head), `|${widths.map((width) => '-'.repeat(width + 2)).join('|')}|`]
    .concat(lines.map(row))
    .join('\n');
}
