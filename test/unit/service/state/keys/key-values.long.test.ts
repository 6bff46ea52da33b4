/**
 * The key-value store beside its plain twin (key-model.ts): the same histories must give the same
 * answers, errors and changes, at every revision that may be read, through compactions and restarts
 * from a snapshot. The seeds of a failure are in its message.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import { KeyScan } from '../../../../../src/service/state/keys/key-scan.ts';
import { KeyModel, modelResult } from '../../../../support/state/key-model.ts';
import { put, txn } from '../../../../support/state/key-ops.ts';
import { KeyWorld } from '../../../../support/state/key-world.ts';
import { checkPast, Store } from '../key-store.ts';

test('thousands of histories go as those of the plain twin', () => {
  const met = new Map<string, number>();
  const meet = (what: string) => met.set(what, (met.get(what) ?? 0) + 1);
  const run = (seed: number): void => {
    const rng = new Rng(seed);
    const world = new KeyWorld(rng);
    world.leasedQuarters = 1 + (seed % 3);
    const model = new KeyModel(new Set([1, 2]));
    // The other store has other sections and blocks, and never removes or writes a row.
    const other = new Store();
    let store = new Store('tiny');
    for (let i = rng.below(64); i > 0; i--) {
      world.revision = model.revision;
      const kind = rng.below(21);
      if (kind === 0) {
        const revision = rng.below(model.revision + 2);
        assert.equal(store.compact(revision), model.compact(revision), `seed ${seed}: compact`);
        other.compact(revision);
        if (rng.below(4) > 0) store.sweep();
      } else if (kind === 2) {
        store.flush();
      } else if (kind === 3) {
        meet(endLease(rng, model, [store, other]));
      } else if (kind === 1) {
        const twin = store.restored();
        assert.is(twin.hash(), store.hash(), `seed ${seed}: another state after a snapshot`);
        store = twin;
      } else {
        const op = world.op();
        const expected = model.perform(op);
        meet('rejected' in expected ? expected.rejected : expected.kind);
        assert.equal(other.perform(op), expected);
        assert.equal(store.perform(op), expected, `seed ${seed}: ${JSON.stringify(op)}`);
      }
      assert.is(store.keys.revision, model.revision, `seed ${seed}: the revision`);
    }
    assert.is(store.hash(), other.hash(), `seed ${seed}: the state depends on the server`);
    checkPast(store, model, `seed ${seed}`);
    checkLeases(store, model, `seed ${seed}`);
  };
  for (let seed = 1; seed <= 2000; seed++) run(seed);
  const done = ['put', 'deleted', 'range', 'txn', 'large lease'];
  const errors = ['DUPLICATE_KEY', 'COMPACTED', 'FUTURE_REVISION', 'LEASE_NOT_FOUND', 'NOT_FOUND'];
  for (const what of [...done, ...errors]) {
    assert.ok((met.get(what) ?? 0) > 200, `the histories have met ${what}: ${met.get(what)}`);
  }
});

/** Ends a lease, which is large for a tiny store from two keys on. @returns its size */
function endLease(rng: Rng, model: KeyModel, stores: readonly Store[]): string {
  const lease = 1 + rng.below(2);
  const count = model.deleteKeysOf(lease);
  for (const store of stores) assert.is(store.endLease(lease, rng.below(2) === 0), count);
  return count > 1 ? 'large lease' : 'small lease';
}

function checkLeases(store: Store, model: KeyModel, seed: string): void {
  for (const lease of [1, 2]) {
    const attached = (model.states[model.revision] ?? []).filter((pair) => pair.lease === lease);
    const expected = attached.map(({ key }) => key);
    const names = [...store.keys.leaseKeys.of(lease)].map(({ key }) => key);
    assert.equal(names, expected, `${seed}: keys of lease ${lease}`);
  }
}

test('a restart keeps the order of the changes within a revision', () => {
  const store = new Store();
  store.perform(txn([], [put('b', '1'), put('a', '2')]));
  const { keys } = store.restored();
  assert.equal([keys.get('b')?.subRevision, keys.get('a')?.subRevision], [0, 1]);
});

test('a question that is answered in steps sees one moment, whatever is written meanwhile', () => {
  let compacted = 0;
  for (let seed = 1; seed <= 1000; seed++) {
    const rng = new Rng(seed);
    const world = new KeyWorld(rng);
    const model = new KeyModel(new Set());
    const store = new Store('tiny');
    world.leases = [0];
    const write = (): void => {
      const op = world.op(1);
      if (op.op === 'range') return;
      model.perform(op);
      store.perform(op);
      world.revision = model.revision;
      if (rng.below(20) > 0) return;
      model.compact(model.revision);
      store.compact(model.revision);
      store.sweep();
    };
    for (let i = 0; i < 40; i++) write();
    const op = world.question();
    const expected = model.perform(op);
    if ('rejected' in expected) continue;
    const revision = op.revision || model.revision;
    const scan = new KeyScan(store.keys, op, 1_000_000);
    let result = scan.step(1 + rng.below(3));
    for (; result === null; result = scan.step(1 + rng.below(3))) {
      for (let i = rng.below(3); i > 0; i--) write();
    }
    assert.ok(!('code' in result), `seed ${seed}: a read that has begun keeps its revision`);
    assert.equal(modelResult(result), expected, `seed ${seed}: ${JSON.stringify(op)}`);
    if (revision < model.compacted) compacted += 1;
  }
  assert.ok(compacted > 0, `${compacted} met a compaction`);
});

for (const sizes of ['usual', 'tiny'] as const) {
  test(`keys of a lease go in one revision, by rising key (${sizes} sizes)`, () => {
    const store = new Store(sizes);
    for (const key of ['c', 'a', 'b']) store.perform(put(key, 'v', { lease: key === 'b' ? 2 : 1 }));
    assert.is(store.keys.deleteLeaseKeys(1).count, 2);
    const gone = store.changes(5).map(({ key, revision }) => `${revision} ${key}`);
    assert.equal(gone, ['5 a', '5 c']);
    assert.equal([...store.keys.leaseKeys.of(2)], [{ key: 'b', valueBytes: 1 }]);
    assert.is(store.keys.deleteLeaseKeys(1).count, 0);
    assert.is(store.keys.revision, 5);
  });
}

test.run();
