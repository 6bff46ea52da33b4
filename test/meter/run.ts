/**
 * Prints the calls of functions and the bytes of heap that each operation costs.
 *
 * Usage: node test/meter/run.ts [--record | FILTER …]
 *   --record  writes the figures of all loads to figures.json
 *   FILTER    only the loads with this in their name, each with its costs by file and function
 */

import { parseArgs } from 'node:util';
import { changePercent, recordedFigures, recordFigures } from './figures.ts';
import { costOf, type Load, loads, measure, perRequest } from './loads.ts';
import { operations } from './operations.ts';
import { type Cost, type Profile, sumOf, totalOf } from './probe.ts';

/** A file or function is listed if it has this share of the calls or of the bytes. */
const listedShareMin = 0.002;

function printRow(calls: number | string, bytes: number | string, text: string): void {
  console.log(`${String(calls).padStart(7)} ${String(bytes).padStart(8)}  ${text}`);
}

function printTotal({ name }: Load, cost: Cost): void {
  const recorded = recordedFigures()[name];
  if (recorded === undefined) return printRow(cost.calls, cost.bytes, name);
  const format = new Intl.NumberFormat('en', {
    signDisplay: 'exceptZero',
    maximumFractionDigits: 1,
  });
  const change = (unit: keyof Cost): string =>
    `${format.format(changePercent(recorded[unit], cost[unit]))} % ${unit}`;
  printRow(cost.calls, cost.bytes, `${name.padEnd(24)} ${change('calls')}, ${change('bytes')}`);
}

/** Prints the files, each with its functions, those with the most calls first. */
function printProfile(load: Load, profile: Profile): void {
  const total = totalOf(profile);
  const isListed = ({ calls, bytes }: Cost): boolean =>
    calls >= total.calls * listedShareMin || bytes >= total.bytes * listedShareMin;
  const listed = (costs: Iterable<readonly [string, Cost]>) =>
    [...costs].filter(([, cost]) => isListed(cost)).sort(([, a], [, b]) => b.calls - a.calls);
  const print = (cost: Cost, text: string): void => {
    const { calls, bytes } = perRequest(cost, load);
    printRow(calls, bytes, text);
  };
  const files = profile.entries().map(([file, all]) => [file, sumOf(all.values())] as const);
  for (const [file, ofFile] of listed(files)) {
    print(ofFile, `  ${file}`);
    for (const [name, cost] of listed(profile.get(file) ?? [])) {
      print(cost, `      ${name || '(without a name)'}`);
    }
  }
}

const { values, positionals: filters } = parseArgs({
  allowPositionals: true,
  options: { record: { type: 'boolean', default: false } },
});
const chosen = loads.filter(({ name }) => filters.some((filter) => name.includes(filter)));
if (filters.length > 0 && (values.record || chosen.length === 0)) {
  const names = Object.keys(operations).join(', ');
  console.error(
    values.record ? 'meter: only all loads can be recorded' : `meter: choose of ${names}`,
  );
  process.exit(2);
}

printRow('calls', 'bytes', 'of one request, and the change since they were recorded');
for (const load of chosen) {
  const profile = await measure(load);
  printTotal(load, perRequest(totalOf(profile), load));
  printProfile(load, profile);
}
if (filters.length === 0) {
  const figures: Record<string, Cost> = {};
  for (const load of loads) {
    const cost = await costOf(load);
    printTotal(load, cost);
    figures[load.name] = cost;
  }
  if (values.record) recordFigures(figures);
}
