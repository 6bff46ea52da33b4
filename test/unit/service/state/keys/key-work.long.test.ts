/**
 * The limit of the keys that one transaction may scan.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  decodeCommand,
  encodeCommand,
} from '../../../../../src/service/state/commands/command-codec.ts';
import type { TxnOp } from '../../../../../src/service/state/commands/key-commands.ts';
import { KeyReader } from '../../../../../src/service/state/keys/key-reader.ts';
import { Bench, outcome } from '../../../../support/state/fixtures.ts';
import { compare, put, range, remove, txn } from '../../../../support/state/key-ops.ts';

const times = <T>(count: number, one: T): T[] => Array.from({ length: count }, () => one);
const all = compare('k..l', 'mod', '>', 0);

/** A store with 10,000 keys, all from revision 2. With their bytes, they count as 10,023. */
function store(): Bench {
  const bench = new Bench();
  const puts = Array.from({ length: 10_000 }, (_, n) => put(`k${n}`, ''));
  bench.apply({ ...txn([], puts), tag: null });
  return bench;
}

const rejected = 'TOO_MANY_OPS';
const cases: readonly (readonly [string, TxnOp, string])[] = [
  ['comparisons up to the limit', txn(times(9, all), []), 'txn'],
  ['one more', txn(times(10, all), [put('a', '')]), rejected],
  ['nested ones', txn([], times(11, txn([all], []))), rejected],
  ['sorted ranges', txn([], times(11, range('k..l', { sortBy: 'mod', limit: 1 }))), rejected],
  ['filtered ranges', txn([], [], times(11, range('k..l', { minModRevision: 9 }))), rejected],
  ['ranges that end at their limit', txn([], times(195, range('k..l', { limit: 1 }))), 'txn'],
  ['too many to count', txn([], times(196, range('k..l', { limit: 1 }))), rejected],
  ['too many deletions', txn([], times(196, remove('k..l'))), rejected],
  ['empty ranges', txn([], times(1562, range('x..y'))), 'txn'],
  ['too many empty ranges', txn([], times(1563, range('x..y'))), rejected],
  ['too many empty comparisons', txn(times(1563, compare('x..y', 'mod', '>', 0)), []), rejected],
];

for (const [name, op, expected] of cases) {
  test(`${name}: ${expected}`, () => {
    const bench = store();
    assert.is(outcome(bench.apply({ ...op, tag: null })), expected);
    assert.is(bench.machine.revision, 2);
  });
}

test('a range in the past counts the keys that were deleted since', () => {
  const bench = store();
  bench.apply({ ...remove('k..l'), tag: null });
  const old = txn([], times(11, range('k..l', { revision: 2, limit: 1 })));
  assert.is(outcome(bench.apply({ ...old, tag: null })), rejected);
});

test('a read of one key in the past counts its later versions', () => {
  const bench = store();
  for (let n = 0; n < 1000; n++) bench.apply({ ...put('k1', ''), tag: null });
  const reads = (count: number, key: string): string =>
    outcome(bench.apply({ ...txn([], times(count, range(key, { revision: 2 }))), tag: null }));
  assert.equal([reads(200, 'k1'), reads(201, 'k1'), reads(1001, 'k2')], ['txn', rejected, 'txn']);
});

test('a range counts the keys that its transaction has written', () => {
  const puts = Array.from({ length: 1000 }, (_, n) => put(`n${n}`, ''));
  const ranges = txn([], times(101, range('n..o', { sortBy: 'mod', limit: 1 })));
  const op = txn([], [txn([], puts), ranges]);
  assert.is(outcome(new Bench().apply({ ...op, tag: null })), rejected);
});

test('a long key counts by its length, until it is deleted and in the past', () => {
  const bench = new Bench();
  const long = put('k'.repeat(1024 * 1024), '');
  const run = (...ops: TxnOp['success']): string =>
    outcome(bench.apply({ ...txn([], ops), tag: null }));
  const counts = (count: number, revision = 0) =>
    times(count, range('k..l', { countOnly: true, revision }));
  assert.is(run(long, ...counts(10)), rejected);
  assert.is(run(long, put('k', '')), 'txn');
  assert.equal([run(...counts(9)), run(...counts(10))], ['txn', rejected]);
  assert.is(run(...times(10, remove('k..l'))), rejected);
  assert.is(run(remove('k..l')), 'txn');
  assert.equal([run(...counts(1000)), run(...counts(1000, 2))], ['txn', rejected]);
});

test('puts that keep their values copy no more than a command may contain', () => {
  const bench = new Bench();
  const names = ['a', 'b', 'c', 'd', 'e'];
  for (const name of names) bench.put(name, 'v'.repeat(1024 * 1024));
  const keep = (count: number): string => {
    const puts = names.slice(0, count).map((name) => put(name, null));
    return outcome(bench.apply({ ...txn([], puts), tag: null }));
  };
  assert.equal([keep(5), bench.machine.revision, keep(4)], ['TOO_LARGE', 6, 'txn']);
  const together = encodeCommand({ op: 'putEach', tag: null, puts: [put('a', null)] });
  assert.throws(() => decodeCommand(together), /keeps the previous value/);
});

test('the keys that the end of a lease leaves are read without the rows between them', () => {
  const bench = new Bench();
  const granted = bench.apply({ op: 'grantLease', tag: null, lease: 7, ttlMillis: 60_000 });
  assert.is.not(granted.kind, 'rejected');
  const puts = Array.from({ length: 10_000 }, (_, n) => {
    return put(`k${10_000 + n}`, '', { lease: n % 250 === 0 ? 0 : 7 });
  });
  bench.apply({ ...txn([], puts), tag: null });
  bench.apply({ op: 'revokeLease', tag: null, lease: 7 });
  const steps = bench.machine.prepare({ ...txn([all], []), tag: null });
  while (steps?.next().done === false);
  const rows = [...bench.machine.keyChanges.reader.list({ from: 'k', end: 'l' })];
  assert.is(rows.filter((row) => row !== null).length, 40);
  assert.ok(rows.length <= 40 * 33, `${rows.length} rows`);
});

const byValue = range('k..l', { sortBy: 'value', limit: 1, keysOnly: true });
const large = put('k', 'a'.repeat(1024 * 1024));

test('sorting by value counts the values, also those that were just written', () => {
  const bench = new Bench();
  const sorts = (count: number, ...first: (typeof large)[]): string =>
    outcome(bench.apply({ ...txn([], [...first, ...times(count, byValue)]), tag: null }));
  assert.equal([sorts(7, large), sorts(6, large)], [rejected, 'txn']);
  assert.equal([sorts(7), sorts(6)], [rejected, 'txn']);
});

test('a large value is not read again for each comparison of one step', () => {
  const bench = new Bench();
  const small = Array.from({ length: 100 }, (_, n) => put(`k${n}`, 'a'.repeat(600)));
  bench.apply({ ...txn([], [large, ...small]), tag: null });
  const read = KeyReader.prototype.valueOf;
  let bytes = 0;
  KeyReader.prototype.valueOf = function (version) {
    bytes += version.valueBytes;
    return read.call(this, version);
  };
  const op = { ...byValue, limit: 0 };
  try {
    assert.is(outcome(bench.apply({ ...txn([], [op]), tag: null })), 'txn');
    assert.is(bytes, 2 * (1024 * 1024 + 100 * 600));
    const scan = bench.machine.scanKeys(op);
    for (let result: unknown = null; result === null;) {
      bytes = 0;
      result = scan.step(1000);
      assert.ok(bytes < 3 * 1024 * 1024);
    }
  } finally {
    KeyReader.prototype.valueOf = read;
  }
});

test.run();
