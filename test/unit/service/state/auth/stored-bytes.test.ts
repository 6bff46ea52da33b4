/**
 * The stored bytes of users: what counts, what the limit rejects, and that a server which follows
 * the changes has the same number as one that measures a snapshot.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import { SpanTotals } from '../../../../../src/service/state/auth/span-totals.ts';
import {
  type AuthChange,
  spaces,
} from '../../../../../src/service/state/commands/auth-commands.ts';
import type { UntaggedCommand } from '../../../../../src/service/state/commands/built-commands.ts';
import type { Command } from '../../../../../src/service/state/commands/commands.ts';
import { openAtLimitMax } from '../../../../../src/service/state/queues/groups.ts';
import { sample } from '../../../../soak.ts';
import { Bench, outcome, restored, text } from '../../../../support/state/fixtures.ts';
import { applyStep, History } from '../snapshot-world.ts';

const changing = (change: AuthChange): Command => ({ op: 'changeAuth', tag: null, change });

/** A machine with these users. Each has a role of its name, and this limit. */
function withUsers(users: readonly string[], storedBytes: number): Bench {
  const bench = new Bench();
  for (const user of users) {
    bench.apply(changing({ kind: 'addUser', user, hash: null }));
    bench.apply(changing({ kind: 'addRole', role: user }));
    bench.apply(changing({ kind: 'grantRole', user, role: user }));
    bench.apply(changing({ kind: 'setLimits', user, limits: { storedBytes } }));
  }
  return bench;
}

test('all that a user may write counts, and at the limit the user can only delete', () => {
  // A stream with four records has this fixed cost besides its name and its data.
  const streamCost = 1729;
  const keyCost = 64;
  const limit = streamCost + 2 * keyCost + 20;
  const bench = withUsers(['root', 'ann'], limit);
  const grant = (access: 'read' | 'write', from: string, to: string, more = {}) => {
    const permission = { access, key: text(from), end: text(to), ...more };
    bench.apply(changing({ kind: 'grantPermission', role: 'ann', permission }));
  };
  grant('write', 'a', 'c');
  grant('write', 'b', 'd');
  grant('read', 'x', 'y');
  grant('write', 's', 't', { space: 'streams' });
  bench.apply(changing({ kind: 'enable', tokenKey: text('key') }));
  for (const key of ['b', 'd', 'x']) bench.put(key, '1234');
  bench.append('s', 4);
  bench.append('b', 4);
  assert.is(bench.machine.auth.storedBytesOf('ann'), streamCost + keyCost + 10);
  const caller = { name: 'ann', passwordIndex: 0 };
  const { index: session } = bench.apply({ op: 'registerCaller', caller });
  let sequence = 0;
  const asAnn = (order: UntaggedCommand): string => {
    const tag = { session, sequence: ++sequence, acknowledgedBelow: 1 };
    return outcome(bench.apply({ ...order, tag } as Command));
  };
  const put = {
    op: 'put',
    key: text('a'),
    value: text('123456789'),
    lease: 0,
    prevKv: false,
  } as const;
  const remove = { op: 'deleteRange', key: text('b'), end: null, prevKv: false } as const;
  const inTxn = (op: typeof put | typeof remove): UntaggedCommand => {
    return { op: 'txn', compares: [], success: [op], failure: [] };
  };
  const append = { op: 'append', stream: 's', records: [text('r')] } as const;
  const isRejected = (order: UntaggedCommand): boolean => asAnn(order).includes('STATE_FULL');
  const orders = [put, put, inTxn(put), append, inTxn(remove), append];
  assert.equal(orders.map(isRejected), [false, true, true, true, false, false]);
  bench.apply(changing({ kind: 'setLimits', user: 'ann', limits: { watches: 3 } }));
  const { auth } = restored(bench.machine);
  assert.equal(auth.state.limits.get('ann'), {
    requestsPerSecond: 0,
    storedBytes: limit,
    watches: 3,
  });
  assert.is(auth.storedBytesOf('ann'), streamCost + keyCost + 16 + 81, 'an append and a run more');
  bench.apply(changing({ kind: 'deleteUser', user: 'ann' }));
  assert.is(bench.machine.auth.state.limits.get('ann'), undefined);
});

test('the count is always that of a new measurement', () => {
  const users = ['root', 'u1', 'u2'];
  const names = ['\0', '/a', '/a/b', '/b', 'a', 'b', 'k', 'l', 'strö', 'z'];
  const seen = new Set<number | null>();
  for (let seed = 1; seed <= sample(3, 100); seed++) {
    const rng = new Rng(seed);
    const pick = <T>(of: readonly T[]): T => of[rng.below(of.length)] as T;
    const change = (user = pick(users)): AuthChange => {
      if (rng.below(5) === 0)
        return { kind: 'setLimits', user, limits: { storedBytes: rng.below(3) } };
      const space = pick([{}, { space: spaces[0] }, { space: spaces[2] }]);
      const range = { key: text(pick(names)), end: text(pick([...names, ''])), ...space };
      return { kind: 'grantPermission', role: user, permission: { access: 'write', ...range } };
    };
    const bench = withUsers(users, 1);
    for (let count = 0; count < 9; count++) bench.apply(changing(change()));
    const { machine } = bench;
    const history = new History(rng, machine.appliedIndex);
    for (let at = 0; at < 800; at++) {
      const step = history.next();
      const isEmpty = step.command === null && step.configuration === null;
      applyStep(machine, isEmpty ? { ...step, command: changing(change()) } : step);
      if (rng.below(40) > 0) continue;
      const counted = users.map(machine.auth.storedBytesOf);
      assert.equal(counted, users.map(restored(machine).auth.storedBytesOf), `seed ${seed}, ${at}`);
      for (const bytes of counted) seen.add(bytes);
    }
  }
  assert.ok(seen.size > 30, `only ${seen.size} different counts`);
});

test('groups count, and at the limit a user can empty a queue, but not enlarge it', () => {
  const bench = withUsers(['root'], 1);
  bench.apply(changing({ kind: 'enable', tokenKey: text('key') }));
  bench.apply({ op: 'grantLease', tag: null, lease: 1, ttlMillis: 1000 });
  const empty = bench.machine.auth.storedBytesOf('root');
  bench.append('s', 500);
  const before = bench.machine.auth.storedBytesOf('root') as number;
  const { index: session } = bench.apply({
    op: 'registerCaller',
    caller: { name: 'root', passwordIndex: 0 },
  });
  let sequence = 0;
  const isRejected = (order: UntaggedCommand): boolean => {
    const tag = { session, sequence: ++sequence, acknowledgedBelow: 1 };
    return outcome(bench.apply({ ...order, tag } as Command)).includes('STATE_FULL');
  };
  const results = { acknowledged: [], returned: [], retries: [], trims: false };
  const consume = {
    op: 'consume',
    stream: 's',
    group: 'g',
    lease: 1,
    createAt: 1,
    limit: 500,
    ...results,
  } as const;
  const seal = { op: 'changeStream', stream: 'new', change: { kind: 'seal', view: null } } as const;
  const orders = [
    consume,
    consume,
    { ...consume, acknowledged: [1] },
    { ...consume, group: 'h' },
    seal,
  ];
  assert.equal(orders.map(isRejected), [false, true, false, true, true]);
  assert.is(bench.machine.groups.state(consume)?.held, openAtLimitMax);
  assert.ok((bench.machine.auth.storedBytesOf('root') as number) > before + 10_000);
  assert.is(isRejected({ op: 'deleteStream', stream: 's' }), false);
  assert.is(bench.machine.auth.storedBytesOf('root'), empty);
});

test('a change of one user or role touches the ranges of no other user', () => {
  const users = Array.from({ length: 50 }, (_, at) => `user${at}`);
  const bench = withUsers(users, 1e6);
  const grant = (role: string, key: string) => {
    const permission = { access: 'write', key: text(key), end: null } as const;
    bench.apply(changing({ kind: 'grantPermission', role, permission }));
  };
  const stored = () => users.slice(0, 3).map((user) => bench.machine.auth.storedBytesOf(user));
  for (const user of users) {
    grant(user, user);
    bench.machine.auth.storedBytesOf(user);
  }
  const added: string[] = [];
  const { add } = SpanTotals.prototype;
  SpanTotals.prototype.add = function (span) {
    added.push(span.from);
    add.call(this, span);
  };
  try {
    grant('user1', 'user0');
    bench.apply(changing({ kind: 'setLimits', user: 'user2', limits: { storedBytes: 2e6 } }));
    bench.put('user0', 'abc');
    for (const user of users) bench.machine.auth.storedBytesOf(user);
  } finally {
    SpanTotals.prototype.add = add;
  }
  assert.equal(added, ['user0', 'user1']);
  assert.equal(stored(), [72, 72, 0]);
  bench.apply(changing({ kind: 'deleteUser', user: 'user0' }));
  bench.put('user0', 'abcd');
  assert.equal(stored(), [null, 73, 0]);
});

test.run();
