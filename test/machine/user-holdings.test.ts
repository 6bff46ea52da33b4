/**
 * What a user with a limit can make the cluster keep besides its data: stored replies, leases and
 * sessions.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { idempotencyMillisMax } from '../../src/base/limits.js';
import type { AuthChange } from '../../src/machine/commands/auth-commands.js';
import type { Order } from '../../src/machine/commands/built-commands.js';
import type { Command, Reply } from '../../src/machine/commands/commands.js';
import { MachineRestoring } from '../../src/machine/restoring.js';
import { sessionsMax } from '../../src/machine/sessions/sessions.js';
import { Bench, outcome, text } from './fixtures.js';
import { timeCheckpoint } from './time-checkpoint.js';

const caller = { name: 'ann', passwordIndex: 0 };

/** A machine with the user ann, who may write all keys. */
class Limited extends Bench {
  #session = 0;
  #sequence = 0;

  constructor(storedBytes: number) {
    super();
    this.change({ kind: 'addUser', user: 'root', hash: null });
    this.change({ kind: 'grantRole', user: 'root', role: 'root' });
    this.change({ kind: 'addRole', role: 'app' });
    const permission = { access: 'readWrite', key: text('a'), end: text('z') } as const;
    this.change({ kind: 'grantPermission', role: 'app', permission });
    this.change({ kind: 'enable', tokenKey: text('key') });
    this.addAnn(storedBytes);
  }

  addAnn(storedBytes: number): void {
    this.change({ kind: 'addUser', user: 'ann', hash: null });
    this.change({ kind: 'grantRole', user: 'ann', role: 'app' });
    this.change({ kind: 'setLimits', user: 'ann', limits: { storedBytes } });
    this.#session = this.apply({ op: 'registerCaller', caller }).index;
    this.#sequence = 0;
  }

  change(change: AuthChange): void {
    this.apply({ op: 'changeAuth', tag: null, change });
  }

  asAnn(order: Order): Reply {
    const sequence = ++this.#sequence;
    const tag = { session: this.#session, sequence, acknowledgedBelow: sequence };
    return this.apply({ ...order, tag } as Command);
  }

  /** Overwrites a key of 100 KB, and asks for its former value. */
  putOnce(key: number, ttlMillis = 1000): Reply {
    const value = new Uint8Array(100_000);
    const write = { op: 'put', key: text('k'), value, lease: 0, prevKv: true } as const;
    return this.asAnn({ op: 'writeOnce', key: text(`${key}`), ttlMillis, write });
  }

  /** Ann's stored bytes in a machine that is restored from a snapshot. */
  get storedBytes(): number | null {
    const frozen = this.machine.freeze();
    const restoring = new MachineRestoring(frozen);
    for (const row of { [Symbol.iterator]: () => frozen.rows }) restoring.take(row);
    frozen.done();
    return restoring.finish().auth.storedBytesOf('ann');
  }
}

test('stored replies count until they expire, and a repeat is answered at the limit', () => {
  const bench = new Limited(350_000);
  const replies = [0, 1, 2, 3, 4].map((key) => bench.putOnce(key));
  assert.equal(replies.map(outcome), ['put', 'put', 'put', 'put', 'STATE_FULL']);
  assert.equal(bench.putOnce(3), replies[3]);
  assert.ok(Number(bench.storedBytes) > 400_000);
  for (const millis of [1, 1002]) bench.apply(timeCheckpoint(millis, 1));
  assert.ok(Number(bench.storedBytes) < 101_000);
  assert.is(outcome(bench.putOnce(4, idempotencyMillisMax + 1)), 'BAD_REQUEST');
  assert.is(outcome(bench.putOnce(4, idempotencyMillisMax)), 'put');
});

test('the replies of a deleted user go in steps, and a new user of its name has none', () => {
  const bench = new Limited(1e9);
  for (let key = 0; key < 31; key++) bench.putOnce(key, 1e6);
  bench.change({ kind: 'deleteUser', user: 'ann' });
  bench.addAnn(1e9);
  assert.is(bench.putOnce(0).index, bench.machine.appliedIndex);
  const { leases } = bench.machine;
  const freed: number[] = [];
  while (leases.untilNextEnd({ uptimeMillis: 1, leaseMillis: 1 }) < 0 && freed.length < 9) {
    const before = bench.machine.weigh().now.total;
    bench.apply(timeCheckpoint(1, 1));
    freed.push(Math.round((before - bench.machine.weigh().now.total) / 100_000));
  }
  assert.equal(freed, [11, 11, 8]);
});

test('a user with a limit cannot take all leases, or all sessions of ZooKeeper', () => {
  const bench = new Limited(1);
  const grant = (lease: number) =>
    outcome(bench.asAnn({ op: 'grantLease', lease, ttlMillis: 1e6 }));
  for (let lease = 1; lease <= 3980; lease++) assert.is(grant(lease), 'leaseGranted');
  const asked = { password: new Uint8Array(16), timeoutMillis: 4000, lastZxid: 0, identities: [] };
  const request = { op: 'connect', ...asked, caller } as const;
  const write = { session: 0, attachment: 1, sequence: 0, request };
  bench.apply({ op: 'writeZnodes', tag: null, isFull: false, writes: [write, write] });
  assert.equal([bench.machine.znodes.sessions.size, bench.storedBytes], [1, 1_000_000]);
  assert.is(grant(0), 'STATE_FULL');
  bench.asAnn({ op: 'revokeLease', lease: 1 });
  assert.is(grant(0), 'leaseGranted');
});

test('a user who opens too many sessions loses its own', () => {
  const bench = new Bench();
  const other = { name: 'bob', passwordIndex: 0 };
  const { index: session } = bench.apply({ op: 'registerCaller', caller: other });
  for (let count = 0; count <= sessionsMax; count++) bench.apply({ op: 'registerCaller', caller });
  assert.equal([bench.machine.callerOf(session), bench.machine.sessionCount], [other, sessionsMax]);
});

test.run();
