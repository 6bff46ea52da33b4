/**
 * What the comparison prints: tables in Markdown that also read well on a terminal, and a chart.
 * Each figure is the median of the rounds. A ratio is formed within each round, so that both of its
 * figures come from the same minutes.
 */

import { counted } from '../demo/teller.ts';
import { type MeasurementId, measurements } from './compare-measurements.ts';
import type { Result } from './compare-rounds.ts';
import type { Comparison, Look } from './compare-rows.ts';
import type { Contender } from './peers/cluster.ts';
import { barChart } from './plots.ts';
import { type Figure, medianOf } from './points.ts';

type Cells = readonly string[];

/** The rounds that have all figures of a comparison. Without a peer, the ratio is the figure. */
function roundsOf({ own, other }: Comparison, results: readonly Result[]) {
  const rounds = [...new Set(results.map(({ round }) => round))].map((round) => {
    const look: Look = (id, system, figure) =>
      results.find((one) => one.round === round && one.id === id && one.system === system)?.figures[
        figure
      ] ?? Number.NaN;
    return { own: own(look), other: other?.figure(look) ?? 1 };
  });
  const ratios = rounds.map((round) => ({ ...round, ratio: round.own / round.other }));
  // A peer that has answered nothing is not beaten: its round has failed.
  return ratios.filter(
    ({ own, other }) => !Number.isNaN(own) && other > 0 && other < Number.POSITIVE_INFINITY,
  );
}

/** Each comparison that was measured, and whether it has reached its goal, if any has one. */
export function comparisonTable(all: readonly Comparison[], results: readonly Result[]): string {
  const lines = all.flatMap((comparison) => {
    const { name, better, other, goal } = comparison;
    const rounds = roundsOf(comparison, results);
    if (rounds.length === 0) return [];
    const ratios = rounds.map(({ ratio }) => ratio);
    const isPartial = rounds.length < new Set(results.map(({ round }) => round)).size;
    const label = isPartial ? `${name} (only ${rounds.length} of the rounds)` : name;
    const median = medianOf(ratios);
    const [least, most] = [Math.min(...ratios), Math.max(...ratios)].map(shown);
    const range = `${shown(median)} (${least} to ${most})`;
    const [own, theirs] = [rounds.map((one) => one.own), rounds.map((one) => one.other)];
    const figures = other
      ? [shown(medianOf(own)), `${shown(medianOf(theirs))} (${other.name})`, range]
      : [range, '', ''];
    if (goal === undefined) return [[label, ...figures, '']];
    const isReached = better === 'more' ? median >= goal : median <= goal;
    const verdict = `${better === 'more' ? '≥' : '≤'} ${goal}: ${isReached ? 'reached' : 'missed'}`;
    return [[label, ...figures, verdict]];
  });
  const head = ['load', 'Quorate', 'beside', 'ratio (range)', 'goal'];
  const columns = all.some(({ goal }) => goal !== undefined) ? head.length : head.length - 1;
  const cut = (cells: Cells): Cells => cells.slice(0, columns);
  return markdown(cut(head), lines.map(cut));
}

/** The rate and latency of each load with each system, and the CPU time of one operation. */
export function costTable(results: readonly Result[], contenders: readonly Contender[]): string {
  const columns = {
    rate: 'per second',
    p50: 'median, ms',
    p99: 'p99, ms',
    serversMicros: 'all servers, µs',
    leaderMicros: 'leader, µs',
    threadMicros: 'its busiest thread, µs',
    clientMicros: 'client, µs',
  } satisfies Partial<Record<Figure, string>>;
  const lines = (Object.keys(measurements) as MeasurementId[]).flatMap((id) =>
    contenders.flatMap(({ system, name }) => {
      const found = results.filter((one) => one.id === id && one.system === system);
      if (!found.some(({ figures }) => 'serversMicros' in figures)) return [];
      const cells = (Object.keys(columns) as Figure[]).map((figure) =>
        shown(medianOf(found.map(({ figures }) => figures[figure] ?? Number.NaN))),
      );
      return [[measurements[id].name, name, ...cells]];
    }),
  );
  return lines.length === 0 ? '' : markdown(['load', 'system', ...Object.values(columns)], lines);
}

/** How many times as good as its peer Quorate is in each comparison with one, as SVG. */
export function chartOf(all: readonly Comparison[], results: readonly Result[]): string {
  const bars = all.flatMap((comparison) => {
    const { name, better, other } = comparison;
    const ratios = roundsOf(comparison, results).map(({ ratio }) => ratio);
    if (ratios.length === 0 || !/etcd|ZooKeeper|peer/.test(other?.name ?? '')) return [];
    const label = name.replace(/: per second$|, (ms|MiB|% of a core)$/, '').replaceAll('`', '');
    return [{ label, values: ratios.map((ratio) => (better === 'more' ? ratio : 1 / ratio)) }];
  });
  return barChart('times as good as etcd or ZooKeeper (median and range)', bars);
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
