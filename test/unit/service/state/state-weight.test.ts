/**
 * What the state weighs: it grows with what is written, and falls at once with what is deleted.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Bench, text } from '../../../support/state/fixtures.ts';

test('keys weigh as long as they stand, and not in the heap', () => {
  const bench = new Bench();
  assert.equal(bench.machine.weight, { total: 0, heap: 0 });
  for (let i = 0; i < 100; i++) bench.put(`key ${i}`, 'v'.repeat(10_000));
  const { total, heap } = bench.machine.weight;
  assert.ok(total > 1_000_000 && total < 1_100_000, `${total}`);
  assert.ok(heap < 1000, `${heap}`);
  bench.put('key 1', 'short');
  const all = { key: text('key'), end: text('kez') };
  bench.apply({ op: 'deleteRange', tag: null, ...all, prevKv: false });
  const { revision } = bench.machine;
  bench.apply({ op: 'compactKeys', tag: null, revision });
  assert.ok(bench.machine.weight.total < 100, `${bench.machine.weight.total} of nothing`);
});

test('streams are weighed at once, and their indexes not in the heap', () => {
  const bench = new Bench();
  for (let i = 0; i < 20_000; i++) bench.append(`s${i % 2}`, 1);
  const { total, heap } = bench.machine.weight;
  assert.ok(total > 100_000 && heap < 10_000, `${total} ${heap}`);
  const change = { kind: 'trim', beforeSeq: 20_000 } as const;
  for (const stream of ['s0', 's1']) bench.apply({ op: 'changeStream', tag: null, stream, change });
  assert.ok(bench.machine.weight.total < 4000, `${bench.machine.weight.total}`);
});

test.run();
