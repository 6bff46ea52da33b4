/**
 * Keys that end in a number of the log, and appends under a claim: what locks stand on.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { keyBytesMax } from '../../../../../src/service/model/limits.ts';
import type { Claim, PutOp } from '../../../../../src/service/state/commands/key-commands.ts';
import { sequentialKey } from '../../../../../src/service/state/commands/key-commands.ts';
import { Bench, outcome, text } from '../../../../support/state/fixtures.ts';
import { keyIn, put, range, remove, txn } from '../../../../support/state/key-ops.ts';

const next = (prefix: string, more: Partial<PutOp> = {}): PutOp =>
  put(prefix, 'v', { sequential: true, ...more });

function named(prefix: string, revision: number): string {
  return Buffer.from(sequentialKey(text(prefix), revision)).toString();
}

test('a sequential key ends in the revision that made it, in digits that sort', () => {
  const made = new Bench();
  for (let i = 0; i < 12; i++) {
    const reply = made.apply({ ...next('job/'), tag: null });
    assert.ok(reply.kind === 'put');
    assert.equal([reply.createRevision, reply.version], [reply.revision, 1]);
    assert.is(keyIn(made.machine, named('job/', reply.revision))?.createRevision, reply.revision);
  }
  assert.is(named('job/', 13), 'job/0000000000000013');
  assert.is(named('', Number.MAX_SAFE_INTEGER), '9007199254740991');
  const all = made.machine.scanKeys(range('job/..job0')).step(100);
  assert.ok(all !== null && 'keys' in all);
  const revisions = all.keys.map(({ createRevision }) => createRevision);
  assert.equal(
    revisions,
    revisions.toSorted((a, b) => a - b),
  );
});

test('no number is given twice, though all keys are gone', () => {
  const made = new Bench();
  made.apply({ ...next('job/'), tag: null });
  made.apply({ ...remove('job/..job0'), tag: null });
  const reply = made.apply({ ...next('job/'), tag: null });
  assert.is(reply.kind === 'put' && reply.revision, 4);
  assert.ok(keyIn(made.machine, named('job/', 4)));
});

test('operations behind it in a transaction see it', () => {
  const made = new Bench();
  made.apply({ ...next('job/'), tag: null });
  const last = range('job/..job0', { descending: true, limit: 2, keysOnly: true });
  const reply = made.apply({ ...txn([], [next('job/'), last]), tag: null });
  const found = reply.kind === 'txn' && reply.results[1]?.kind === 'range' && reply.results[1].keys;
  assert.ok(found);
  assert.equal(
    found.map(({ key }) => Buffer.from(key).toString()),
    [named('job/', 3), named('job/', 2)],
  );
});

const errors: [string, Parameters<typeof txn>[1], string][] = [
  ['two that begin alike', [next('a'), next('a')], 'DUPLICATE_KEY'],
  ['two that do not', [next('a'), next('b')], 'txn'],
  ['one, and its own key by hand', [next('a'), put(named('a', 3), '')], 'DUPLICATE_KEY'],
  ['one, and a key of another number', [next('a'), put(named('a', 4), '')], 'txn'],
  ['one, and its key deleted', [next('a'), remove('a..b')], 'DUPLICATE_KEY'],
  ['one whose number was written by hand before', [next('taken')], 'CONFLICT'],
  ['one that keeps a value', [next('a', { value: null })], 'NOT_FOUND'],
  ['one that keeps a lease', [next('a', { lease: null })], 'NOT_FOUND'],
  ['one on a lease that is not there', [next('a', { lease: 7 })], 'LEASE_NOT_FOUND'],
  ['one that grows too long', [next('x'.repeat(keyBytesMax - 6))], 'TOO_LARGE'],
];

for (const [name, ops, expected] of errors) {
  test(`in a transaction, ${name}: ${expected}`, () => {
    const made = new Bench();
    made.put(named('taken', 3), 'by hand');
    assert.is(outcome(made.apply({ ...txn([], ops), tag: null })), expected);
    assert.is(made.machine.revision, expected === 'txn' ? 3 : 2);
  });
}

test('an append under a claim is done while its key stands as it was made', () => {
  const made = new Bench();
  const lock = made.apply({ ...next('lock/'), tag: null });
  assert.ok(lock.kind === 'put');
  const key = sequentialKey(text('lock/'), lock.revision);
  const append = (claim: Claim): string => {
    const conditions = { expectSeq: null, fence: null, view: null, claim };
    const words = { op: 'append', tag: null, stream: 's', records: [text('r')] } as const;
    return outcome(made.apply({ ...words, conditions }));
  };
  const held = { key, createRevision: lock.revision };
  assert.is(append(held), 'appended');
  made.apply({ ...put('', 'told again', { key }), tag: null });
  assert.is(append(held), 'appended', 'another value is the same key');
  assert.is(append({ ...held, createRevision: 99 }), 'FENCED');
  assert.is(append({ key: text('nothing'), createRevision: 0 }), 'FENCED');
  made.apply({ op: 'deleteRange', tag: null, key, end: null, prevKv: false });
  assert.is(append(held), 'FENCED', 'from the end of the lock on, before anyone else has it');
  made.apply({ ...put('', 'made again', { key }), tag: null });
  assert.is(append(held), 'FENCED', 'a key made again is another one');
  assert.is(made.machine.stream('s')?.nextSeq, 3, 'what is rejected leaves no record');
});

test.run();
