/**
 * The tables of the comparison: what a system that answered nothing leaves of them.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { goalTable } from './compare-goals.js';
import { goalLoads, sizeLoads } from './compare-points.js';
import { costTable, factTable, loadTable, sizeTable } from './compare-report.js';
import { type CompareRow, noFacts } from './compare-rounds.js';
import type { System } from './load-client.js';
import type { Contender } from './peers/cluster.js';
import type { Point } from './points.js';

type Sample = CompareRow['samples'][number];

const point: Point = {
  name: 'append',
  operation: 'append',
  outstanding: 1,
  batchRecords: 1,
  groupRecordsMax: null,
  floor: null,
};

/** One second; 0 operations: nobody answered in it. */
function sample(operations: number, millis: number, round = 0): Sample {
  const micros = operations === 0 ? 0 : millis * 1000;
  return {
    round,
    operations,
    seconds: 1,
    p50: micros,
    p99: micros,
    max: micros,
    cpuMicros: 1000,
    perSecond: operations,
    serverMicros: 1e6 / Math.max(1, operations),
    clientMicros: 1000 / Math.max(1, operations),
  };
}

type Found = Partial<Record<System, readonly Sample[]>>;

/** The cells of the one line of a table, by the names of their columns. */
function cellsOf(
  table: typeof loadTable,
  found: Found,
  load: Point = point,
): ReadonlyMap<string, string> {
  const systems = Object.keys(found) as System[];
  const rows = systems.map((system): CompareRow => {
    return { system, servers: 3, point: load, samples: [...(found[system] ?? [])] };
  });
  const contenders = systems.map((system) => ({ system, name: system }) as Contender);
  const [head = [], , line = []] = table(rows, contenders)
    .split('\n')
    .map((text) => text.split('|').map((cell) => cell.trim()));
  return new Map(head.map((name, at) => [name.split(':')[0] ?? '', line[at] ?? '']));
}

interface Row {
  readonly says: string;
  readonly found: Found;
  readonly rate: string;
  readonly p99: string;
}

const rows: readonly Row[] = [
  {
    says: 'the best of two peers counts, for rate and latency each',
    found: { quorate: [sample(200, 2)], etcd: [sample(100, 8)], zookeeper: [sample(50, 4)] },
    rate: '2.00×',
    p99: '0.50×',
  },
  {
    says: 'a peer that answered nothing is not the best',
    found: { quorate: [sample(200, 2)], etcd: [sample(100, 8)], zookeeper: [sample(0, 0)] },
    rate: '2.00×',
    p99: '0.25×',
  },
  {
    says: 'a round without an answer has no latency',
    found: { quorate: [sample(200, 2)], etcd: [sample(100, 8), sample(0, 0), sample(100, 8)] },
    rate: '2.00×',
    p99: '0.25×',
  },
  {
    says: 'no peer answered anything',
    found: { quorate: [sample(200, 2)], etcd: [sample(0, 0)] },
    rate: '–',
    p99: '–',
  },
  {
    says: 'Quorate answered nothing',
    found: { quorate: [sample(0, 0)], etcd: [sample(100, 8)] },
    rate: '0.00×',
    p99: '–',
  },
];

for (const { says, found, rate, p99 } of rows) {
  test(`${says}: rate ${rate}, p99 ${p99}`, () => {
    const cells = cellsOf(loadTable, found);
    assert.is(cells.get('rate to the best peer'), rate);
    assert.is(cells.get('p99 to the best peer'), p99);
  });
}

test('rounds without an answer are told beside the others', () => {
  const found = { quorate: [sample(0, 0)], etcd: [sample(100, 8), sample(0, 0), sample(100, 8)] };
  const cells = cellsOf(loadTable, found);
  assert.is(cells.get('quorate'), 'no answer');
  assert.is(cells.get('etcd'), '100 ± 0 %, 8.00 / 8.00; 1 × no answer');
  assert.is(cellsOf(costTable, found).get('quorate'), '–');
});

test('a batch counts by its records, and its latency is that of the whole', () => {
  const batch: Point = { ...point, operation: 'batch', batchRecords: 64 };
  const found = { quorate: [sample(1000, 2)], skeleton: [sample(2000, 1)] };
  const cells = cellsOf(loadTable, found, batch);
  assert.is(cells.get('quorate'), '64,000 ± 0 %, 2.00 / 2.00');
  assert.is(cells.get('share of the skeleton'), '0.50×');
  assert.is(cellsOf(costTable, found, batch).get('quorate'), '15.6 / 0.0');
});

test('the rate of a paced load is what was asked of each: only its latency is compared', () => {
  const paced: Point = { ...point, beginsPerSecond: 1000 };
  const found = {
    quorate: [sample(1000, 2)],
    etcd: [sample(1000, 4)],
    skeleton: [sample(1000, 1)],
  };
  const cells = cellsOf(loadTable, found, paced);
  assert.is(cells.get('rate to the best peer'), '–');
  assert.is(cells.get('p99 to the best peer'), '0.50×');
  assert.is(cells.get('share of the skeleton'), '–');
});

test('larger clusters are held against three servers of the same system', () => {
  const [load] = sizeLoads as [Point];
  const rowOf = (system: System, servers: number, operations: number): CompareRow => {
    return { system, servers, point: load, samples: [sample(operations, 1)] };
  };
  const found = [rowOf('quorate', 3, 200), rowOf('quorate', 5, 100), rowOf('etcd', 5, 100)];
  const contenders = (['quorate', 'etcd', 'skeleton'] as const).map((system) => {
    return { system, name: system, takes: () => system !== 'skeleton' } as unknown as Contender;
  });
  const [head = '', , five = '', ...others] = sizeTable(found, contenders).split('\n');
  assert.match(head, /servers \| quorate \| etcd \|$/);
  assert.match(five, /\| 5 +\| 0\.50× +\| – +\|$/);
  assert.is(others.length, 3);
  for (const line of others) assert.match(line, /\| – +\| – +\|$/);
});

test('a fact that a peer has none of, or nothing of, gives no ratio', () => {
  const facts = {
    ...noFacts(),
    quorate: { join: [50, 100], kill: [40], idle: [2] },
    etcd: { join: [200], idle: [0] },
    zookeeper: { join: [150] },
  };
  const contenders = (['quorate', 'etcd', 'zookeeper', 'skeleton'] as const).map(
    (system) => ({ system, name: system }) as Contender,
  );
  const [, , ...lines] = factTable(facts, contenders).split('\n');
  const ends = lines.map((line) =>
    line
      .split('|')
      .slice(-3, -1)
      .map((cell) => cell.trim()),
  );
  assert.equal(ends, [
    ['0.50×', '1'],
    ['–', '1'],
    ['–', '1'],
  ]);
});

test('a goal is judged by the median of the ratios of the rounds, if it has all peers', () => {
  const rowOf = (system: System, point: Point, rates: readonly (number | null)[]): CompareRow => {
    const samples = rates.flatMap((rate, round) => (rate === null ? [] : sample(rate, 1, round)));
    return { system, servers: 3, point, samples };
  };
  const { eight, hundred } = goalLoads;
  const found = [
    rowOf('quorate', eight, [999, 300, 240, 800, 0, 260]),
    rowOf('etcd', eight, [null, 100, 100, 100, 100, 100]),
    rowOf('zookeeper', eight, [50, 50, 50, 400, 50, 50]),
    rowOf('quorate', hundred, [900]),
    rowOf('etcd', hundred, [100]),
  ];
  const [, , ...lines] = goalTable(found, { ...noFacts(), quorate: { idle: [0.5] } }).split('\n');
  assert.equal(
    lines.map((line) => line.split(/ *\| */).slice(2, -1)),
    [
      ['≥ 2.50', '2.40', '0.00 to 3.00', '5', 'no'],
      ['≤ 1.00', '0.50', '0.50 to 0.50', '1', 'yes'],
    ],
  );
});

test.run();
