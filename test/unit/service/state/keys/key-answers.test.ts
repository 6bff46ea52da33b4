/**
 * A transaction that writes returns all keys of its ranges, or changes nothing. It is rejected
 * only if its reply would really be too large.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import { keysAnsweredMax } from '../../../../../src/service/model/limits.ts';
import type { KeyOp } from '../../../../../src/service/state/commands/key-commands.ts';
import { answerBytesOf } from '../../../../../src/service/state/keys/key-version.ts';
import { sample } from '../../../../soak.ts';
import { Bench, text } from '../../../../support/state/fixtures.ts';
import { KeyModel, type ModelPair } from '../../../../support/state/key-model.ts';
import { put, range, remove, txn } from '../../../../support/state/key-ops.ts';
import { KeyWorld } from '../../../../support/state/key-world.ts';
import { Store } from '../key-store.ts';

const large = 'v'.repeat(1_000_000);

/** The number of keys that each range returns, or the error. The reply has room for four of the
 * five keys `a` to `e`. */
function outcome(ops: readonly KeyOp[], version = 3, bench = new Bench()): string {
  bench.apply({ op: 'raiseVersion', version });
  for (const key of 'abcde') bench.put(key, large);
  const { revision } = bench.machine;
  const reply = bench.apply({ ...txn([], ops), tag: null });
  if (reply.kind === 'txn') {
    return reply.results.flatMap((one) => (one.kind === 'range' ? one.keys.length : [])).join();
  }
  assert.is(bench.machine.revision, revision);
  return reply.kind === 'rejected' ? reply.error.code : reply.kind;
}

const cases: readonly (readonly [string, readonly KeyOp[], string])[] = [
  ['a range that fits', [range('a..e'), remove('a..e')], '4'],
  ['a range that does not fit', [range('a..f'), remove('a..f')], 'TOO_LARGE'],
  ['a nested range', [txn([], [range('a..f')]), put('x', '')], 'TOO_LARGE'],
  ['a sorted range', [range('a..f', { sortBy: 'mod' }), put('x', '')], 'TOO_LARGE'],
  ['a limit that fits', [range('a..f', { limit: 4 }), remove('a')], '4'],
  ['a limit that does not fit', [range('a..f', { limit: 5 }), remove('a')], 'TOO_LARGE'],
  ['only keys', [range('a..f', { keysOnly: true }), remove('a..f')], '5'],
  ['ranges that fit only alone', [range('a..e'), range('e'), remove('e')], 'TOO_LARGE'],
  ['room that previous values take', [range('a..e'), remove('e', true)], 'TOO_LARGE'],
  ['a new key before the range', [put('aa', large), range('a..e')], 'TOO_LARGE'],
  ['a new key after the range', [range('a..e'), put('aa', large)], '4'],
  ['a new key that is read alone', [put('x', large), range('a..e'), range('x')], 'TOO_LARGE'],
  ['a value that is replaced', [put('a', large), range('a..e')], '4'],
  ['a past revision', [put('aa', large), range('a..f', { revision: 5 })], '4'],
  ['a range that was just deleted', [remove('a..f'), range('a..f')], '0'],
  ['a value that shrinks', [put('a', ''), range('a..f')], '5'],
  ['no write', [range('a..f')], '4'],
];

for (const [name, ops, expected] of cases) {
  test(`${name}: ${expected}`, () => assert.is(outcome(ops), expected));
}

test('too many small keys are rejected too', () => {
  const bench = new Bench();
  for (let at = 0; at < keysAnsweredMax; at++) bench.put(`k${at}`, '');
  assert.is(outcome([put('k', ''), range('k..l')], 3, bench), 'TOO_LARGE');
  assert.is(outcome([range('k..l'), put('k', '')], 3, bench), `${keysAnsweredMax}`);
  assert.is(outcome([range('k..l'), remove('k..l')], 3, bench), 'TOO_LARGE');
});

test('a counter has the length and the place of its sum', () => {
  const first = range('..', { sortBy: 'value', limit: 1 });
  const outcomes = [1, 2].map((amount) => {
    const store = new Store('usual', undefined, answerBytesOf('n', 1));
    store.perform(put('n', '8'));
    const ops = [{ op: 'add', key: text('n'), amount } as const, first];
    return store.check(txn([], ops))?.code;
  });
  assert.equal(outcomes, [undefined, 'TOO_LARGE']);
});

/** A result of the model, with the fields of all kinds. */
interface Result {
  readonly rejected?: string;
  readonly results?: readonly Result[];
  readonly succeeded?: boolean;
  readonly keys?: readonly ModelPair[];
  readonly prevKvs?: readonly ModelPair[];
  readonly prevKv?: ModelPair | null;
}

/** The operations that have run, each with its result. */
function executed(op: KeyOp, result: Result): (readonly [KeyOp, Result])[] {
  if (op.op !== 'txn') return [[op, result]];
  const ops = result.succeeded ? op.success : op.failure;
  return ops.flatMap((each, at) => executed(each, result.results?.[at] as Result));
}

/** A transaction with more ranges and larger values than `KeyWorld` makes. Half of the values are
 * too long to be stored inline, and begin alike. */
function randomTxn(world: KeyWorld, rng: Rng, depth: number): KeyOp {
  const one = (): KeyOp => {
    const kind = rng.below(10);
    if (kind < 1 && depth > 0) return randomTxn(world, rng, depth - 1);
    if (kind < 3) return { op: 'deleteRange', ...world.range(), prevKv: rng.below(4) === 0 };
    if (kind < 6) return randomPut(world, rng);
    const op = { ...world.question(), ...(rng.below(2) === 0 && { end: text('') }) };
    const { sortBy, descending, limit, key, end } = op;
    return rng.below(3) === 0 ? op : range('', { sortBy, descending, limit, key, end });
  };
  const some = (): KeyOp[] => Array.from({ length: 1 + rng.below(4) }, one);
  return txn(rng.below(4) === 0 ? [world.compare()] : [], some(), rng.below(4) === 0 ? some() : []);
}

function randomPut(world: KeyWorld, rng: Rng): KeyOp {
  const op = world.put();
  if (op.op !== 'put' || op.value === null || rng.below(2) === 0) return op;
  return { ...op, value: text('v'.repeat(520) + rng.below(3) + 'w'.repeat(rng.below(400))) };
}

test('a random transaction returns what the model does, or is too large and writes nothing', () => {
  const allKeys = range('..', { countOnly: true });
  const seen = { whole: 0, tooLarge: 0 };
  for (let seed = 1; seed <= sample(40, 2000); seed++) {
    const rng = new Rng(seed);
    const bytesMax = 1000 + rng.below(1500);
    const [world, model] = [new KeyWorld(rng, { isBounded: true }), new KeyModel(new Set([1, 2]))];
    const store = new Store(seed % 2 === 0 ? 'tiny' : 'usual', undefined, bytesMax);
    world.leases = [1, 2];
    for (let step = 0; step < 300; step++) {
      world.revision = model.revision;
      const op = step % 2 === 0 ? randomPut(world, rng) : randomTxn(world, rng, 2);
      const expected = model.wouldGive(op, model.revision) as Result;
      const ran = expected.rejected === undefined ? executed(op, expected) : [];
      // A transaction that only reads may be cut short, because it can be repeated.
      if (ran.length > 0 && ran.every(([each]) => each.op === 'range')) continue;
      const actual = store.perform(op) as Result;
      const where = `seed ${seed}, step ${step}`;
      if (actual.rejected !== 'TOO_LARGE') {
        assert.equal(actual, model.perform(op), where);
        seen.whole += Number(ran.some(([, { keys }]) => keys?.length));
        continue;
      }
      seen.tooLarge += 1;
      assert.equal(store.perform(allKeys), model.perform(allKeys), where);
      assert.is(store.keys.commit(), model.revision, where);
      // The previous values of a deletion are counted as if no other deletion came before.
      const deletions = ran.filter(([each]) => each.op === 'deleteRange');
      const isEstimated = deletions.some(
        ([each], at) =>
          each.op === 'deleteRange' &&
          each.prevKv &&
          (at > 0 || ran.some(([{ op }]) => op === 'put')),
      );
      if (isEstimated || expected.rejected !== undefined) continue;
      const pairs = ran.flatMap(
        ([, result]) => result.keys ?? result.prevKvs ?? result.prevKv ?? [],
      );
      const bytes = pairs.reduce(
        (sum, { key, value }) => sum + answerBytesOf(key, value.length),
        0,
      );
      assert.ok(bytes > bytesMax, `${where}: ${bytes} of ${bytesMax} bytes are rejected`);
    }
  }
  assert.ok(seen.whole > 500 && seen.tooLarge > 200, JSON.stringify(seen));
});

test('entries of version 2 keep their meaning', () => {
  assert.is(outcome([range('a..f'), remove('a..f')], 2), '4');
});

test.run();
