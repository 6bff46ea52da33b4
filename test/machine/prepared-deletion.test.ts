/**
 * A large deletion is prepared in steps. Nobody sees these, and the command has the same result as
 * on a machine that has not prepared it.
 */

// long: it builds large stores

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Command } from '../../src/machine/commands/commands.js';
import type { WriteOp } from '../../src/machine/commands/key-commands.js';
import { KeyValues } from '../../src/machine/keys/key-values.js';
import { Bench, text } from './fixtures.js';
import { compare, put, remove, txn } from './key-ops.js';
import { stateHash } from './state-hash.js';
import { timeCheckpoint } from './time-checkpoint.js';

const untagged = (op: WriteOp): Command => ({ ...op, tag: null }) as Command;

/** Keys `a…` and `c…` have lease 7, keys `b…` lease 8 or none. Some are deleted already. */
function filled(): Bench {
  const bench = new Bench();
  bench.apply({ op: 'grantLease', tag: null, lease: 7, ttlMillis: 5000 });
  bench.apply({ op: 'grantLease', tag: null, lease: 8, ttlMillis: 50_000 });
  bench.apply(timeCheckpoint(1));
  const limits = { storedBytes: 1e9 };
  for (const change of [
    { kind: 'addUser', user: 'root', hash: null },
    { kind: 'grantRole', user: 'root', role: 'root' },
    { kind: 'setLimits', user: 'root', limits },
  ] as const) {
    bench.apply({ op: 'changeAuth', tag: null, change });
  }
  for (let n = 0; n < 5200; n++) {
    const puts = [7, 8 * (n % 2), 7].map((lease, at) => put(`${'abc'[at]}${n}`, `${n}`, { lease }));
    bench.apply(untagged(txn([], puts)));
    if (n % 100 === 0) bench.delete(`b${n - 50}`);
  }
  assert.ok(bench.machine.auth.storedBytesOf('root'));
  return bench;
}

/** All that can be seen of a machine, including what no snapshot contains. */
function seen({ machine }: Bench): unknown {
  const attached = [7, 8].map((id) => [...(machine.leases.state(id)?.keys ?? [])].length);
  const { keyHistoryBytes, keyCount, auth } = machine;
  const bytes = [keyHistoryBytes, machine.weigh().now.total, auth.storedBytesOf('root')];
  return { hash: stateHash(machine), attached, keyCount, bytes };
}

/** Applies a command. @returns its reply, and how many keys it has deleted one by one */
function applied(bench: Bench, command: Command) {
  const { delete: deleteOne } = KeyValues.prototype;
  let singly = 0;
  KeyValues.prototype.delete = function (key) {
    singly += 1;
    return deleteOne.call(this, key);
  };
  try {
    return { reply: bench.apply(command), singly };
  } finally {
    KeyValues.prototype.delete = deleteOne;
  }
}

const once = { op: 'writeOnce', tag: null, key: text('k'), ttlMillis: 1000 } as const;
const never = compare('a1', 'version', '=', 9);

const prepared: Readonly<Record<string, Command>> = {
  'a range': untagged(remove('a4..c2')),
  'a range up to the last key': untagged(remove('b..')),
  'the chosen branch': untagged(txn([never], [remove('a..b')], [remove('b..c'), put('x', '1')])),
  'a write with an idempotency key': { ...once, write: remove('b..c') },
  'a revoked lease': { op: 'revokeLease', tag: null, lease: 7 },
  'an expired lease': timeCheckpoint(6000),
};

for (const [name, command] of Object.entries(prepared)) {
  test(`${name} is deleted in steps that nobody sees`, () => {
    const [plain, bench] = [filled(), filled()];
    const before = seen(plain);
    const steps = bench.machine.prepare(command) as Iterator<void>;
    let count = 0;
    while (steps.next().done !== true) if (++count === 2) assert.equal(seen(bench), before);
    assert.ok(count > 4, `${count} steps`);
    assert.equal(seen(bench), before);
    assert.equal(applied(bench, command), { reply: plain.apply(command), singly: 0 });
    for (const each of [plain, bench]) each.put('b7', 'again');
    assert.equal(seen(bench), seen(plain));
  });
}

const between: Readonly<Record<string, Command>> = {
  'a write': untagged(put('b', 'new')),
  'a compaction': { op: 'compactKeys', tag: null, revision: 3000 },
  'another deletion': untagged(remove('b1..c')),
};

for (const [name, other] of Object.entries(between)) {
  test(`a deletion that was prepared and then refused is not used after ${name}`, () => {
    const [plain, bench] = [filled(), filled()];
    const command = untagged(remove('b..c'));
    const steps = bench.machine.prepare(command) as Iterator<void>;
    while (steps.next().done !== true);
    for (const each of [other, command]) assert.equal(bench.apply(each), plain.apply(each));
    assert.equal(seen(bench), seen(plain));
  });
}

test('nothing is prepared for few keys, or where it could not be used', () => {
  const { machine } = filled();
  const others = [
    remove('a10..a11'),
    txn([never], [remove('a..b')]),
    txn([], [put('x', '1'), remove('a..b')]),
  ];
  for (const op of others) assert.is(machine.prepare(untagged(op)), null);
});

test('nothing is prepared for a command that will be refused, or gets a stored reply', () => {
  const bench = filled();
  const all = remove('a..');
  const used = { ...once, write: put('x', '1') };
  bench.apply(used);
  bench.apply({
    op: 'changeAuth',
    tag: null,
    change: { kind: 'addUser', user: 'ann', hash: null },
  });
  bench.apply({ op: 'changeAuth', tag: null, change: { kind: 'enable', tokenKey: text('key') } });
  const tagOf = (name: string, sequence = 1) => {
    const caller = { name, passwordIndex: 0 };
    const { index: session } = bench.apply({ op: 'registerCaller', caller });
    return { session, sequence, acknowledgedBelow: 1 };
  };
  const commands: readonly Command[] = [
    { ...all, tag: tagOf('ann') },
    { op: 'revokeLease', tag: tagOf('ann'), lease: 7 },
    { ...all, tag: tagOf('root', 2) },
    { ...used, write: all },
    untagged(txn([], [remove('a..b'), put('x', '1', { lease: 9 })])),
  ];
  for (const command of commands) assert.is(bench.machine.prepare(command), null);
  assert.is.not(bench.machine.prepare({ ...all, tag: tagOf('root') }), null);
});

test('a large lease that expires after a small one gets an entry of its own', () => {
  const bench = filled();
  bench.apply({ op: 'grantLease', tag: null, lease: 9, ttlMillis: 2000 });
  bench.apply(timeCheckpoint(2));
  const checkpoint = prepared['an expired lease'] as Command;
  assert.is(applied(bench, checkpoint).singly, 0);
  assert.is.not(bench.machine.prepare(checkpoint), null);
});

test.run();
