/**
 * What the comparison measures in a row, and how it reports the figures.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { barsOf, type Result, tablesOf } from './compare-report.ts';
import { isIn, type RowId, rows } from './compare-rows.ts';
import type { System } from './load-client.ts';

function found(id: RowId, figures: Partial<Record<System, number>>): Result[] {
  return Object.entries(figures).map(([system, figure]) => {
    return { id, system: system as System, figure, parts: [] };
  });
}

/** The lines of the table under a heading, without their padding. */
function tableOf(heading: string, results: readonly Result[]): readonly string[] {
  const parts = tablesOf(results, []);
  const lines = (parts[parts.indexOf(`## ${heading}`) + 2] ?? '').split('\n').toSpliced(1, 1);
  return lines.map((line) => line.replaceAll(/ *\| */g, '|'));
}

const results = [
  ...found('put', { quorate: 300, etcd: 600, 'etcd-npm': 200, nats: 400, 'nats-npm': 250 }),
  ...found('put', { 'quorate-etcd': 150, 'quorate-etcd-npm': 100 }),
  ...found('append', { quorate: 500, 'nats-npm': 250 }),
  ...found('range', { 'quorate-etcd': 20, etcd: 30 }),
  ...found('killed', { quorate: 100, etcd: 1000, nats: 400 }),
];

test('a cell has the figures of both clients, and shows which one is missing', () => {
  assert.equal(tableOf("Quorate's library beside the peers", results), [
    '||quorate|etcd|nats|',
    `|${rows.put.name}|300|600; 200|400; 250|`,
    `|${rows.append.name}|500||–; 250|`,
    `|${rows.killed.name}|100|1,000|400|`,
  ]);
});

test('a ratio above 1 is better for Quorate, also for a time', () => {
  assert.equal(tableOf('Ratios', results), [
    '||etcd|nats|',
    `|${rows.put.name}|0.50; 1.50|0.75; 1.20|`,
    `|${rows.append.name}||–; 2.00|`,
    `|${rows.killed.name}|10.0|4.00|`,
  ]);
});

test("Quorate stands beside a peer with that peer's clients", () => {
  assert.equal(tableOf('Unchanged clients', results), [
    '||quorate-etcd|etcd|',
    `|${rows.put.name}|150; 100|600; 200|`,
    `|${rows.range.name}|20.0|30.0|`,
  ]);
});

test('the chart compares with the best peer, for each kind of client', () => {
  assert.equal(barsOf(results, []), [
    { label: `${rows.put.name} (etcd)`, ratio: 0.5 },
    { label: `${rows.put.name} (nats-npm)`, ratio: 1.2 },
    { label: `${rows.append.name} (nats-npm)`, ratio: 2 },
    { label: `${rows.killed.name} (nats)`, ratio: 4 },
  ]);
});

test('the baseline takes part wherever Quorate does', () => {
  assert.ok(isIn(rows.range, 'baseline-etcd'));
  assert.not.ok(isIn(rows.range, 'baseline'));
});

test.run();
