/**
 * The wait for a lock: keys that do not fit one read, and what a client is told when it gives up.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { byteText } from '../../../../../src/core/base/text/byte-text.ts';
import type { Backend } from '../../../../../src/service/api/common/api.ts';
import { etcdQueueOf, LockTurn } from '../../../../../src/service/api/common/lock-turn.ts';
import type { KeyRange, RangeResult } from '../../../../../src/service/model/data.ts';
import { wholeRange } from '../../../../../src/service/state/commands/built-commands.ts';
import type { TxnOp } from '../../../../../src/service/state/commands/key-commands.ts';
import { Bench, text } from '../../../../support/state/fixtures.ts';

/** The errors of a wait that runs out. @param deletion the outcome of giving up the place */
function givenUp(deletion: object): readonly unknown[] {
  const execute = (_command: object, answer: (outcome: object) => void) => answer(deletion);
  const backend = { replica: { readKeys: () => {} }, session: { execute } } as unknown as Backend;
  const entry = { key: text('l/1'), createRevision: 2, modRevision: 2 };
  const turn = new LockTurn(backend, etcdQueueOf(text('l')), entry);
  const codes: unknown[] = [];
  turn.wait((error) => codes.push(error?.code));
  turn.fail({ code: 'LOCKED', message: 'it is taken' });
  return codes;
}

test('the outcome is unknown unless its place is certainly deleted', () => {
  const resulting = (kind: string) => ({ ok: true, value: { kind: 'txn', results: [{ kind }] } });
  assert.equal(givenUp(resulting('deleted')), ['LOCKED']);
  assert.equal(givenUp(resulting('range')), ['TIMEOUT']);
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
  const entry = { key: text(keys.at(-1) ?? ''), createRevision: revision, modRevision: null };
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
  const entry = { key: text('l/7'), createRevision: revision, modRevision: null };
  new LockTurn({ replica } as unknown as Backend, etcdQueueOf(text('l')), entry).wait(() =>
    assert.unreachable(),
  );
  const stem = `l/${'k'.repeat(255)}`;
  assert.equal(watched, [
    [`${stem}k`, `${stem}l`],
    ['l/7', null],
  ]);
});

/** A repeated call waits behind all holders, and gives up. @returns its error, and the queue */
function repeatGivenUp(holders: number, meanwhile: (bench: Bench) => unknown = () => {}) {
  const bench = new Bench();
  const { machine } = bench;
  for (let n = 1; n <= holders; n++) bench.put(`l/${n}`, '');
  for (const value of ['first call', 'repeat']) bench.put('l/9', value);
  const { revision } = machine;
  const replica = {
    readKeys: (op: TxnOp, _consistency: string, answer: (outcome: object) => void) =>
      answer({ ok: true, value: { revision, result: machine.readKeys(op) } }),
    watches: () => ({ watch: () => null, stop: () => {} }),
  };
  const execute = (op: TxnOp, answer: (outcome: object) => void) =>
    answer({ ok: true, value: bench.apply({ ...op, tag: null }) });
  const queue = { ...etcdQueueOf(text('l')), holders, isSequential: holders > 1 };
  const entry = { key: text('l/9'), createRevision: revision - 1, modRevision: revision };
  const turn = new LockTurn({ replica, session: { execute } } as unknown as Backend, queue, entry);
  const codes: unknown[] = [];
  turn.wait((error) => codes.push(error?.code));
  meanwhile(bench);
  turn.fail({ code: 'LOCKED', message: 'it is taken' });
  const { keys } = machine.scanKeys(wholeRange(queue.keys)).step(10) as RangeResult;
  return [...codes, ...keys.map(({ key }) => byteText(key))].join(' ');
}

test('a repeated call that gives up leaves the queue', () => {
  assert.is(repeatGivenUp(1), 'LOCKED l/1');
});

test('a repeated call never deletes a key with which another call may hold the lock', () => {
  const release = (bench: Bench) => bench.delete('l/1');
  const repeat = (bench: Bench) => bench.put('l/9', 'third call');
  assert.is(repeatGivenUp(1, release), 'TIMEOUT l/9');
  assert.is(repeatGivenUp(2, release), 'TIMEOUT l/2 l/9');
  assert.is(repeatGivenUp(1, repeat), 'TIMEOUT l/1 l/9');
});

test('a waiter of a semaphore reads its queue only when its turn may have come', () => {
  const holders = 20;
  const keys = Array.from({ length: 5 * holders + 1 }, (_, at) => `l/${1000 + at}`);
  for (const order of [keys.slice(0, -1), keys.slice(0, -1).toReversed()]) {
    const bench = new Bench();
    for (const key of keys) bench.put(key, '');
    const entry = { key: text(keys.at(-1) ?? ''), createRevision: bench.machine.revision };
    let [reads, hasTurn] = [0, false];
    let deleted = (_key: string): void => {};
    const replica = {
      readKeys: (op: TxnOp, _consistency: string, answer: (outcome: object) => void) => {
        reads += 1;
        answer({ ok: true, value: { revision: 0, result: bench.machine.readKeys(op) } });
      },
      watches: ({ reported }: { reported(id: number, changes: object): void }) => ({
        stop: () => {},
        watch: (id: number, { key: from }: KeyRange) => {
          if (id === 0) deleted = (key) => key >= byteText(from) && reported(id, { rows: [key] });
          return null;
        },
      }),
    };
    const queue = { ...etcdQueueOf(text('l')), holders, isSequential: true };
    const backend = { replica } as unknown as Backend;
    new LockTurn(backend, queue, { ...entry, modRevision: null }).wait(() => {
      hasTurn = true;
    });
    for (const key of order.slice(0, 4 * holders + 1)) {
      assert.not(hasTurn);
      bench.apply({ op: 'deleteRange', tag: null, key: text(key), end: null, prevKv: false });
      deleted(key);
    }
    assert.ok(hasTurn && reads <= 6, `${reads} reads`);
  }
});

test.run();
