/**
 * The rows of a machine read the same, whenever their changes are written to the store.
 */

import * as fc from 'fast-check';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { RowChange, RowReader, RowSpan } from '../../../../../src/core/base/store.ts';
import {
  numberInKey,
  numberKey,
  rowsIn,
  withPrefix,
} from '../../../../../src/core/base/store-keys.ts';
import type { RowBatch } from '../../../../../src/core/machine/state-machine.ts';
import { Rows } from '../../../../../src/service/state/rows/rows.ts';
import { MemoryStore } from '../../../../sim/env/memory-store.ts';

/** The overlay does not hash a key with the long unit. */
const unit = fc.constantFrom('\0', 'a', '\xff', 'b'.repeat(200));
const key = fc.string({ unit, minLength: 1, maxLength: 3 });
const span = fc.record({ from: key, end: fc.option(key) });
const step = fc.oneof(
  { weight: 6, arbitrary: fc.record({ key, value: fc.option(fc.nat(255), { freq: 3 }) }) },
  { weight: 3, arbitrary: fc.constantFrom('take', 'write', 'confirm', 'view') },
);

function expectRows(reader: RowReader, model: Map<string, number>, { from, end }: RowSpan): void {
  const keys = [...model.keys()].sort().filter((one) => one >= from && (end ?? '\u0100') > one);
  assert.is(reader.get(from)?.[0], model.get(from));
  for (const direction of ['ascending', 'descending'] as const) {
    for (const limit of [1, 2, 100]) {
      const found: unknown[] = [];
      reader.scan({ from, end }, direction, (one, value) => found.push([one, value[0]]) < limit);
      const wanted = (direction === 'ascending' ? keys : keys.toReversed()).slice(0, limit);
      assert.equal(
        found,
        wanted.map((one) => [one, model.get(one)]),
      );
    }
  }
}

test('reads and views equal a map, whenever batches are taken and written', async () => {
  const property = fc.property(fc.array(step, { size: 'medium' }), span, (steps, asked) => {
    const store = new MemoryStore();
    const rows = new Rows(store);
    const model = new Map<string, number>();
    const taken: RowBatch[] = [];
    const written: RowBatch[] = [];
    const views: (readonly [RowReader, Map<string, number>])[] = [];
    for (const one of steps) {
      if (one === 'take') taken.push(rows.takeBatch());
      else if (one === 'confirm') written.shift()?.written();
      else if (one === 'view') views.push([rows.view(), new Map(model)]);
      else if (one === 'write') {
        const batch = taken.shift();
        if (batch !== undefined) store.write(batch.changes, () => written.push(batch));
      } else if (one.value === null) {
        rows.delete(one.key);
        model.delete(one.key);
      } else {
        rows.put(one.key, Uint8Array.of(one.value));
        model.set(one.key, one.value);
      }
      expectRows(rows, model, asked);
    }
    for (const [view, then] of views) expectRows(view, then, asked);
  });
  await fc.assert(property, { numRuns: 300 });
});

test('unscanned rows reach views and batches in order, with their last values', () => {
  const rows = new Rows();
  const model = new Map<string, number>();
  const write = (count: number): void => {
    for (let i = 0; i < count; i++) {
      const one = `t${(i * 7919) % 3000}`.padEnd(i % 100 === 0 ? 200 : 0);
      rows.put(one, Uint8Array.of(i % 251));
      model.set(one, i % 251);
    }
  };
  const expected = () => [...model].sort(([a], [b]) => (a < b ? -1 : 1));
  const listed = (all: Iterable<RowChange>) => [...all].map(([one, value]) => [one, value?.[0]]);
  write(7000);
  const [view, then] = [rows.view(), expected()];
  write(500);
  assert.is(rows.overlayCount, model.size);
  assert.equal(listed(rows.takeBatch().changes), expected());
  assert.equal(listed(rowsIn(view, withPrefix('t'))), then);
});

test('a row that is a part of other rows counts only with its newest value', () => {
  const [once, often] = [new Rows(), new Rows()];
  once.put('k', new Uint8Array(100));
  for (const length of [300, 500, 100]) often.putShared('k', new Uint8Array(length));
  assert.is(often.overlayBytes, once.overlayBytes);
});

test('rows that are deleted while they are listed come once each', () => {
  const rows = new Rows();
  for (let i = 0; i < 1000; i++) rows.put(`t${numberKey(i * 2 ** 31)}`, new Uint8Array(0));
  let count = 0;
  for (const [one] of rowsIn(rows, withPrefix('t'))) {
    assert.is(numberInKey(one, 1), count++ * 2 ** 31);
    rows.delete(one);
  }
  assert.is(count, 1000);
});

test('a prefix that ends in the highest byte has an end', () => {
  assert.equal(withPrefix('ta\xff\xff'), { from: 'ta\xff\xff', end: 'tb' });
});

test('a long value keeps its buffer, which counts in full, unless it fills little of it', () => {
  const entry = new Uint8Array(150_000);
  const counts = [100_000, 50_000].map((length) => {
    const rows = new Rows();
    rows.putLong('k', entry.subarray(0, length));
    return [rows.get('k')?.buffer === entry.buffer, Math.floor(rows.unwrittenBytes / 1000)];
  });
  assert.equal(counts, [
    [true, 150],
    [false, 50],
  ]);
});

test.run();
