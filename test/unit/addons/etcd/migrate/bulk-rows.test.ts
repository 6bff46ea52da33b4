/**
 * The rows of an import of keys against plain rows in memory.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { BulkRows } from '../../../../../src/addons/etcd/migrate/bulk-rows.ts';
import { Rng } from '../../../../../src/core/base/rng.ts';
import type { RowChanges, StoreError } from '../../../../../src/core/base/store.ts';
import { rowsIn } from '../../../../../src/core/base/store-keys.ts';
import { MachineImporting } from '../../../../../src/service/state/importing.ts';
import { Rows } from '../../../../../src/service/state/rows/rows.ts';
import { allTables } from '../../../../../src/service/state/rows/tables.ts';
import { MemoryStore } from '../../../../sim/env/memory-store.ts';

/** A store that takes a turn of the event loop for each write, and notes the keys of each. */
class SlowStore extends MemoryStore {
  readonly writes: string[][] = [];
  error: StoreError | null = null;

  override write(changes: RowChanges, done: (error: StoreError | null) => void): void {
    setImmediate(() => {
      if (this.error !== null) return done(this.error);
      this.writes.push(Array.from(changes, ([key]) => key));
      const copies = Array.from(changes, ([key, value]) => [key, value?.slice() ?? null] as const);
      super.write(copies, done);
    });
  }
}

/** Keys that share prefixes, are prefixes of each other, and have the lowest and highest byte. */
function someKey(rng: Rng): string {
  const pick = (texts: ArrayLike<string>) => texts[rng.below(texts.length)] as string;
  const rest = Array.from({ length: rng.below(6) }, () => pick('\0a\xff'));
  return pick('klh~z') + pick(['', 'p'.repeat(40)]) + rest.join('');
}

for (const memoryBytes of [1, 5000, 2 ** 20]) {
  test(`with ${memoryBytes} bytes of memory, all reads are those of plain rows`, async () => {
    const rng = new Rng(memoryBytes);
    const store = new SlowStore();
    const [rows, plain] = [new BulkRows(store, memoryBytes), new Rows()];
    for (let step = 0; step < 6000; step++) {
      const key = someKey(rng);
      assert.equal(rows.get(key), plain.get(key));
      const value = rng.below(4) === 0 ? null : new Uint8Array(rng.below(3) * 20).fill(step);
      for (const each of [rows, plain]) {
        if (value === null) each.delete(key);
        else each.put(key, value);
      }
      if (rows.isFull) await rows.drain();
      assert.not.ok(rows.isFull);
    }
    await rows.finish();
    assert.equal([...rowsIn(rows, allTables)], [...rowsIn(plain, allTables)]);
    for (const keys of store.writes) assert.equal(keys, [...new Set(keys)].sort());
  });
}

test('values are written while the import goes on, and the index once at its end', async () => {
  const store = new SlowStore();
  const rows = new BulkRows(store, 50_000);
  for (let n = 0; n < 200; n++) {
    rows.put(`k${n % 100}`, Uint8Array.of(n));
    rows.put(`~${1000 + n}`, new Uint8Array(1000));
    await rows.drain();
  }
  const written = (letter: string) => store.writes.flat().filter((key) => key[0] === letter).length;
  assert.ok(written('~') > 100, `${written('~')} values are written`);
  assert.is(written('k'), 0);
  await rows.finish();
  assert.equal([written('~'), written('k')], [200, 100]);
});

test('an import leaves no row of a key or a value outside the buffers', async () => {
  const rows = new BulkRows(new SlowStore());
  const importing = new MachineImporting(rows);
  const before = rows.overlayCount;
  for (const [at, valueBytes] of [1, 1000, 100_000].entries()) {
    const numbers = { createRevision: 2, modRevision: 2 + at, version: 1 + at, subRevision: 0 };
    const pair = { key: Uint8Array.of(1), value: new Uint8Array(valueBytes), lease: at };
    importing.change({ ...pair, ...numbers });
  }
  assert.is(rows.overlayCount, before);
  await rows.finish();
  assert.is(importing.finish(4, 0, 0, 0).keyCount, 1);
});

test('the error of a write that nobody has waited for ends the import', async () => {
  const store = new SlowStore();
  const rows = new BulkRows(store, 1);
  store.error = { code: 'ENOSPC', message: 'the disk is full' };
  rows.put('~1', Uint8Array.of(1));
  await rows.drain();
  await new Promise(setImmediate);
  assert.match(String(await rows.finish().catch(String)), 'the disk is full; set TMPDIR');
});

test.run();
