/**
 * What the comparison measures for a row, and how it judges the figures.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { type MeasurementId, measurements } from './compare-measurements.ts';
import { comparisonsOf, readRoundOptions, trialsOf } from './compare-plan.ts';
import { comparisonTable } from './compare-report.ts';
import type { Result } from './compare-rounds.ts';
import { rows } from './compare-rows.ts';
import { figuresInReport } from './etcd-benchmark.ts';
import { type System, systems } from './load-client.ts';
import type { Figure } from './points.ts';
import { Settings } from './settings.ts';

function trialsFor(ONLY: string): readonly string[] {
  const comparisons = comparisonsOf(readRoundOptions(new Settings({ ONLY })));
  return trialsOf(comparisons, systems).map(({ system, ids }) => `${system}: ${ids.join(' ')}`);
}

/** @param values of each round; null: it has failed */
function found(id: MeasurementId, system: System, figure: Figure, values: (number | null)[]) {
  return values.flatMap((value, round): Result[] =>
    value === null ? [] : [{ id, system, round, figures: { [figure]: value } }],
  );
}

/** The cells of each line of the table, without its name. */
function judged(row: keyof typeof rows, ...results: Result[][]): readonly string[] {
  const [, , ...lines] = comparisonTable(rows[row], results.flat()).split('\n');
  return lines.map((line) =>
    line
      .split(/ *\| */)
      .slice(2, -1)
      .join(' | '),
  );
}

test('a single row starts only the clusters that it needs, and rows share them', () => {
  assert.equal(trialsFor('range'), ['quorate-etcd: range', 'etcd: range']);
  assert.equal(trialsFor('range,watchers'), ['quorate-etcd: event range', 'etcd: event range']);
  const sizes = ['writes256', 'servers5', 'servers7'];
  assert.equal(
    trialsFor('sizes'),
    sizes.flatMap((id) => [`quorate: ${id}`, `etcd: ${id}`]),
  );
});

test('each measurement belongs to a row', () => {
  const words = trialsFor(Object.keys(rows).join()).join(' ').split(' ');
  assert.equal(
    Object.keys(measurements).filter((id) => !words.includes(id)),
    [],
  );
});

test('a goal is judged by the median ratio to the better peer, of the rounds that have all', () => {
  const lines = judged(
    'clients',
    found('writers100', 'quorate', 'rate', [999, 300, 180, 400, 0, 260]),
    found('writers100', 'etcd', 'rate', [null, 100, 100, 100, 100, 100]),
    found('writers100', 'zookeeper', 'rate', [50, 50, 50, 400, 50, 50]),
    found('writers1000', 'quorate', 'rate', [900]),
    found('writers1000', 'etcd', 'rate', [100]),
  );
  assert.equal(lines, ['260 | 100 (the better peer) | 1.80 (0.00 to 3.00) | ≥ 2: missed']);
});

test('a peer that has answered nothing is not beaten', () => {
  const own = found('sync', 'quorate-zookeeper', 'rate', [50, 50]);
  const lines = judged('sync', own, found('sync', 'zookeeper', 'rate', [0, 100]));
  assert.equal(lines, ['50.0 | 100 (ZooKeeper) | 0.50 (0.50 to 0.50) | ≥ 1: missed']);
});

test('for a time, less is better', () => {
  const own = found('write', 'quorate', 'p50', [1, 1, 3]);
  const lines = judged('single', own, found('write', 'zookeeper', 'p50', [2, 2, 2]));
  assert.equal(lines, ['1.00 | 2.00 (ZooKeeper) | 0.50 (0.50 to 1.50) | ≤ 1: reached']);
  const restarts = found('restart', 'quorate', 'seconds', [4, 6, 7]);
  assert.equal(judged('restart', restarts), ['6.00 (4.00 to 7.00) |  |  | ≤ 5: missed']);
});

test("a report of etcd's benchmark counts only if no request has failed", () => {
  const report = '  Requests/sec:\t812.5\n  50% in 0.0100 secs.\n  99% in 0.2500 secs.\n';
  assert.equal(figuresInReport(report), { rate: 812.5, p50: 10, p99: 250 });
  assert.throws(() => figuresInReport(`${report}Error distribution:\n  [3]\ttimed out\n`));
  assert.throws(() => figuresInReport(''));
});

test.run();
