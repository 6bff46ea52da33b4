/**
 * LMDB and the store in memory keep the same contract. The reference is a plain Map.
 */

// The soak has fifty seeds.
// time limit: 1800 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ByteWriter } from '../../../../../src/core/base/encoding/byte-writer.ts';
import { PackedRows, packRow } from '../../../../../src/core/base/encoding/packed-rows.ts';
import { Rng } from '../../../../../src/core/base/rng.ts';
import type { RowReader, Store, StoreView, TakeRow } from '../../../../../src/core/base/store.ts';
import { openStore } from '../../../../../src/core/storage/store/lmdb-store.ts';
import { MemoryStore } from '../../../../sim/env/memory-store.ts';
import { sample } from '../../../../soak.ts';
import {
  assertSame,
  close,
  everything,
  newDirectory,
  numbered,
  randomBatch,
  randomKey,
  scanned,
  testValue,
  text,
  write,
} from '../../../../support/storage/store-fixture.ts';

const engines: Record<string, () => Promise<Store>> = {
  memory: async () => new MemoryStore(),
  LMDB: () => openStore(newDirectory()),
};

function contract(name: string, body: (store: Store) => Promise<void>): void {
  for (const [engine, open] of Object.entries(engines)) {
    test(`${engine}: ${name}`, async () => {
      const store = await open();
      await body(store);
      await close(store);
    });
  }
}

function compare(reader: RowReader, rows: ReadonlyMap<string, string | null>, rng: Rng): void {
  const keys = [...rows.keys()].filter((key) => rows.get(key) !== null).sort();
  for (let i = 0; i < 30; i++) {
    const from = rng.below(8) === 0 ? '' : randomKey(rng);
    const end = rng.below(8) === 0 ? null : randomKey(rng);
    if (from !== '') assert.ok(text(reader.get(from)) === (rows.get(from) ?? null));
    const direction = rng.below(2) === 0 ? 'ascending' : 'descending';
    const limit = rng.below(4) === 0 ? keys.length + 1 : rng.between(1, 5);
    const inSpan = keys.filter((key) => key >= from && (end === null || key < end));
    if (direction === 'descending') inSpan.reverse();
    const expected = inSpan.slice(0, limit).map((key) => `${key}=${rows.get(key)}`);
    assertSame(scanned(reader, { from, end }, direction, limit), expected);
  }
}

/** More rounds would cost their square, because each scan reads a part of all rows. */
async function growAndShrink(store: Store, rng: Rng): Promise<void> {
  const rows = new Map<string, string | null>();
  const views: [StoreView, typeof rows][] = [];
  for (let round = 0; round < 60; round++) {
    compare(store, rows, rng);
    const batch = randomBatch(rng, rng.below(500), round % 30 < 12 ? 20 : 97);
    await write(store, batch);
    for (const [key, value] of batch) rows.set(key, text(value));
    if (rng.below(3) === 0) views.push([store.view(), new Map(rows)]);
    for (const [view, old] of views.splice(rng.below(8), 1)) {
      compare(view, old, rng);
      view.release();
    }
  }
}

for (let seed = 1; seed <= sample(1, 50); seed++) {
  contract(`reads and views agree with a Map, while it grows and shrinks (${seed})`, (store) => {
    return growAndShrink(store, new Rng(seed));
  });
}

contract('keys of 2 MiB keep their order, and values of 5 MiB their bytes', async (store) => {
  const prefix = 'k'.repeat(2 * 1024 * 1024);
  const keys = ['k', prefix.slice(1), prefix, `${prefix}\0`, `${prefix}a`, `${prefix}b`, 'l'];
  const value = testValue(7, 5 * 1024 * 1024);
  await write(
    store,
    keys.map((key, i) => [key, i === 3 ? value : testValue(i, 2)]),
  );
  const all = keys.map((key, i) => `${key}=${i === 3 ? text(value) : `${i};`}`);
  assertSame(scanned(store), all);
  const span = { from: prefix, end: `${prefix}b` };
  assertSame(scanned(store, span, 'descending'), all.slice(2, 5).reverse());
  assert.ok(text(store.get(`${prefix}\0`)) === text(value));
  assert.is(store.get(`${prefix}c`), null);
  await write(
    store,
    keys.slice(1, 6).map((key) => [key, null]),
  );
  assert.equal(scanned(store), ['k=0;', 'l=6;']);
});

contract('borrowed values can be packed, and packed rows written', async (store) => {
  await write(store, [...numbered('k', 50, 8), ...numbered('l', 5, 9000)]);
  const all = scanned(store);
  const run = new ByteWriter();
  const pack: TakeRow = (key, value) => {
    packRow(run, `x${key}`, value);
    return true;
  };
  store.scan(everything, 'ascending', pack, 'borrowed');
  await write(store, new PackedRows([run.finish()]));
  assertSame(scanned(store), [...all, ...all.map((row) => `x${row}`)]);
});

contract('the receiver of a scan may read, and may keep its values', async (store) => {
  await write(store, numbered('k', 50, 8));
  const all = scanned(store);
  const kept: [string, Uint8Array][] = [];
  store.scan(everything, 'ascending', (key, value) => {
    assertSame(scanned(store, { from: key, end: null }), all.slice(kept.length));
    assert.is(store.get('missing'), null);
    return kept.push([key, value]) > 0;
  });
  assertSame(
    kept.map(([key, value]) => `${key}=${text(value)}`),
    all,
  );
});

contract('each of 150 open views keeps its moment until its release', async (store) => {
  const views: StoreView[] = [];
  for (let i = 0; i < 150; i++) {
    await write(store, [['k', testValue(i, 4)]]);
    store.view().release();
    views.push(store.view());
  }
  for (const [i, view] of views.entries()) {
    assert.equal(view.get('k'), testValue(i, 4));
    view.release();
    view.release();
    assert.throws(() => view.get('k'), /after its release/);
  }
  assert.equal(store.get('k'), testValue(149, 4));
});

contract('a read may have characters that are no bytes', async (store) => {
  const keys = ['a', 'a\x00', 'a\x01', 'a\xff', 'a\xff\x05', 'b', '\xff\x01'];
  await write(
    store,
    keys.map((key) => [key, new Uint8Array(0)]),
  );
  const rows = (wanted: (key: string) => boolean) => keys.filter(wanted).map((key) => `${key}=`);
  for (const odd of ['a\u0100', 'a\u0100z', 'a\xff\u0101', '\u0161', '\xff\u0100', '0\ud800']) {
    assert.is(store.get(odd), null);
    assert.equal(
      scanned(store, { from: odd, end: null }),
      rows((key) => key >= odd),
    );
    assert.equal(
      scanned(store, { from: '', end: odd }, 'descending').reverse(),
      rows((key) => key < odd),
    );
  }
});

test.run();
