/**
 * The wait for a lock: keys that do not fit one read, and what a client is told when it gives up.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Backend } from '../../src/api/base/api.js';
import { etcdQueueOf, LockTurn } from '../../src/api/base/lock-turn.js';
import type { KeyRange } from '../../src/base/data.js';
import { byteText } from '../../src/machine/commands/byte-text.js';
import type { TxnOp } from '../../src/machine/commands/key-commands.js';
import { Bench, text } from '../machine/fixtures.js';

/** The errors of a wait that runs out. @param deletion the outcome of giving up the place */
function givenUp(deletion: object): readonly unknown[] {
  const execute = (_command: object, answer: (outcome: object) => void) => answer(deletion);
  const backend = { replica: { readKeys: () => {} }, session: { execute } } as unknown as Backend;
  const entry = { key: text('l/1'), createRevision: 2, isNew: true };
  const turn = new LockTurn(backend, etcdQueueOf(text('l')), entry);
  const codes: unknown[] = [];
  turn.wait((error) => codes.push(error?.code));
  turn.fail({ code: 'LOCKED', message: 'it is taken' });
  return codes;
}

test('the outcome is unknown unless its place is certainly deleted', () => {
  assert.equal(givenUp({ ok: true }), ['LOCKED']);
  assert.equal(givenUp({ ok: false, error: { code: 'NO_LEADER' } }), ['TIMEOUT']);
});

/** What happens to the last of these keys in a queue with one holder less than there are keys. */
function turnOfLast(keys: readonly string[], value: string): string {
  const bench = new Bench();
  for (const key of keys) bench.put(key, value);
  const { revision } = bench.machine;
  const replica = {
    readKeys: (op: TxnOp, _consistency: string, answer: (outcome: object) => void) =>
      answer({ ok: true, value: { revision, result: bench.machine.readKeys(op) } }),
    watches: () => ({ watch: () => null }),
  };
  const queue = { ...etcdQueueOf(text('l')), holders: keys.length - 1, isSequential: true };
  const entry = { key: text(keys.at(-1) ?? ''), createRevision: revision, isNew: false };
  let outcome = 'waits';
  new LockTurn({ replica } as unknown as Backend, queue, entry).wait((error) => {
    outcome = error?.code ?? 'holds';
  });
  return outcome;
}

test('nobody gets a lock because the keys before its own are too large to read', () => {
  const keys = ['l/1', 'l/2', 'l/3'].map((key) => key.padEnd(1_500_000, 'k'));
  assert.is(turnOfLast(keys.slice(1), 'v'.repeat(1_500_000)), 'waits');
  assert.is(turnOfLast(keys, ''), 'TOO_LARGE');
});

test('a waiter watches a very long key by its beginning', () => {
  const bench = new Bench();
  for (const key of [`l/${'k'.repeat(100_000)}`, 'l/7']) bench.put(key, '');
  const { revision } = bench.machine;
  const watched: unknown[] = [];
  const watch = (_id: number, { key, end }: KeyRange): null => {
    watched.push([byteText(key), end && byteText(end)]);
    return null;
  };
  const replica = {
    readKeys: (op: TxnOp, _consistency: string, answer: (outcome: object) => void) =>
      answer({ ok: true, value: { revision, result: bench.machine.readKeys(op) } }),
    watches: () => ({ watch }),
  };
  const entry = { key: text('l/7'), createRevision: revision, isNew: false };
  new LockTurn({ replica } as unknown as Backend, etcdQueueOf(text('l')), entry).wait(() =>
    assert.unreachable(),
  );
  const stem = `l/${'k'.repeat(255)}`;
  assert.equal(watched, [
    [`${stem}k`, `${stem}l`],
    ['l/7', null],
  ]);
});

test.run();
