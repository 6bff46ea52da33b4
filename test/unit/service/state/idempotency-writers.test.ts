/**
 * A write with an idempotency key is applied once, although its writer's identity changes between
 * two tries. Different users, and different writes, still share nothing.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { type AuthChange, root } from '../../../../src/service/state/commands/auth-commands.ts';
import { noKeys } from '../../../../src/service/state/commands/built-commands.ts';
import type { WriteOp } from '../../../../src/service/state/commands/key-commands.ts';
import { Bench, text } from '../../../support/state/fixtures.ts';
import { timeCheckpoint } from '../../../support/state/time-checkpoint.ts';

/** Who writes, and whether authentication is on. `nobody` has no login, or has the secret. */
type Writer = `${'nobody' | 'ann' | 'bob' | 'root'} ${'on' | 'off'}`;

const order = (data: string): WriteOp => ({
  op: 'append',
  stream: 'orders',
  records: [text(data)],
});

function cluster(version = 2) {
  const bench = new Bench();
  const change = (made: AuthChange) => bench.apply({ op: 'changeAuth', tag: null, change: made });
  bench.apply({ op: 'raiseVersion', version });
  for (const user of [root, 'ann', 'bob']) {
    change({ kind: 'addUser', user, hash: null });
    change({ kind: 'grantRole', user, role: root });
  }
  const write = (writer: Writer, made: WriteOp): 'applied' | 'repeat' => {
    const [name, auth] = writer.split(' ') as [string, string];
    change(auth === 'on' ? { kind: 'enable', tokenKey: text('key') } : { kind: 'disable' });
    const caller = { name, passwordIndex: 0 };
    const { index: session } = bench.apply(
      name === 'nobody' ? { op: 'registerSession' } : { op: 'registerCaller', caller },
    );
    // A server that checks a login while authentication is off puts the name before the key.
    const key = text(`${name !== 'nobody' && auth === 'off' ? `"${name}"` : ''}txn\norder-1\n`);
    const tag = { session, sequence: 1, acknowledgedBelow: 1 };
    const reply = bench.apply({ op: 'writeOnce', tag, key, ttlMillis: 1000, write: made });
    assert.is.not(reply.kind, 'rejected');
    return reply.index === bench.machine.appliedIndex ? 'applied' : 'repeat';
  };
  return { bench, write };
}

const same: readonly (readonly [Writer, Writer])[] = [
  ['nobody off', 'ann on'],
  ['nobody off', 'ann off'],
  ['nobody off', 'nobody on'],
  ['ann off', 'ann on'],
  ['root on', 'nobody on'],
  ['root off', 'nobody on'],
];

const different: readonly (readonly [Writer, Writer])[] = [
  ['ann on', 'bob on'],
  ['ann off', 'bob off'],
  ['ann off', 'bob on'],
  ['ann on', 'nobody on'],
  ['ann on', 'root on'],
];

test('a write is applied once, whichever way its writer gets or loses its name', () => {
  for (const [pairs, wanted] of [
    [same, 'repeat'],
    [different, 'applied'],
  ] as const) {
    for (const [first, second] of pairs.flatMap((pair) => [pair, pair.toReversed()])) {
      const { write } = cluster();
      write(first as Writer, order('tea at 9'));
      assert.is(write(second as Writer, order('tea at 10')), wanted, `${first}, ${second}`);
    }
  }
});

test('nobody gets the reply of another writer that has accessed other data', () => {
  const put = (key: string, prevKv = false) =>
    ({ op: 'put', key: text(key), value: text('v'), lease: 0, prevKv }) as const;
  const remove = { op: 'deleteRange', key: text('a'), end: text('z'), prevKv: true } as const;
  for (const success of [[put('b')], [put('a', true)], [put('a'), put('b')], [remove]]) {
    for (const [first, second] of [
      ['nobody off', 'ann on'],
      ['ann on', 'nobody off'],
    ] as const) {
      const { write } = cluster();
      write(first, { ...noKeys, success });
      assert.is(write(second, { ...noKeys, success: [put('a')] }), 'applied');
    }
  }
});

test('entries of version 1 keep their meaning, and their keys are found after the upgrade', () => {
  const { bench, write } = cluster(1);
  const tries = (['nobody off', 'ann off', 'bob on'] as const).map((one) => write(one, order('')));
  assert.equal(tries, ['applied', 'applied', 'applied']);
  bench.apply({ op: 'raiseVersion', version: 2 });
  for (const writer of ['nobody off', 'ann off', 'ann on', 'bob on', 'bob off'] as const) {
    assert.is(write(writer, order('')), 'repeat', writer);
  }
});

test('an expired key leaves nothing behind', () => {
  const { bench, write } = cluster();
  for (const writer of ['ann off', 'bob on'] as const) write(writer, order(''));
  for (const millis of [0, 1001]) bench.apply(timeCheckpoint(millis));
  assert.is(bench.machine.idempotencyBytes, 0);
  assert.is(write('nobody off', order('')), 'applied');
});

test.run();
