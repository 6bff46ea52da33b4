/**
 * The bound of the state: told before it is reached, at it only what frees passes, and it is left
 * again.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { DiskSpace } from '../../../../../src/core/replica/part-deps.ts';
import {
  type StateBounds,
  StateQuota,
} from '../../../../../src/service/serving/quota/state-quota.ts';
import type { UntaggedCommand } from '../../../../../src/service/state/commands/built-commands.ts';
import {
  decodeCommand,
  encodeCommand,
} from '../../../../../src/service/state/commands/command-codec.ts';
import type { Command } from '../../../../../src/service/state/commands/commands.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { Bench, text } from '../../../../support/state/fixtures.ts';
import { remove, txn } from '../../../../support/state/key-ops.ts';
import {
  consume,
  replyOf,
  untagged,
  type Way,
  waysToStore,
} from '../../../../support/state/ways-to-store.ts';
import { EventLog } from '../../../../support/storage/wal-fixture.ts';

const mebibyte = 1024 * 1024;

/** A quota over a machine of its own. */
class Stage {
  readonly bench = new Bench();
  readonly clock = new FakeClock();
  readonly log = new EventLog();
  readonly quota: StateQuota;
  disk: DiskSpace | null = null;
  /** The length of the commands that `execute` has applied. */
  admittedBytes = 0;

  constructor(bounds: StateBounds | null) {
    const { clock, log, bench } = this;
    this.quota = new StateQuota(bounds, {
      clock,
      log,
      machine: bench.machine,
      diskSpace: () => this.disk,
      execute: (command, answer) =>
        answer({ ok: true, value: bench.apply(decodeCommand(command)) }),
    });
  }

  /** What is said to a command. */
  validate(command: Command): string | null {
    this.clock.pass(1000);
    this.quota.ticked();
    const admission = this.quota.admit(command);
    return admission.ok ? null : admission.error.code;
  }

  /** Applies a command if the quota admits it. @returns whether both have succeeded */
  execute(order: UntaggedCommand | Command): boolean {
    this.quota.ticked();
    const encoded = encodeCommand(untagged(order));
    const admission = this.quota.admit(decodeCommand(encoded));
    if (!admission.ok) return false;
    this.admittedBytes += encoded.length;
    const { release, command = encoded } = admission.value;
    release?.();
    return this.bench.apply(decodeCommand(command)).kind !== 'rejected';
  }
}

const put: Command = {
  op: 'put',
  tag: null,
  key: text('k'),
  value: text('v'),
  lease: 0,
  prevKv: false,
};
const all = { key: text('a'), end: text('z') };
const deletion: Command = { op: 'deleteRange', tag: null, ...all, prevKv: false };

test('a shared entry passes only if each write does, and otherwise reserves nothing', () => {
  const stage = new Stage({ total: mebibyte, heap: 10_000 });
  const toNewStreams = (count: number): Command => {
    const append = { op: 'append', tag: null, records: [text('r')] } as const;
    const writes = Array.from({ length: count }, (_, at) => ({ ...append, stream: `s${at}` }));
    return { op: 'shared', writes };
  };
  assert.is(stage.validate(toNewStreams(9)), 'STATE_FULL');
  assert.is(stage.validate(toNewStreams(2)), null);
  assert.is(stage.validate(toNewStreams(2)), 'STATE_FULL');
});

test('it is told from four fifths on; at the bound only what frees passes', () => {
  const stage = new Stage({ total: mebibyte, heap: mebibyte });
  const { bench, quota, log } = stage;
  for (let i = 0; i < 7; i++) bench.put(`key ${i}`, 'v'.repeat(100_000));
  assert.equal([stage.validate(put), quota.line], [null, null]);
  for (let i = 7; i < 9; i++) bench.put(`key ${i}`, 'v'.repeat(100_000));
  assert.is(stage.validate(put), null);
  assert.match(quota.line ?? '', /uses 85 % of its limit, 1 MiB; .*delete data.*state-bytes-max/);
  for (let i = 9; i < 12; i++) bench.put(`key ${i}`, 'v'.repeat(100_000));
  assert.is(stage.validate(put), 'STATE_FULL');
  assert.match(quota.line ?? '', /writes that add data are rejected/);
  assert.is(stage.validate(deletion), null);
  const change = { kind: 'addUser', user: 'root', hash: '' } as const;
  assert.is(
    stage.validate({ op: 'changeAuth', tag: null, change }),
    null,
    'authentication can be turned on',
  );
  assert.is(stage.validate({ op: 'renewLeases', leases: [1] }), null, 'who holds a lock keeps it');
  const [state] = quota.usages();
  assert.equal([state?.name, state?.limit, state?.overflows], ['state', mebibyte, 1]);
  assert.ok((state?.used as number) > 1_200_000);
  bench.apply(deletion);
  bench.apply({ op: 'compactKeys', tag: null, revision: bench.machine.revision });
  assert.equal([stage.validate(put), quota.line], [null, null]);
  assert.equal(log.events, [
    'the data is close to its limit',
    'the data has reached its limit',
    'the data is far from its limit again',
  ]);
});

const small = { total: 300_000, heap: 300_000 };

const users: Way = {
  store: (n) => [{ op: 'changeAuth', change: { kind: 'addUser', user: `${n}`, hash: null } }],
  free: ({ auth }) =>
    [...auth.state.users.entries()].map(([user]) => {
      return { op: 'changeAuth', change: { kind: 'deleteUser', user } };
    }),
};
const history: Way = {
  store: () => [{ ...put, value: new Uint8Array(50_000) }],
  free: ({ revision }) => [{ op: 'compactKeys', revision }],
};

for (const [name, { store, free }] of Object.entries({ ...waysToStore, users, history })) {
  test(`the quota stops it, and an operator gets out of the full store: ${name}`, () => {
    const stage = new Stage(small);
    const { machine } = stage.bench;
    for (let n = 0; store(n, machine).every((order) => stage.execute(order)); n++) {
      const bytes = Math.max(stage.admittedBytes, machine.weight.total);
      assert.ok(bytes < 2 * small.total, 'it is not stopped');
    }
    assert.is(stage.validate(put), 'STATE_FULL');
    assert.ok(free(machine).every((order) => stage.execute(order)));
    assert.equal([stage.validate(put), stage.quota.line], [null, null]);
  });
}

test('idempotency keys cannot fill the quota, and a repeat is always answered', () => {
  const stage = new Stage(small);
  const done = [0, 1, 2, 3, 4, 3].map((n) => {
    stage.execute({ op: 'compactKeys', revision: stage.bench.machine.revision });
    return stage.execute(replyOf(n));
  });
  assert.equal([done, stage.validate(put)], [[true, true, true, true, false, true], null]);
});

test('a consumer can begin to empty a queue that has filled the quota', () => {
  const stage = new Stage(small);
  stage.bench.apply({ ...append, records: [new Uint8Array(small.total)] });
  const taking = consume('g', 1);
  const orders: readonly UntaggedCommand[] = [
    { op: 'grantLease', lease: 1, ttlMillis: 1000 },
    taking,
    consume('further', 1),
    { ...taking, acknowledged: [1], trims: true },
  ];
  assert.equal(
    orders.map((order) => stage.execute(order)),
    [true, true, false, true],
  );
  assert.is(stage.validate(put), null);
});

test('a full store has a limited reserve for shards, and for entities that delete', () => {
  const stage = new Stage(small);
  stage.bench.apply({ ...append, records: [new Uint8Array(small.total)] });
  const leased = (key: string, bytes = 1) =>
    ({ op: 'put', key: text(key), value: new Uint8Array(bytes), lease: 1, prevKv: false }) as const;
  const removal = { op: 'deleteRange', ...all, prevKv: false } as const;
  const result = leased('entities/carts//result/ann/caller');
  const large = leased('shards/rooms//shard/1', 3 * mebibyte);
  const rows = [
    [[leased('shards/entities/carts//shard/7')], null],
    [[removal, result], null],
    [[result], 'STATE_FULL'],
    [[removal, result, leased('entities/carts//data/ann/items')], 'STATE_FULL'],
    [[{ ...leased('shards/rooms//shard/1'), lease: 0 }], 'STATE_FULL'],
    [[large], null],
    [[large], 'STATE_FULL'],
  ] as const;
  for (const [success, code] of rows) {
    assert.is(stage.validate({ op: 'txn', tag: null, compares: [], success, failure: [] }), code);
  }
});

test('groups that exist do not multiply the size of a full store', () => {
  const stage = new Stage(small);
  const groups = ['a', 'b', 'c'];
  const delayed = { ...append, records: Array(5000).fill(text('')), delayMillis: 1e6 };
  stage.execute({ op: 'grantLease', lease: 1, ttlMillis: 1000 });
  for (const group of groups) assert.ok(stage.execute(consume(group, 0)));
  while (stage.execute(delayed));
  for (const group of groups) stage.execute({ ...consume(group, 1), returned: [1] });
  const { total } = stage.bench.machine.weight;
  assert.ok(total < 2 * small.total, `${total} bytes`);
});

const grant: Command = { op: 'grantLease', tag: null, lease: 0, ttlMillis: 60_000 };

test('the heap has a bound of its own, and without bounds nothing is said', () => {
  const stage = new Stage({ total: 0, heap: 10_000 });
  const free = new Stage(null);
  for (let i = 0; i < 100; i++) for (const { bench } of [stage, free]) bench.apply(grant);
  assert.is(stage.validate(put), 'STATE_FULL');
  assert.match(stage.quota.line ?? '', /delete leases.*memory-bytes-max/);
  assert.equal([free.validate(put), free.quota.line, free.quota.usages()], [null, null, []]);
});

test('by default the data may take a quarter of the disk, also of one that has grown', () => {
  const stage = new Stage({ total: null, heap: 1e9 });
  for (let i = 0; i < 12; i++) stage.bench.put(`key ${i}`, 'v'.repeat(100_000));
  assert.is(stage.validate(put), null, 'the size of the disk is not known');
  stage.disk = { totalBytes: 4 * mebibyte, freeBytes: mebibyte };
  assert.is(stage.validate(put), 'STATE_FULL');
  stage.disk = { totalBytes: 6 * mebibyte, freeBytes: 4 * mebibyte };
  assert.is(stage.validate(put), null);
});

for (const [bounds, limit, advice] of [
  [{ total: 1e9 }, 2 * mebibyte, 'enlarge the disk'],
  [{ total: 1e9, capacity: mebibyte }, mebibyte, 'ulimit'],
  [{ total: 0, capacity: mebibyte }, mebibyte, 'ulimit'],
] as const) {
  test(`the quota ${JSON.stringify(bounds)} is lowered to what fits, with one warning`, () => {
    const stage = new Stage({ ...bounds, heap: 1e9 });
    stage.disk = { totalBytes: 4 * mebibyte, freeBytes: 4 * mebibyte };
    assert.is(stage.validate(put), null);
    assert.is(stage.quota.usages()[0]?.limit, limit);
    for (let i = 0; i < 22; i++) stage.bench.put(`key ${i}`, 'v'.repeat(100_000));
    assert.is(stage.validate(put), 'STATE_FULL');
    assert.match(stage.quota.line ?? '', advice);
    assert.is(stage.log.events.filter((event) => event.includes('is lowered')).length, 1);
  });
}

const append = { op: 'append', tag: null, stream: 's', records: [text('r')] } as const;
const expiring = (n: number) => ({ ...put, key: text(`${n}`), ttlMillis: 60_000 });
const bursts: Readonly<Record<string, (n: number) => Command>> = {
  leases: () => grant,
  streams: (n) => ({ ...append, stream: `s${n}` }),
  'keys that expire': expiring,
  transactions: (n) => {
    const success = Array.from({ length: 10 }, (_, i) => expiring(n * 10 + i));
    return { op: 'txn', tag: null, compares: [], success, failure: [] };
  },
};

test('keys and delays of records take no memory, so they need no reservation', () => {
  const { bench } = new Stage(null);
  for (let n = 0; n < 3000; n++) {
    bench.apply({ ...append, key: `${n}`.padEnd(255), delayMillis: 60_000 });
  }
  assert.ok(bench.machine.weight.heap < 20_000, `${bench.machine.weight.heap} bytes`);
  assert.ok(bench.machine.weight.total > 3000 * 255);
});

for (const [name, commandOf] of Object.entries(bursts)) {
  test(`a burst does not overshoot the limit of the heap, and can reach it: ${name}`, () => {
    const stage = new Stage({ total: 0, heap: 100_000 });
    let count = 0;
    for (let round = 0; stage.validate(put) === null; round++) {
      assert.ok(round < 100, 'reservations are released');
      const commands = Array.from({ length: 1000 }, () => commandOf(count++));
      const admissions = commands.map((command) => stage.quota.admit(command));
      for (const [at, admission] of admissions.entries()) {
        if (!admission.ok) continue;
        stage.bench.apply(commands[at] as Command);
        admission.value.release?.();
      }
    }
    const used = stage.quota.usages()[0]?.used ?? 0;
    assert.ok(used >= 100_000 && used < 105_000, `${used} bytes`);
  });
}

test('the history is compacted only when the quota or the disk runs short', () => {
  const rewritten = (stage: Stage): number => {
    for (let i = 0; i < 200; i++) {
      stage.bench.put('k', 'v'.repeat(100_000));
      assert.equal([stage.validate(put), stage.quota.line], [null, null]);
    }
    const { revision, keyChanges } = stage.bench.machine;
    return revision - keyChanges.compactedRevision;
  };
  assert.ok(rewritten(new Stage({ total: 100 * mebibyte, heap: 1e9 })) >= 200);
  const smallDisk = new Stage({ total: 0, heap: 1e9 });
  smallDisk.disk = { totalBytes: 1e9, freeBytes: 4 * mebibyte };
  for (const stage of [new Stage({ total: 12 * mebibyte, heap: 1e9 }), smallDisk]) {
    const kept = rewritten(stage);
    assert.ok(kept >= 15 && kept <= 90, `${kept} revisions`);
  }
});

test('a full store keeps a small history, and a large deletion alone ends the alarm', () => {
  const stage = new Stage({ total: 20 * mebibyte, heap: 1e9 });
  const { bench } = stage;
  for (let i = 0; i < 220; i++) bench.put(`key ${i % 208}`, 'v'.repeat(100_000));
  assert.equal(
    [stage.validate(put), bench.machine.keyChanges.compactedRevision],
    ['STATE_FULL', 0],
  );
  bench.apply(deletion);
  for (let tick = 0; tick < 20; tick++) stage.validate(put);
  assert.equal([stage.validate(put), stage.quota.line], [null, null]);
});

test('when the memory is full, a deletion must have short bounds', () => {
  const stage = new Stage({ total: 0, heap: 10_000 });
  const long = 'k'.repeat(1000);
  const deletions = [remove(`${long}..z`), txn([], [remove(`a..${long}`)]), remove(long), deletion];
  const answers = () => deletions.map((order) => stage.validate(untagged(order)));
  assert.equal(answers(), [null, null, null, null]);
  for (let i = 0; i < 100; i++) stage.bench.apply(grant);
  assert.equal(answers(), ['STATE_FULL', 'STATE_FULL', null, null]);
});

test('deleted long keys that fill the memory are compacted', () => {
  const stage = new Stage({ total: 0, heap: 1_000_000 });
  const { machine } = stage.bench;
  for (let n = 0; stage.validate(put) === null; n++) {
    const key = 'k'.repeat(100_000) + n;
    stage.bench.put(key, '');
    stage.bench.apply(untagged(remove(key)));
  }
  for (let tick = 0; tick < 10; tick++) {
    stage.validate(put);
    while (machine.sweep());
  }
  assert.is(stage.validate(put), null);
});

test.run();
