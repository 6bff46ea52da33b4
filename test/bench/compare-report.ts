/**
 * What the comparison prints: tables in Markdown that also read well on a terminal, ready for
 * docs/performance.md. Each figure is the median of the rounds, with their spread. A round without
 * an answer has a rate, which is none, and neither a latency nor a cost.
 */

import { counted } from '../demo/teller.js';
import { otherSizes, sizeLoads } from './compare-points.js';
import { type CompareRow, type Facts, factNames } from './compare-rounds.js';
import type { System } from './load-client.js';
import type { Contender } from './peers/cluster.js';
import { medianOf, type Point, pressureOf, type Sample, spreadOf } from './points.js';

type Cells = readonly string[];

/** Throughput and latency of every load, and how Quorate stands to the best of the others. */
export function loadTable(rows: readonly CompareRow[], contenders: readonly Contender[]): string {
  const head = [
    'load',
    'servers',
    'clients',
    'outstanding',
    ...contenders.map(({ name }) => `${name}: /s ± spread, p50 / p99 ms`),
    'rate to the best peer',
    'p99 to the best peer',
    'share of the skeleton',
  ];
  const lines = loadsOf(rows).map((found) => {
    const { point, servers } = found[0] as CompareRow;
    const of = (system: string): readonly Sample[] =>
      found.find((row) => row.system === system)?.samples ?? [];
    const isPaced = point.beginsPerSecond !== undefined;
    return [
      point.name,
      `${servers}`,
      `${point.clients ?? servers}`,
      pressureOf(point),
      ...contenders.map(({ system }) => performanceOf(of(system), point)),
      isPaced ? '–' : ratio(found, rateOf, Math.max),
      ratio(found, (samples) => medianOf(answered(samples).map(({ p99 }) => p99)), Math.min),
      isPaced ? '–' : shareOfSkeleton(found),
    ];
  });
  return markdown(head, lines);
}

/** What an operation costs: CPU time of all servers together, and of the load's process. */
export function costTable(rows: readonly CompareRow[], contenders: readonly Contender[]): string {
  const head = [
    'load',
    'servers',
    'clients',
    'outstanding',
    ...contenders.map(({ name }) => `${name}: servers / client µs`),
    "servers' µs to the best peer",
    'share of a core that the clients take',
  ];
  const lines = loadsOf(rows).map((found) => {
    const { point, servers } = found[0] as CompareRow;
    const of = (system: string): readonly Sample[] =>
      found.find((row) => row.system === system)?.samples ?? [];
    const costs = (all: readonly Sample[]): string => {
      const samples = answered(all);
      if (samples.length === 0) return '–';
      const client = medianOf(samples.map(({ clientMicros }) => clientMicros));
      return [serverMicrosOf(samples), client]
        .map((one) => (Number.isNaN(one) ? '–' : (one / point.batchRecords).toFixed(1)))
        .join(' / ');
    };
    const shareOf = (samples: readonly Sample[]): string => {
      if (samples.length === 0) return '–';
      const cores = samples.map(({ cpuMicros, seconds }) => cpuMicros / 1e6 / seconds);
      return `${Math.round(medianOf(cores) * 100)} %`;
    };
    return [
      point.name,
      `${servers}`,
      `${point.clients ?? servers}`,
      pressureOf(point),
      ...contenders.map(({ system }) => costs(of(system))),
      ratio(found, serverMicrosOf, Math.min),
      contenders.map(({ system }) => shareOf(of(system))).join(' / '),
    ];
  });
  return markdown(head, lines);
}

/** Throughput of larger clusters as a share of that of three servers of the same system. */
export function sizeTable(rows: readonly CompareRow[], contenders: readonly Contender[]): string {
  const growing = contenders.filter(({ takes }) => takes('join'));
  const rateAt = (wanted: string, size: number, load: Point): number => {
    const isIt = ({ system, servers, point }: CompareRow): boolean =>
      system === wanted && servers === size && point === load;
    return rateOf(rows.find(isIt)?.samples ?? []);
  };
  const lines = otherSizes.flatMap((size) =>
    sizeLoads.map((load) => [
      load.name,
      `${load.outstanding}`,
      `${size}`,
      ...growing.map(({ system }) =>
        shareText(rateAt(system, size, load), rateAt(system, 3, load)),
      ),
    ]),
  );
  const head = ['rate to that of 3 servers', 'outstanding', 'servers'];
  return markdown([...head, ...growing.map(({ name }) => name)], lines);
}

/** Everything beside the loads: least, median and most of all times it was measured. */
export function factTable(facts: Facts, contenders: readonly Contender[]): string {
  const head = [
    'least / median / most',
    'unit',
    ...contenders.map(({ name }) => name),
    'median to the best peer',
    'times each',
  ];
  const lines = Object.entries(factNames).flatMap(([fact, [name, unit]]) => {
    const of = (system: System): readonly number[] =>
      facts[system][fact as keyof typeof factNames] ?? [];
    const measured = contenders.map(({ system }) => system).filter((one) => of(one).length > 0);
    if (measured.length === 0) return [];
    const shown = (values: readonly number[]): string => {
      if (values.length === 0) return '–';
      const three = [Math.min(...values), medianOf(values), Math.max(...values)];
      return three.map((one) => (one < 10 ? one.toFixed(1) : counted(Math.round(one)))).join(' / ');
    };
    const peers = measured.filter(isPeer).map((system) => medianOf(of(system)));
    const cells = contenders.map(({ system }) => shown(of(system)));
    const times = Math.min(...measured.map((system) => of(system).length));
    const share = shareText(medianOf(of('quorate')), Math.min(...peers));
    return [[name, unit, ...cells, share, `${times}`]];
  });
  return markdown(head, lines);
}

/** Rows of one load, one for each system. */
function loadsOf(rows: readonly CompareRow[]): readonly (readonly CompareRow[])[] {
  const loads = new Map<Point, Map<number, CompareRow[]>>();
  for (const row of rows) {
    const sizes = loads.get(row.point) ?? new Map<number, CompareRow[]>();
    loads.set(row.point, sizes);
    sizes.set(row.servers, [...(sizes.get(row.servers) ?? []), row]);
  }
  return [...loads.values()]
    .flatMap((sizes) => [...sizes.values()])
    .sort(([one], [other]) => (one?.servers ?? 0) - (other?.servers ?? 0));
}

/** Records a second, with their spread, and latencies of whole operations. */
function performanceOf(samples: readonly Sample[], { batchRecords }: Point): string {
  if (samples.length === 0) return '–';
  const known = answered(samples);
  if (known.length === 0) return 'no answer';
  const millis = (value: (sample: Sample) => number): string =>
    (medianOf(known.map(value)) / 1000).toFixed(2);
  const spread = `± ${Math.round(spreadOf(known.map(({ perSecond }) => perSecond)) * 100)} %`;
  const latency = `${millis(({ p50 }) => p50)} / ${millis(({ p99 }) => p99)}`;
  const silent = samples.length - known.length;
  const rate = counted(Math.round(rateOf(samples) * batchRecords));
  return `${rate} ${spread}, ${latency}${silent > 0 ? `; ${silent} × no answer` : ''}`;
}

function answered(samples: readonly Sample[]): readonly Sample[] {
  return samples.filter(({ operations }) => operations > 0);
}

function rateOf(samples: readonly Sample[]): number {
  return medianOf(samples.map(({ perSecond }) => perSecond));
}

/** Quorate's figure by that of the best peer that has one; `best` chooses among the peers. */
function ratio(
  found: readonly CompareRow[],
  value: (samples: readonly Sample[]) => number,
  best: (...values: number[]) => number,
): string {
  const ours = found.filter(({ system }) => system.startsWith('quorate'));
  const own = (ours.find(({ system }) => system === 'quorate') ?? ours[0])?.samples ?? [];
  const peers = found
    .filter(({ system }) => isPeer(system))
    .map(({ samples }) => value(samples))
    .filter((one) => one > 0);
  return shareText(value(own), best(...peers));
}

function shareOfSkeleton(found: readonly CompareRow[]): string {
  const of = (wanted: string): number =>
    rateOf(found.find(({ system }) => system === wanted)?.samples ?? []);
  return shareText(of('quorate'), of('skeleton'));
}

function serverMicrosOf(samples: readonly Sample[]): number {
  return medianOf(answered(samples).map(({ serverMicros }) => serverMicros ?? Number.NaN));
}

function isPeer(system: string): boolean {
  return system === 'etcd' || system === 'zookeeper';
}

/** One figure by another; a dash where one of them is missing or there is nothing to divide by. */
function shareText(one: number, other: number): string {
  return Number.isFinite(one / other) && Number.isFinite(other)
    ? `${(one / other).toFixed(2)}×`
    : '–';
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
