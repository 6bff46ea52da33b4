/**
 * The key-value store beside its plain twin, with hundreds of keys, so that its index has many
 * nodes: whatever is written, deleted, ended and compacted, every past reads as that of the twin,
 * and so does a store made of a snapshot, which then goes on in its place. A failure comes with the
 * shortest history that shows it.
 */

import * as fc from 'fast-check';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { KeyOp } from '../../../../../src/service/state/commands/key-commands.ts';
import { sample } from '../../../../soak.ts';
import { KeyModel } from '../../../../support/state/key-model.ts';
import { put, range, remove, txn } from '../../../../support/state/key-ops.ts';
import { checkPast, Store } from '../key-store.ts';

const keysMax = 600;

const nameOf = (place: number): string => `key ${1000 + place}`;
const place = fc.nat({ max: keysMax });

const writes: fc.Arbitrary<KeyOp> = fc
  .record({ first: place, count: fc.integer({ min: 1, max: 128 }), value: fc.nat({ max: 9 }) })
  .map(({ first, count, value }) => {
    // Keys with lease 1, with lease 2 and without one alternate in runs of `value` keys.
    const leaseOf = (i: number) => ({ lease: Math.floor(i / (value + 1)) % 3 });
    const puts = Array.from({ length: count }, (_, i) =>
      put(nameOf(first + i), `${value}`, leaseOf(i)),
    );
    return txn([], puts);
  });
const deletion: fc.Arbitrary<KeyOp> = fc
  .record({ from: place, count: fc.nat({ max: 300 }) })
  .map(({ from, count }) => remove(`${nameOf(from)}..${nameOf(from + count)}`));

type Step =
  | KeyOp
  | 'restore'
  | 'sweep'
  | { readonly compactBack: number }
  | { readonly lease: number; readonly isPrepared: boolean };

/** The end of a lease is large from 17 keys on, and covers many sections. */
const smallSizes = { sectionKeys: 32, blockBytes: 2000, commandKeys: 16, deletionKeys: 16 };

const steps: fc.Arbitrary<Step[]> = fc.array(
  fc.oneof(
    { weight: 5, arbitrary: writes },
    { weight: 3, arbitrary: deletion },
    { weight: 1, arbitrary: fc.record({ compactBack: fc.nat({ max: 5 }) }) },
    { weight: 2, arbitrary: fc.constantFrom('restore' as const, 'sweep' as const) },
    { weight: 2, arbitrary: fc.record({ lease: fc.constantFrom(1, 2), isPrepared: fc.boolean() }) },
  ),
  { maxLength: 40, size: 'max' },
);

function restored(store: Store): Store {
  const twin = store.restored();
  assert.is(twin.hash(), store.hash());
  // All servers must agree on when there is too much of it.
  assert.is(twin.keys.historyBytes, store.keys.historyBytes);
  return twin;
}

function checkAll(store: Store, model: KeyModel): void {
  checkPast(store, model, 'up');
  for (let revision = Math.max(1, model.compacted); revision <= model.revision; revision++) {
    const last = range('..', { revision, descending: true, limit: 3 });
    assert.equal(store.perform(last), model.perform(last), `the last keys at ${revision}`);
  }
}

test('a store of many keys is as its plain twin, also after a snapshot was restored', async () => {
  const property = fc.property(steps, fc.boolean(), (history, isSmall) => {
    const model = new KeyModel(new Set([1, 2]));
    let store = new Store(isSmall ? smallSizes : 'usual');
    for (const step of history) {
      if (step === 'restore') store = restored(store);
      else if (step === 'sweep') store.sweep();
      else if ('isPrepared' in step) {
        assert.is(store.endLease(step.lease, step.isPrepared), model.deleteKeysOf(step.lease));
      } else if ('compactBack' in step) {
        const revision = Math.max(0, model.revision - step.compactBack);
        assert.equal(store.compact(revision), model.compact(revision));
      } else assert.equal(store.perform(step), model.perform(step));
    }
    checkAll(store, model);
    checkAll(restored(store), model);
  });
  await fc.assert(property, { numRuns: sample(20, 60) });
});

test.run();
