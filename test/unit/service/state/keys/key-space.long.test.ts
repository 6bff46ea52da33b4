/**
 * What the key-value store does with its rows: large deletions change few of them, what is
 * compacted goes, the history has a bound, and a read of the distant past takes few steps.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Command } from '../../../../../src/service/state/commands/commands.ts';
import { FrozenKeys } from '../../../../../src/service/state/keys/frozen-keys.ts';
import { Bench, text } from '../../../../support/state/fixtures.ts';
import { put, range, remove, txn } from '../../../../support/state/key-ops.ts';
import { stateHash } from '../../../../support/state/state-hash.ts';
import { timeCheckpoint } from '../../../../support/state/time-checkpoint.ts';
import { Store } from '../key-store.ts';

const mebibyte = 1024 * 1024;
const everyKey = { from: '', end: null };

function write({ keys }: Store, key: string, valueBytes: number, lease = 0): void {
  keys.put(key, new Uint8Array(valueBytes).fill(keys.revision % 256), lease);
  keys.commit();
}

/** Every second key has lease 1, and every tenth a long value. */
function filled(count: number): Store {
  const store = new Store();
  for (let i = 0; i < count; i++) write(store, `key ${i}`, i % 10 === 0 ? 1000 : 10, i % 2);
  store.flush();
  return store;
}

function liveKeys({ keys }: Store): readonly string[] {
  return [...keys.reader.list(everyKey)].flatMap((version) => version?.key ?? []);
}

/** Deletes and compacts everything. @returns the number of rows that the sweeper leaves */
function rowsLeft(store: Store): number {
  store.keys.deleteSpan(everyKey);
  store.keys.commit();
  write(store, 'last', 1);
  store.keys.compact(store.keys.revision);
  store.sweep();
  store.flush();
  return store.disk.size;
}

test('a large deletion stores none of the bounds that its client gave', () => {
  const store = filled(2000);
  const { keys } = store;
  const [position, heapBytes] = [keys.history.end, keys.heapBytes];
  keys.deleteSpan({ from: 'a'.repeat(mebibyte), end: 'z'.repeat(mebibyte) });
  const entry = keys.history.entryAt(position);
  assert.ok(keys.heapBytes < heapBytes + 1000);
  assert.equal('span' in entry && entry.span, { from: 'key 0', end: 'key 999\0' });
});

for (const start of ['k', '\xff'.repeat(300)]) {
  test(`the deletion of long keys stores short bounds: ${start.length}`, () => {
    for (const lease of [0, 1]) {
      const store = new Store();
      const { keys } = store;
      for (const n of [1, 2, 3]) write(store, `${start}${n}`.padEnd(mebibyte / 2), 1, lease);
      write(store, 'a', 1);
      const heapBytes = keys.heapBytes;
      if (lease === 0) keys.deleteSpan({ from: 'b', end: null });
      else keys.deleteLeaseKeys(lease);
      keys.commit();
      assert.ok(keys.heapBytes < heapBytes + 2000, `${keys.heapBytes} bytes`);
      assert.equal([liveKeys(store), store.changes(keys.revision).length], [['a'], 3]);
      assert.is(rowsLeft(store), rowsLeft(filled(3)));
    }
  });
}

test('small deletions make no sections, even after a command has deleted many names', () => {
  const store = filled(1000);
  const { keys } = store;
  write(store, 'z'.repeat(mebibyte), 1);
  keys.deleteSpan({ from: 'z', end: null });
  const heapBytes = keys.heapBytes;
  for (let i = 100; i < 1000; i += 5) keys.deleteSpan({ from: `key ${i}`, end: `key ${i}.` });
  assert.ok(keys.heapBytes < heapBytes + 2000, `${keys.heapBytes} bytes`);
});

const deletions: Readonly<Record<string, (store: Store) => number>> = {
  'a range': ({ keys }) => keys.deleteSpan({ from: 'key 1', end: 'key 5' }),
  'a lease': ({ keys }) => keys.deleteLeaseKeys(1).count,
};

for (const [name, deletion] of Object.entries(deletions)) {
  test(`the deletion of ${name} changes few rows, and has a change for each key`, () => {
    const store = filled(6000);
    const revision = store.keys.revision + 1;
    const count = deletion(store);
    store.keys.commit();
    store.keys.flush();
    assert.ok(count >= 3000 && store.rows.overlayBytes < 30_000, `${store.rows.overlayBytes}`);
    const gone = store.changes(revision).map(({ key }) => key);
    assert.equal([gone.length, gone], [count, [...new Set(gone)].sort()]);
    assert.ok(gone.every((key) => store.keys.get(key) === null));
    assert.is(store.keys.measure(everyKey).count, 6000 - count);
    assert.is(liveKeys(store).length, 6000 - count);
    for (const key of gone.slice(0, 600)) write(store, key, 1, 1);
    assert.is(liveKeys(store).length, 6000 - count + 600);
    const later = store.restored().changes(revision).slice(0, count);
    assert.equal(
      later.map(({ key }) => key),
      gone,
    );
    const others = store.keys.deleteSpan({ from: 'key 5', end: null });
    assert.is(liveKeys(store).length, 6000 - count + 600 - others);
  });
}

test('the rows of compacted changes go, unless a reader holds them', () => {
  const store = filled(3000);
  const { keys } = store;
  const release = keys.hold(keys.revision);
  const position = keys.history.end;
  for (let i = 0; i < 600; i++) write(store, `key ${i}`, 2000);
  keys.deleteLeaseKeys(1);
  keys.deleteSpan({ from: 'key 3', end: 'key 4' });
  keys.deleteSpan(everyKey);
  keys.commit();
  write(store, 'last', 1);
  keys.compact(keys.revision);
  store.sweep();
  const held = [...keys.reader.list(everyKey, position)].flatMap((version) => version ?? []);
  assert.is(keys.reader.keyValuesOf(held, true).length, 3000);
  release();
  store.sweep();
  store.flush();
  assert.ok(store.disk.size <= 5, `${store.disk.size} rows are left`);
});

/** Ways to delete everything in one revision: so many keys of so many bytes, and the limit of the
 * history in MiB; null: a client compacts. */
const lastRevisions = [
  ['many short values', 20_000, 10, null],
  ['few long values', 20, 100_000, null],
  ['more than the history may take', 3000, 1000, 1],
] as const;

for (const [name, count, valueBytes, historyMib] of lastRevisions) {
  for (const lease of [0, 1]) {
    test(`a deletion frees its rows though no write follows: ${name}, lease ${lease}`, () => {
      const store = new Store();
      const { keys } = store;
      for (let i = 0; i < count; i++) write(store, `key ${i}`, valueBytes, lease);
      const revision = keys.revision + 1;
      store.policy.historyMib = historyMib ?? 512;
      if (lease === 0) keys.deleteSpan(everyKey);
      else keys.deleteLeaseKeys(lease);
      if (lease === 0) assert.is(keys.commit(), revision);
      if (historyMib === null) store.compact(revision);
      const numbers = [keys.compactedRevision, keys.historyFrom, keys.revision];
      assert.equal(numbers, [revision, revision + 1, revision + 1]);
      const hash = store.hash();
      const twin = store.restored();
      twin.sweep();
      twin.flush();
      assert.ok(twin.disk.size <= 4, `${twin.disk.size} rows are left`);
      assert.is(twin.hash(), hash);
      assert.not.ok('rejected' in twin.perform(range('..', { revision })));
    });
  }
}

test('as in etcd, a compacted revision keeps few changes, or one of any size', () => {
  const store = filled(3000);
  const { keys } = store;
  const changes = [
    () => keys.deleteSpan(everyKey),
    () => keys.put('long', new Uint8Array(2 * mebibyte), 0),
    () => keys.delete('long'),
  ];
  const kept = changes.map((change) => {
    change();
    const revision = keys.commit();
    keys.compact(revision);
    store.sweep();
    assert.equal([keys.revision, keys.sweptRevision], [revision, revision]);
    return keys.history.end - keys.history.positionOf(revision);
  });
  assert.equal(kept, [3000, 1, 1]);
});

test('keys that are written around those of an ended lease are swept too', () => {
  const store = filled(3000);
  store.keys.deleteLeaseKeys(1);
  for (let i = 0; i < 2000; i++) write(store, `${'az'[i % 2]} ${i}`, 1);
  const left = rowsLeft(store);
  assert.ok(left <= 5, `${left} rows are left`);
});

test('a section that shrinks is not merged with one that has a tombstone', () => {
  const store = new Store({ sectionKeys: 16, blockBytes: 100, commandKeys: 1, deletionKeys: 1 });
  const { keys } = store;
  for (const key of ['a', 'b', 'c', 'd', 'e']) write(store, key, 1);
  keys.delete('d');
  keys.commit();
  keys.deleteSpan({ from: 'a', end: 'c' });
  keys.compact(keys.commit());
  store.sweep();
  assert.equal(liveKeys(store), ['c', 'e']);
});

test('a change takes as much of the history as docs/reference/client.md says', () => {
  const store = new Store();
  const taken = (change: () => void): number => {
    const before = store.keys.historyBytes;
    change();
    return store.keys.historyBytes - before;
  };
  const bytes = [
    taken(() => write(store, 'key', 256)),
    taken(() => write(store, 'key', 1000)),
    taken(() => store.keys.delete('key')),
  ];
  assert.equal(bytes, [67 + 256, 67 + 256, 67 + 1000]);
  assert.is(new Bench().machine.keyChanges.historyBytesMax, 512 * mebibyte);
});

test('history that takes too much is compacted, no more of it than must', () => {
  const bench = new Bench();
  bench.apply({ op: 'setPolicy', words: [{ name: 'history-mib', value: '1' }], expectedIndex: 0 });
  const kept = Math.floor(mebibyte / (64 + 1 + 2000));
  for (let i = 0; i < 2 * kept; i++) bench.put(`${i % 3}`, 'v'.repeat(2000));
  const { compactedRevision, revision } = bench.machine.keyChanges;
  assert.is(revision - compactedRevision, kept);
});

test('a lower limit of the history applies at once, because a full store gets no write', () => {
  const bench = new Bench();
  for (let i = 0; i < 30; i++) bench.put('key', 'v'.repeat(100_000));
  bench.apply({ op: 'setPolicy', words: [{ name: 'history-mib', value: '1' }], expectedIndex: 0 });
  assert.ok(bench.machine.keyChanges.historyBytes <= mebibyte);
});

test('a read passes 40,000 later versions of a key in few steps', () => {
  const store = new Store();
  for (let i = 0; i < 40_000; i++) write(store, 'hot', 1);
  const { history, reader } = store.keys;
  const entryAt = history.entryAt.bind(history);
  let steps = 0;
  history.entryAt = (position) => {
    steps += 1;
    return entryAt(position);
  };
  for (const version of [1, 31, 32, 33, 34, 1025, 32_769, 39_999]) {
    steps = 0;
    assert.is(reader.get('hot', version + 1)?.version, version);
    assert.ok(steps <= 100, `${steps} steps to version ${version}`);
  }
});

test('keys come by age, also if they do not fit into memory', () => {
  const store = filled(300);
  const frozen = new FrozenKeys(store.keys);
  const old = { revision: frozen.revision, before: 202 };
  const found = [...frozen.byAge(old, 2000)].flatMap((one) => one?.key ?? []);
  assert.equal(
    found,
    Array.from({ length: 200 }, (_, i) => `key ${i}`),
  );
});

test('keys come by age as they were, whatever is written and deleted at any step', () => {
  const changes: readonly ((store: Store) => unknown)[] = [
    (store) => write(store, 'key 17', 3),
    ({ keys }) => keys.delete('key 3'),
    ({ keys }) => keys.deleteSpan({ from: 'key 1', end: 'key 3' }),
    (store) => store.endLease(1, false),
  ];
  for (const change of changes) {
    for (let changeAt = 0; changeAt < 130; changeAt += 3) {
      const store = new Store('tiny');
      for (let i = 0; i < 40; i++) write(store, `key ${i}`, i + 1, i % 2);
      const frozen = new FrozenKeys(store.keys);
      const found: number[] = [];
      let step = 0;
      for (const one of frozen.byAge({ revision: frozen.revision, before: 99 }, 2000)) {
        if (one !== null) found.push(frozen.reader.valueOf(one).length);
        if (step++ !== changeAt) continue;
        change(store);
        store.keys.commit();
      }
      assert.equal(
        found,
        Array.from({ length: 40 }, (_, i) => i + 1),
      );
    }
  }
});

test('keys of the past are found without the history if they are newer, or sorted by age', () => {
  const store = filled(1000);
  const { history, reader } = store.keys;
  const [frozen, position] = [new FrozenKeys(store.keys), history.end];
  for (let i = 0; i < 1000; i++) write(store, `key ${(i * 37) % 1000}`, 10);
  for (let i = 0; i < 1000; i++) write(store, `new ${(i * 37) % 1000}`, 10);
  const entryAt = history.entryAt.bind(history);
  let [last, jumps] = [position - 1, 0];
  history.entryAt = (at) => {
    jumps += Number(at !== last + 1);
    last = at;
    return entryAt(at);
  };
  assert.not.ok([...reader.list({ from: 'new', end: null }, position)].some(Boolean));
  const old = [...frozen.byAge({ revision: frozen.revision, before: frozen.revision + 1 })];
  assert.equal([old.filter(Boolean).length, jumps], [1000, 0]);
});

/** Lease 7 has 3,000 keys `a…`. The 1,200 keys `b…` have a time to live. */
function withLeases(): Bench {
  const bench = new Bench();
  bench.apply({ op: 'grantLease', tag: null, lease: 7, ttlMillis: 5000 });
  for (let n = 0; n < 3000; n++) {
    const puts = [put(`a${n}`, '', { lease: 7 }), put(`b${n}`, '', { ttlMillis: 1e9 })];
    bench.apply({ ...txn([], puts.slice(0, n < 1200 ? 2 : 1)), tag: null });
  }
  bench.apply(timeCheckpoint(1));
  return bench;
}

test('the end of a large lease is the same with preparation, without, and with a stale one', () => {
  const end: Command = timeCheckpoint(6000);
  const outcomes = ['none', 'fresh', 'stale'].map((preparation) => {
    const bench = withLeases();
    const late: Command = { ...put('c', '', { lease: 7 }), tag: null };
    if (preparation !== 'stale') bench.apply(late);
    const steps = bench.machine.prepare(end) as Iterator<void>;
    while (preparation !== 'none' && steps.next().done !== true);
    if (preparation === 'stale') bench.apply(late);
    return [bench.apply(end), bench.machine.keyCount, stateHash(bench.machine)];
  });
  assert.is(outcomes[0]?.[1], 1200);
  assert.equal(outcomes.slice(1), [outcomes[0], outcomes[0]]);
});

test('nothing is prepared for a command that will be rejected', () => {
  const { machine } = withLeases();
  const tag = { session: 99, sequence: 1, acknowledgedBelow: 1 };
  assert.is(machine.prepare({ op: 'revokeLease', tag, lease: 7 }), null);
  assert.is.not(machine.prepare({ op: 'revokeLease', tag: null, lease: 7 }), null);
});

test('the leases of keys with a time to live end after a large deletion of these keys', () => {
  const bench = withLeases();
  const { leases } = bench.machine;
  bench.apply({ ...remove('b..c'), tag: null });
  bench.apply({ ...put('b', '', { ttlMillis: 1e9 }), tag: null, value: text('new') });
  while (leases.untilNextEnd(leases.time) < 0) bench.apply(timeCheckpoint(2));
  assert.equal([leases.size, bench.machine.keyCount], [2, 3001]);
});

test.run();
