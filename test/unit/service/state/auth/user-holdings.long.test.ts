/**
 * What a user with a limit can make the cluster keep in each way: data, history, stored
 * replies, leases and sessions.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ServerSession } from '../../../../../src/service/api/common/server-session.ts';
import { idempotencyMillisMax } from '../../../../../src/service/model/limits.ts';
import type { ReplicaApi } from '../../../../../src/service/serving/api.ts';
import type { AuthChange } from '../../../../../src/service/state/commands/auth-commands.ts';
import type { UntaggedCommand } from '../../../../../src/service/state/commands/built-commands.ts';
import {
  decodeCommand,
  encodeCommand,
} from '../../../../../src/service/state/commands/command-codec.ts';
import type { Command, Reply } from '../../../../../src/service/state/commands/commands.ts';
import { MachineRestoring } from '../../../../../src/service/state/restoring.ts';
import { sessionsMax } from '../../../../../src/service/state/sessions/sessions.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { Bench, outcome, text } from '../../../../support/state/fixtures.ts';
import { put, remove } from '../../../../support/state/key-ops.ts';
import { timeCheckpoint } from '../../../../support/state/time-checkpoint.ts';
import { caller, replyOf, type Way, waysToStore } from '../../../../support/state/ways-to-store.ts';

/** A machine with the user ann, who may write all keys, streams, groups and znodes. */
class Limited extends Bench {
  #session = 0;
  #sequence = 0;

  constructor(storedBytes: number) {
    super();
    this.change({ kind: 'addUser', user: 'root', hash: null });
    this.change({ kind: 'grantRole', user: 'root', role: 'root' });
    this.change({ kind: 'addRole', role: 'app' });
    const all = { access: 'readWrite', key: text('/'), end: text('z') } as const;
    for (const space of [undefined, 'streams', 'groups', 'znodes'] as const) {
      this.change({
        kind: 'grantPermission',
        role: 'app',
        permission: space ? { ...all, space } : all,
      });
    }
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

  asAnn(order: UntaggedCommand | Command): Reply {
    if (order.op === 'writeZnodes') return this.apply(order as Command);
    const sequence = ++this.#sequence;
    const tag = { session: this.#session, sequence, acknowledgedBelow: sequence };
    const reply = this.apply({ ...order, tag } as Command);
    if (outcome(reply) === 'OVERLOADED') this.#sequence -= 1;
    return reply;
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

const limit = 1_000_000;
const ways: Readonly<Record<string, Pick<Way, 'store'>>> = {
  ...waysToStore,
  replies: { store: (n: number) => [replyOf(n)] },
};

for (const [name, { store }] of Object.entries(ways)) {
  test(`all that a user keeps counts for its limit and the quota: ${name}`, () => {
    const bench = new Limited(limit);
    const { machine } = bench;
    let logBytes = 0;
    for (let [n, before] = [0, -1]; machine.weight.total > before; n++) {
      before = machine.weight.total;
      assert.ok(before < 2.5 * limit, 'the user is not stopped');
      for (const order of store(n, machine)) {
        const isKept = outcome(bench.asAnn(order)) === 'appended';
        if (isKept) logBytes += encodeCommand({ ...order, tag: null } as Command).length;
      }
    }
    assert.ok(Number(bench.storedBytes) >= limit, `stopped at ${bench.storedBytes} bytes`);
    const checkpoint = machine.takeCheckpoint();
    checkpoint.done();
    let bytes = logBytes;
    for (const [key, row] of checkpoint.batch.changes) bytes += row ? key.length + row.length : 0;
    assert.ok(
      bytes < 1.2 * machine.weight.total,
      `${bytes} bytes count as ${machine.weight.total}`,
    );
  });
}

const value = 'v'.repeat(100_000);
const rewrites: Readonly<Record<string, readonly UntaggedCommand[]>> = {
  overwrites: [put('k', value)],
  'overwrites that keep the value': [put('k', null)],
  'puts and deletions': [remove('k'), put('k', value)],
};

for (const [name, orders] of Object.entries(rewrites)) {
  test(`a user adds to the history at a limited rate, and for ever: ${name}`, () => {
    const bench = new Limited(limit);
    bench.put('k', value);
    const megabytesIn = (seconds: number): number => {
      const before = bench.machine.keyChanges.historyBytes;
      for (let step = 0; step < 10 * seconds; step++) {
        bench.timeMillis += 100;
        const outcomes = orders.map((order) => outcome(bench.asAnn(order)));
        assert.match(outcomes.join(' '), /^(deleted )?(put|OVERLOADED)$/);
      }
      return Math.round((bench.machine.keyChanges.historyBytes - before) / 1e6);
    };
    bench.timeMillis = 1e9;
    assert.equal([megabytesIn(60), megabytesIn(60), megabytesIn(60)], [12, 6, 6]);
    bench.timeMillis = 0;
    assert.is(megabytesIn(1), 1, 'a clock that goes back does not stop it');
    bench.change({ kind: 'setLimits', user: 'ann', limits: { storedBytes: 60 * limit } });
    assert.is(megabytesIn(60), 60);
  });
}

test("a server's session repeats a write that must wait only twice a second", () => {
  const [bench, clock] = [new Limited(limit), new FakeClock()];
  const execute: ReplicaApi['execute'] = (bytes, answer) => {
    bench.timeMillis = clock.monotonicMillis();
    const reply = bench.apply(decodeCommand(bytes));
    clock.after(1, () => answer({ ok: true, value: reply, entry: reply }));
  };
  const session = new ServerSession({ execute }, clock).forCaller(caller);
  const done: boolean[] = [];
  const write = (): void =>
    session.execute(put('k', value), ({ ok }) => {
      if (done.push(ok) < 70) write();
    });
  write();
  const before = bench.machine.appliedIndex;
  for (let millis = 0; millis < 12_000; millis++) clock.pass(1);
  assert.equal(done, Array(70).fill(true));
  assert.ok(bench.machine.appliedIndex - before < 100, `${bench.machine.appliedIndex} entries`);
});

test('sessions of ZooKeeper cannot fill the memory with their identities', () => {
  const bench = new Bench();
  const connect = (chars: number, count: number): number => {
    const identities = [{ scheme: 'digest', id: 'i'.repeat(chars) }];
    const asked = { password: new Uint8Array(16), timeoutMillis: 4000, lastZxid: 0, identities };
    const write = {
      session: 0,
      attachment: 1,
      sequence: 0,
      request: { op: 'connect', ...asked },
    } as const;
    bench.apply({ op: 'writeZnodes', tag: null, isFull: false, writes: Array(count).fill(write) });
    return bench.machine.znodes.sessions.size;
  };
  assert.equal([connect(3994, 5000), connect(100, 1)], [4000, 4001]);
});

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
    const before = bench.machine.weight.total;
    bench.apply(timeCheckpoint(1, 1));
    freed.push(Math.round((before - bench.machine.weight.total) / 100_000));
  }
  assert.equal(freed, [11, 11, 8]);
});

test('a user with a limit cannot take all leases, or all sessions of ZooKeeper', () => {
  const bench = new Limited(1);
  const fixedZnodes = Number(bench.storedBytes);
  const grant = (lease: number) =>
    outcome(bench.asAnn({ op: 'grantLease', lease, ttlMillis: 1e6 }));
  for (let lease = 1; lease <= 3980; lease++) assert.is(grant(lease), 'leaseGranted');
  const asked = { password: new Uint8Array(16), timeoutMillis: 4000, lastZxid: 0, identities: [] };
  const request = { op: 'connect', ...asked, caller } as const;
  const write = { session: 0, attachment: 1, sequence: 0, request };
  bench.apply({ op: 'writeZnodes', tag: null, isFull: false, writes: [write, write] });
  assert.equal(
    [bench.machine.znodes.sessions.size, bench.storedBytes],
    [1, 1_000_000 + fixedZnodes],
  );
  assert.is(grant(0), 'STATE_FULL');
  bench.asAnn({ op: 'revokeLease', lease: 1 });
  assert.is(grant(0), 'leaseGranted');
});

test('a user who opens too many sessions loses its own', () => {
  const bench = new Bench();
  const other = { name: 'bob', passwordIndex: 0 };
  const { index: session } = bench.apply({ op: 'registerCaller', caller: other });
  for (let count = 0; count <= sessionsMax; count++) bench.apply({ op: 'registerCaller', caller });
  assert.equal(
    [bench.machine.sessions.callerOf(session), bench.machine.sessions.size],
    [other, sessionsMax],
  );
});

test.run();
