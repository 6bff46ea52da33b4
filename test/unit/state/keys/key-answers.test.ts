/**
 * A transaction that writes returns all keys of its ranges, or changes nothing.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { keysAnsweredMax } from '../../../../src/base/limits.ts';
import type { KeyOp } from '../../../../src/state/commands/key-commands.ts';
import { Bench } from '../../../support/state/fixtures.ts';
import { put, range, remove, txn } from '../../../support/state/key-ops.ts';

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

test('entries of version 2 keep their meaning', () => {
  assert.is(outcome([range('a..f'), remove('a..f')], 2), '4');
});

test.run();
