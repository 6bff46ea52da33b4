/**
 * Transactions and their errors, as tables: what etcd rejects is rejected, with its code and what
 * the caller needs next, and nothing of it is done. Meanings that histories show only by chance
 * stand here by name.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { commandBytesMax } from '../../../../../src/core/base/limits.ts';
import type { RangeResult } from '../../../../../src/service/model/data.ts';
import { keyBytesMax, txnOpsMax } from '../../../../../src/service/model/limits.ts';
import type { KeyCommand, KeyOp } from '../../../../../src/service/state/commands/key-commands.ts';
import { Rows } from '../../../../../src/service/state/rows/rows.ts';
import { Bench, outcome, text } from '../../../../support/state/fixtures.ts';
import {
  compare,
  compareValue,
  keyIn,
  put,
  range,
  remove,
  txn,
} from '../../../../support/state/key-ops.ts';
import { stateHash } from '../../../../support/state/state-hash.ts';

/** Revision 2: a=1; 3: b=2; 4: a=3; 5: b deleted; compacted at 4. */
function bench(): Bench {
  const made = new Bench();
  made.put('a', '1');
  made.put('b', '2');
  made.put('a', '3');
  made.delete('b');
  made.apply({ op: 'compactKeys', revision: 4, tag: null });
  return made;
}

const many = (count: number, op: KeyOp = range('a')): KeyOp[] => Array(count).fill(op);

const errors: [string, KeyOp, string, number?][] = [
  ['a read below the compaction', txn([], [range('a', { revision: 3 })]), 'COMPACTED', 4],
  ['a read at the compaction', txn([], [range('a', { revision: 4 })]), 'txn'],
  ['a read of the future', txn([], [range('a', { revision: 6 })]), 'FUTURE_REVISION', 5],
  ['a read in the branch not taken', txn([], [], [range('a', { revision: 9 })]), 'txn'],
  ['one key put twice', txn([], [put('x', '1'), put('x', '2')]), 'DUPLICATE_KEY'],
  [
    'the same in the branch not taken',
    txn([], [], [put('x', '1'), put('x', '2')]),
    'DUPLICATE_KEY',
  ],
  ['one key put in both branches', txn([], [put('x', '1')], [put('x', '2')]), 'txn'],
  ['a key put and deleted', txn([], [put('x', '1'), remove('x')]), 'DUPLICATE_KEY'],
  ['a key deleted and put', txn([], [remove('w..y'), put('x', '1')]), 'DUPLICATE_KEY'],
  ['a key put behind a deleted range', txn([], [remove('w..x'), put('x', '1')]), 'txn'],
  ['keys deleted to the end, one put', txn([], [remove('b..'), put('x', '1')]), 'DUPLICATE_KEY'],
  ['a key deleted twice', txn([], [remove('a'), remove('a..b')]), 'txn'],
  [
    'a key put here and in a nested one',
    txn([], [put('x', ''), txn([], [put('x', '')])]),
    'DUPLICATE_KEY',
  ],
  [
    'a key deleted by one nested, put by the next',
    txn([], [txn([], [remove('x')]), txn([], [put('x', '')])]),
    'DUPLICATE_KEY',
  ],
  [
    'a key put by one nested, deleted by the next',
    txn([], [txn([], [put('x', '')]), txn([], [remove('x')])]),
    'txn',
  ],
  [
    'a key put by a nested one, deleted here',
    txn([], [txn([], [put('x', '')]), remove('x')]),
    'DUPLICATE_KEY',
  ],
  [
    'a key put here, deleted by a nested one',
    txn([], [put('x', ''), txn([], [], [remove('x')])]),
    'DUPLICATE_KEY',
  ],
  [
    'a key put in both branches of a nested one',
    txn([], [txn([], [put('x', '')], [put('x', '')])]),
    'txn',
  ],
  ['as many operations as are allowed', txn([], many(txnOpsMax)), 'txn'],
  ['one more', txn([], many(txnOpsMax + 1)), 'TOO_MANY_OPS', txnOpsMax],
  ['one more in the other branch', txn([], [], many(txnOpsMax + 1)), 'TOO_MANY_OPS', txnOpsMax],
  [
    'one comparison too many',
    txn(Array(txnOpsMax + 1).fill(compare('a', 'mod', '=', 0)), []),
    'TOO_MANY_OPS',
    txnOpsMax,
  ],
  ['too many all together', txn([], many(200, txn([], many(100)))), 'TOO_MANY_OPS', txnOpsMax],
  [
    'a lease that is not there',
    txn([], [put('x', '1'), put('y', '2', { lease: 7 })]),
    'LEASE_NOT_FOUND',
  ],
  ['the same in the branch not taken', txn([], [], [put('y', '2', { lease: 7 })]), 'txn'],
  ['a value that is not there, kept', txn([], [put('x', '1'), put('b', null)]), 'NOT_FOUND'],
  ['a lease that is not there, kept', txn([], [put('b', '1', { lease: null })]), 'NOT_FOUND'],
  ['neither key nor lease', put('b', null, { lease: 7 }), 'LEASE_NOT_FOUND'],
  ['the same in a transaction', txn([], [put('b', null, { lease: 7 })]), 'NOT_FOUND'],
  ['a value kept', txn([], [put('a', null)]), 'txn'],
  ['an empty key', txn([], [put('', '1')]), 'BAD_REQUEST'],
  ['an empty key compared', txn([compare('', 'mod', '=', 0)], []), 'BAD_REQUEST'],
  ['all keys compared', txn([compare('..', 'mod', '>', 0)], []), 'txn'],
  ['a key too long', txn([], [range('x'.repeat(keyBytesMax + 1))]), 'TOO_LARGE'],
  ['a range to a key too long', remove(`a..${'x'.repeat(keyBytesMax + 1)}`), 'TOO_LARGE'],
];

for (const [name, op, expected, hint] of errors) {
  test(`${name}: ${expected}`, () => {
    const made = bench();
    const before = made.machine.revision;
    const reply = made.apply({ ...(op as KeyCommand), tag: null });
    assert.is(outcome(reply), expected);
    if (reply.kind !== 'rejected') return;
    assert.is(reply.error.expected, hint);
    const twin = bench();
    twin.machine.applyNoop(twin.meta());
    assert.is(made.machine.revision, before);
    assert.is(stateHash(made.machine), stateHash(twin.machine), 'an error changes nothing else');
  });
}

test('keys that a transaction puts and then returns count for the size of its reply', () => {
  const made = new Bench();
  const large = 'v'.repeat(3_000_000);
  made.put('a', large);
  const all = { ...remove('a..c'), prevKv: true };
  const op = txn([], [txn([], [put('b', large)]), txn([], [all])]);
  assert.is(outcome(made.apply({ ...op, tag: null })), 'TOO_LARGE');
});

test('a branch that is not taken is checked like the other', () => {
  const made = new Bench();
  const twice = [put('x', '1'), put('x', '2')];
  for (const op of [txn([], twice), txn([], [], twice), txn([], [txn([], [], twice)])]) {
    assert.is(outcome(made.apply({ ...op, tag: null })), 'DUPLICATE_KEY');
  }
});

test('a lease that is not there keeps all of a transaction from being done', () => {
  const made = new Bench();
  const op = txn([], [put('x', '1'), put('y', '2', { lease: 7 })]);
  assert.is(outcome(made.apply({ ...op, tag: null })), 'LEASE_NOT_FOUND');
  assert.is(keyIn(made.machine, 'x'), null);
});

const compactions: [number, string, number?][] = [
  [0, 'BAD_REQUEST'],
  [1, 'COMPACTED', 4],
  [4, 'COMPACTED', 4],
  [5, 'compacted'],
  [6, 'FUTURE_REVISION', 5],
];

for (const [revision, expected, hint] of compactions) {
  test(`a compaction at ${revision} of 5, after one at 4: ${expected}`, () => {
    const reply = bench().apply({ op: 'compactKeys', revision, tag: null });
    assert.is(outcome(reply), expected);
    assert.is(reply.kind === 'rejected' ? reply.error.expected : undefined, hint);
  });
}

test('an empty store is at revision 1, the first write makes revision 2', () => {
  const made = new Bench();
  assert.is(made.machine.revision, 1);
  const first = made.put('a', '1');
  assert.equal(first.kind === 'put' && [first.revision, first.createRevision], [2, 2]);
  assert.is(outcome(made.apply({ op: 'compactKeys', revision: 1, tag: null })), 'compacted');
});

test('one revision for a transaction that writes, none for one that does not', () => {
  const made = new Bench();
  const writes = txn([], [put('a', '1'), txn([], [put('b', '2')]), remove('x..')]);
  const reply = made.apply({ ...writes, tag: null });
  assert.is(reply.kind === 'txn' && reply.revision, 2);
  const idle = made.apply({ ...txn([], [range('a..'), remove('x..')]), tag: null });
  assert.is(idle.kind === 'txn' && idle.revision, 2);
  assert.equal(
    [keyIn(made.machine, 'a')?.modRevision, keyIn(made.machine, 'b')?.modRevision],
    [2, 2],
  );
});

test('comparisons see the store before, ranges what was done before them', () => {
  const made = new Bench();
  made.put('a', 'old');
  const isNew = txn([compareValue('a', '=', 'new')], [range('a')]);
  const reply = made.apply({ ...txn([], [put('a', 'new'), isNew, range('a')]), tag: null });
  assert.ok(reply.kind === 'txn');
  const [, inner, read] = reply.results;
  assert.is(inner?.kind === 'txn' && inner.succeeded, false);
  assert.equal((read as RangeResult).keys[0]?.value, text('new'));
});

const comparisons: [string, Parameters<typeof txn>[0], boolean][] = [
  ['numbers of a key that is not there are 0', [compare('x', 'version', '=', 0)], true],
  ['nothing holds of a value that is not there', [compareValue('x', '!=', '1')], false],
  ['every key of a range must do', [compare('a..c', 'version', '=', 1)], false],
  ['and where all do, it holds', [compare('a..c', 'version', '>', 0)], true],
  ['an empty range is a key that is not there', [compare('x..z', 'create', '<', 1)], true],
  ['all of them must hold', [compare('a', 'mod', '=', 4), compare('b', 'mod', '=', 4)], false],
  ['values go by their bytes', [compareValue('a', '<', '\u00ff')], true],
];

for (const [name, compares, expected] of comparisons) {
  test(`comparisons: ${name}`, () => {
    const made = new Bench();
    for (const [key, value] of ['a1', 'b2', 'a3'].map((word) => word.split(''))) {
      made.put(key as string, value as string);
    }
    const reply = made.apply({ ...txn(compares, []), tag: null });
    assert.is(reply.kind === 'txn' && reply.succeeded, expected);
  });
}

test('an answer that would be too large is rejected before anything is done', () => {
  const made = new Bench();
  const value = new Uint8Array(commandBytesMax - 100);
  for (const key of ['a', 'b']) made.apply({ ...put(key, null, { value }), tag: null });
  const { revision } = made.machine;
  assert.is(outcome(made.apply({ ...remove('a..', true), tag: null })), 'TOO_LARGE');
  const puts = txn([], [put('a', '', { prevKv: true }), put('b', '', { prevKv: true })]);
  assert.is(outcome(made.apply({ ...puts, tag: null })), 'TOO_LARGE');
  assert.is(made.machine.revision, revision);
  // A question has its answer cut, and reports it.
  const asked = made.apply({ ...txn([], [range('a..'), range('a..')]), tag: null });
  assert.ok(asked.kind === 'txn');
  const found = asked.results.map((each) => (each as RangeResult).keys.length);
  assert.equal(found, [1, 0]);
  assert.ok(asked.results.every((each) => (each as RangeResult).more));
  assert.is(outcome(made.apply({ ...remove('a..'), tag: null })), 'deleted');
});

/** How many rows are scanned meanwhile. */
function lookedAt(work: () => void): number {
  const { scan } = Rows.prototype;
  let count = 0;
  Rows.prototype.scan = function (span, direction, take) {
    scan.call(this, span, direction, (key, value) => ++count > 0 && take(key, value));
  };
  try {
    work();
  } finally {
    Rows.prototype.scan = scan;
  }
  return count;
}

const line = 'lock/..lock0';
const enter = txn(
  [],
  [put('lock/', 'me', { sequential: true }), range(line, { descending: true, limit: 2 })],
);
const inLine: [string, (made: Bench) => unknown][] = [
  ['to take a place', (made) => made.apply({ ...enter, tag: null })],
  ['to see who is first', ({ machine }) => machine.scanKeys(range(line, { limit: 1 })).step(200)],
  [
    'to see who was first a moment ago',
    ({ machine }) => {
      const revision = machine.revision - 1;
      return machine.scanKeys(range(line, { limit: 1, revision })).step(200);
    },
  ],
  [
    'a condition on all of it',
    (made) => made.apply({ ...txn([compare(line, 'version', '>', 0)], []), tag: null }),
  ],
  ['to delete all of it', (made) => made.apply({ ...remove(line), tag: null })],
];

for (const [name, work] of inLine) {
  test(`those who stood in a line before cost nothing: ${name}`, () => {
    const made = new Bench();
    for (const key of ['a', 'z']) made.put(key, 'beside it');
    for (let i = 0; i < 5000; i++) {
      made.apply({ ...enter, tag: null });
      made.apply({ ...remove(line), tag: null });
    }
    const looked = lookedAt(() => assert.ok(work(made) !== null));
    assert.ok(looked <= 130, `${looked} entries were looked at`);
  });
}

test('outside the log only what writes nothing is done', () => {
  const { machine } = bench();
  const before = stateHash(machine);
  const read = machine.readKeys(txn([], [range('a'), txn([], [], [range('b')])]));
  assert.is('kind' in read && read.kind, 'txn');
  const write = machine.readKeys(txn([], [], [txn([], [put('a', '1')])]));
  assert.is('code' in write && write.code, 'BAD_REQUEST');
  assert.is(stateHash(machine), before);
});

test('a written key counts once for the reply, however many deletions contain it', () => {
  const deletion = txn([], [remove('a..c', true)]);
  const op = txn([], [txn([], [put('b', 'v'.repeat(3_000_000))]), deletion, deletion]);
  assert.is(outcome(new Bench().apply({ ...op, tag: null })), 'txn');
});

test.run();
