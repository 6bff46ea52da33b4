/**
 * The client against a cluster in memory, in virtual time: routing, time-outs, order, exactly once.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ErrorCode } from '../../../../src/core/base/errors.ts';
import { Rng } from '../../../../src/core/base/rng.ts';
import { connectWith } from '../../../../src/service/client/connect.ts';
import { resolveOptions } from '../../../../src/service/client/options.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import type { Fate, MemoryCluster } from '../../../support/client/memory-cluster.ts';
import { error as errorInfo, three, world } from '../../../support/client/world.ts';

/** The fate of the first `count` appends, `done` for the rest. */
function firstAppends(count: number, fate: Fate): MemoryCluster['fate'] {
  let left = count;
  return (command) => {
    if (command.op !== 'append' || left === 0) return 'done';
    left -= 1;
    return fate;
  };
}

test('appends of one turn share a command, and each hears its own place', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const calls = Array.from({ length: 10 }, (_, i) => client.append(`r${i}`));
  const results = await clock.until(Promise.all(calls));
  assert.equal(
    results.map((result) => result.seq),
    [1, 2, 3, 4, 5, 6, 7, 8, 9, 10],
  );
  assert.is(cluster.applied.filter((command) => command.op === 'append').length, 1);
});

test('groupRecordsMax 1 gives each append a command of its own', async () => {
  const { clock, cluster } = world();
  const client = cluster.client({ groupRecordsMax: 1 });
  await clock.until(Promise.all([client.append('x'), client.append('y')]));
  assert.is(cluster.applied.filter((command) => command.op === 'append').length, 2);
  assert.equal(cluster.texts(), ['x', 'y']);
});

test('puts, gets, deletes and ranges pass through', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const put = await clock.until(client.put('k/1', 'v'));
  assert.equal([put.revision, put.createRevision, put.version], [2, 2, 1]);
  await clock.until(Promise.all([client.put('k/2', 'w'), client.put('l', 'x')]));
  const pair = await clock.until(client.get('k/1'));
  assert.is(new TextDecoder().decode(pair?.value), 'v');
  const listed = await clock.until(client.range({ prefix: 'k/' }));
  assert.is(listed.keys.length, 2);
  assert.is((await clock.until(client.delete('k/1'))).count, 1);
  assert.is((await clock.until(client.delete('k/1'))).count, 0);
  assert.is(await clock.until(client.get('k/1')), null);
  const conflict = await clock.until(errorOf(client.put('l', 'y', { expectedModRevision: 99 })));
  assert.is(conflict.code, 'CONFLICT');
});

test('calls in order are done in order, whatever their kind', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const calls = [
    client.append('a'),
    client.put('k', '1'),
    client.append('b'),
    client.put('k', '2'),
  ];
  await clock.until(Promise.all<unknown>(calls));
  const writes = cluster.applied.filter((command) => command.op !== 'registerSession');
  assert.equal(
    writes.map((command) => command.op),
    ['append', 'put', 'append', 'put'],
  );
});

const retried: readonly (readonly [string, Fate])[] = [
  ['LEADER_CHANGED', errorInfo('LEADER_CHANGED')],
  ['NO_LEADER', errorInfo('NO_LEADER')],
  ['NOT_LEADER', errorInfo('NOT_LEADER', { leader: { name: 'b', addresses: ['b:1'] } })],
  ['OVERLOADED', errorInfo('OVERLOADED', { retryAfterMillis: 30 })],
  ['STOPPING', errorInfo('STOPPING')],
  ['NOT_MEMBER', errorInfo('NOT_MEMBER')],
  ['TIMEOUT', errorInfo('TIMEOUT')],
  ['DISCONNECTED', errorInfo('DISCONNECTED')],
  ['DISK_FAILED', errorInfo('DISK_FAILED')],
  ['no answer, not done', 'lost'],
  ['no answer, but done', 'mute'],
];

for (const [name, fate] of retried) {
  test(`what happens after ${name}: each record once, in order`, async () => {
    const { clock, cluster } = world();
    cluster.fate = firstAppends(5, fate);
    const client = cluster.client({ groupRecordsMax: 1 });
    const calls = Array.from({ length: 20 }, (_, i) => client.append(`r${i}`));
    const results = await clock.until(Promise.all(calls));
    assert.equal(
      results.map((result) => result.seq),
      results.map((_, i) => i + 1),
    );
    assert.equal(
      cluster.texts(),
      results.map((_, i) => `r${i}`),
    );
  });
}

test('NOT_LEADER leads to the leader it names', async () => {
  const { clock, cluster } = world();
  const leader = { name: 'c', addresses: ['c:1'] };
  cluster.fate = (_command, address) =>
    address === 'c:1' ? 'done' : errorInfo('NOT_LEADER', { leader });
  const client = cluster.client();
  await clock.until(client.append('x'));
  assert.equal(cluster.dials, ['a:1', 'c:1']);
  assert.is(client.address, 'c:1');
});

test('two servers that each believe the other to lead are not asked without a pause', async () => {
  const { clock, cluster } = world(['a:1', 'b:1']);
  cluster.fate = (_command, address) => {
    const other = address === 'a:1' ? 'b:1' : 'a:1';
    return errorInfo('NOT_LEADER', { leader: { name: other, addresses: [other] } });
  };
  const client = cluster.client({ timeoutMillis: 2000 });
  const error = await clock.until(errorOf(client.append('x')));
  assert.is(error.code, 'NO_LEADER');
  assert.match(error.message, /rejected: NOT_LEADER/);
  assert.ok(cluster.dials.length > 4 && cluster.dials.length < 40, `${cluster.dials.length} dials`);
});

test('a dead first target costs nothing but the next dial', async () => {
  const { clock, cluster } = world();
  cluster.kill('a:1');
  const client = cluster.client();
  await clock.until(client.append('x'));
  assert.is(client.address, 'b:1');
  assert.is(clock.monotonicMillis(), 0);
});

test('a stale read never goes back in time, whichever server answers', async () => {
  const { clock, cluster } = world(three);
  const client = cluster.client();
  await clock.until(client.append('x'));
  const [first, second, third] = three as [string, string, string];
  // The next server is behind what this client has seen, the one after it is not.
  cluster.behind.set(second, 1);
  cluster.kill(first);
  const { nextSeq } = await clock.until(client.tail({ consistency: 'stale' }));
  assert.equal([nextSeq, client.address], [2, third]);
});

test('a server that accepts and stays silent is skipped after the dial time-out', async () => {
  const { clock, cluster } = world();
  const paused = cluster.servers.get('a:1');
  if (paused) paused.isPaused = true;
  const client = cluster.client({ dialTimeoutMillis: 1000 });
  await clock.until(client.append('x'));
  assert.is(client.address, 'b:1');
  assert.ok(clock.monotonicMillis() >= 1000 && clock.monotonicMillis() < 1200);
});

test('a server that answers reads but no writes is left too', async () => {
  const { clock, cluster } = world();
  cluster.fate = (_command, address) => (address === 'a:1' ? 'lost' : 'done');
  const client = cluster.client({ timeoutMillis: 10_000 });
  const append = client.append('x');
  let done = false;
  void append.then(() => {
    done = true;
  });
  // Reads that are answered all the time must not make up for the writes.
  while (!done && clock.monotonicMillis() < 9000)
    await clock.until(client.get('k').then(() => clock.elapse(100)));
  assert.equal(await clock.until(append), { seq: 1, index: 3, term: 1 });
});

test('servers learned from status are used when all targets are gone', async () => {
  const { clock, cluster } = world();
  const client = cluster.client({ targets: ['a:1'] });
  await clock.until(client.append('x'));
  await clock.elapse(100);
  cluster.kill('a:1');
  await clock.until(client.append('y'));
  assert.is(client.address, 'b:1');
  assert.equal(cluster.texts(), ['x', 'y']);
});

test('a server that joins, and knows old members alone, takes no address away', async () => {
  const { clock, cluster } = world();
  cluster.joining.add('b:1');
  const client = cluster.client({ targets: ['a:1'] });
  await clock.until(client.append('x'));
  await clock.elapse(100);
  cluster.kill('a:1');
  cluster.kill('c:1');
  await clock.until(client.append('y'));
  await clock.elapse(100);
  assert.is(client.address, 'b:1');
  cluster.kill('b:1');
  cluster.revive('c:1');
  await clock.until(client.append('z'));
  assert.is(client.address, 'c:1');
});

test('with preferLeader the client moves to the leader and loses nothing on the way', async () => {
  const { clock, cluster } = world();
  cluster.leader = 'c:1';
  const client = cluster.client({ preferLeader: true, groupRecordsMax: 1 });
  const calls = Array.from({ length: 50 }, (_, i) => client.append(`r${i}`));
  await clock.until(Promise.all(calls));
  await clock.elapse(100);
  assert.is(client.address, 'c:1');
  assert.is(cluster.records.length, 50);
  assert.equal(
    cluster.texts(),
    calls.map((_, i) => `r${i}`),
  );
});

test('an unsent write that runs out of time was not done, and reports it', async () => {
  const { clock, cluster } = world();
  for (const address of three) cluster.kill(address);
  const client = cluster.client({ timeoutMillis: 3000 });
  const error = await clock.until(errorOf(client.append('x')));
  assert.is(error.code, 'UNREACHABLE');
  assert.match(error.message, /connection refused/);
  assert.ok(clock.monotonicMillis() >= 3000 && clock.monotonicMillis() <= 3100);
});

test('a sent write that runs out of time rejects with TIMEOUT and keeps its place', async () => {
  const { clock, cluster } = world();
  let isDeaf = true;
  cluster.fate = (command) => (isDeaf && command.op === 'append' ? 'lost' : 'done');
  const client = cluster.client({ timeoutMillis: 1000 });
  const first = errorOf(client.append('first'));
  assert.is((await clock.until(first)).code, 'TIMEOUT');
  isDeaf = false;
  const second = await clock.until(client.append('second', { timeoutMillis: 20_000 }));
  assert.is(second.seq, 2);
  assert.equal(cluster.texts(), ['first', 'second']);
});

test('an aborted write that was not sent is not done', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const stop = new AbortController();
  const kept = client.append('kept');
  const dropped = client.append('dropped', { signal: stop.signal });
  const also = client.append('also kept');
  stop.abort(new Error('enough'));
  const error: unknown = await dropped.catch((reason: unknown) => reason);
  assert.is((error as Error).message, 'enough');
  assert.is((await clock.until(kept)).seq, 1);
  assert.is((await clock.until(also)).seq, 2);
  assert.equal(cluster.texts(), ['kept', 'also kept']);
});

test('an aborted write that was sent is done without its caller', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(client.append('first'));
  cluster.fate = firstAppends(1, 'lost');
  const stop = new AbortController();
  const dropped = client.append('x', { signal: stop.signal }).catch((reason: unknown) => reason);
  await clock.elapse(10);
  stop.abort();
  assert.is(((await dropped) as Error).name, 'AbortError');
  const next = await clock.until(client.append('y', { timeoutMillis: 30_000 }));
  assert.is(next.seq, 3);
  assert.equal(cluster.texts(), ['first', 'x', 'y']);
});

test('reads are asked again after errors that are not final', async () => {
  const { clock, cluster } = world();
  let errors = 40;
  cluster.readError = () => {
    errors -= 1;
    return errors >= 0 ? errorInfo('NO_LEADER') : null;
  };
  const client = cluster.client();
  assert.is(await clock.until(client.get('k')), null);
  assert.ok(new Set(cluster.asked).size > 1, 'a leaderless server is left after a while');
});

test('a final error of a read is passed on', async () => {
  const { clock, cluster } = world();
  cluster.readError = () => errorInfo('BAD_REQUEST');
  const error = await clock.until(errorOf(cluster.client().read()));
  assert.is(error.code, 'BAD_REQUEST');
});

test('a removal that is not found when asked again was done the first time', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(client.status());
  let asks = 0;
  cluster.readError = () => {
    asks += 1;
    return errorInfo(asks === 1 ? 'DISCONNECTED' : 'NOT_FOUND');
  };
  assert.match(await clock.until(client.removeMember('b')), /not a member/);
  asks = 1;
  assert.is((await clock.until(errorOf(client.removeMember('b')))).code, 'NOT_FOUND');
  asks = 0;
  assert.match(await clock.until(client.leave('b')), /not a member/);
});

test('a removal that was only turned away before does not hide a wrong name', async () => {
  for (const first of ['BEHIND', 'NO_LEADER', 'OVERLOADED'] as const) {
    const { clock, cluster } = world();
    const errors = [errorInfo(first)];
    cluster.readError = () => errors.shift() ?? errorInfo('NOT_FOUND');
    const error = await clock.until(errorOf(cluster.client().removeMember('typo')));
    assert.is(error.code, 'NOT_FOUND', first);
  }
});

test('a server that gets no answer from its leader is left at once', async () => {
  const { clock, cluster } = world();
  const client = cluster.client({ targets: ['b:1'], preferLeader: false });
  const cutOff = { ...errorInfo('NO_LEADER'), leader: { name: 'a', addresses: ['a:1'] } };
  let errors = 0;
  cluster.readError = (address) => {
    if (address !== 'b:1') return null;
    errors += 1;
    return cutOff;
  };
  assert.match(await clock.until(client.removeMember('c')), /a:1/);
  assert.is(errors, 1);
});

test('an operator asks and tells through the client; each answer is its own', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  assert.is((await clock.until(client.plan())).reason, 'there is no learner to promote');
  assert.equal((await clock.until(client.why('b:1'))).lines, ['it votes']);
  assert.equal(await clock.until(client.history()), []);
  assert.equal(await clock.until(client.policy()), { index: 0, words: [] });
  assert.match(await clock.until(client.setPolicy('voters=3')), /^setPolicy by /);
  assert.match(await clock.until(client.leave('b:1')), /^leave by /);
  assert.match(await clock.until(client.removeMember('b:1', { force: true })), /^removeMember by /);
  assert.match(await clock.until(client.removeMember('b:1')), /^removeMember by /);
  assert.equal(cluster.operated.slice(-4), [
    { type: 'setPolicy', text: 'voters=3' },
    { type: 'leave', name: 'b:1' },
    { type: 'removeMember', name: 'b:1', force: true },
    { type: 'removeMember', name: 'b:1', force: false },
  ]);
});

test('drains reach the server, and "cannot stop" is an answer and no error', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  assert.match(await clock.until(client.drain('b:1')), /^drain by /);
  assert.match(await clock.until(client.undrain('b:1')), /^undrain by /);
  assert.is((await clock.until(client.canStop(['b:1', 'c:1']))).canStop, true);
  await clock.until(client.canStop([], { zone: 'z' }));
  assert.equal(cluster.operated, [
    { type: 'drain', name: 'b:1' },
    { type: 'undrain', name: 'b:1' },
    { type: 'canStop', names: ['b:1', 'c:1'], zone: '' },
    { type: 'canStop', names: [], zone: 'z' },
  ]);
  cluster.whyNotStop = 'no majority';
  const answer = await clock.until(client.canStop(['b:1']));
  assert.equal({ ...answer }, { canStop: false, message: 'no majority' });
  cluster.readError = () => ({ code: 'CHANGE_REFUSED', message: 'no majority' });
  assert.is((await clock.until(errorOf(client.drain('b:1')))).code, 'CHANGE_REFUSED');
  cluster.readError = () => errorInfo('NOT_FOUND');
  assert.is((await clock.until(errorOf(client.canStop(['x'])))).code, 'NOT_FOUND');
});

test('a policy that does not fit a request is rejected before it is sent', async () => {
  const { clock, cluster } = world();
  const error = await clock.until(errorOf(cluster.client().setPolicy('x'.repeat(5000))));
  assert.is(error.code, 'BAD_REQUEST');
  assert.equal(cluster.operated, []);
});

test('bad words are rejected before they are sent', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const bad: readonly (readonly [() => Promise<unknown>, ErrorCode])[] = [
    [() => client.append('x', { stream: '' }), 'BAD_REQUEST'],
    [() => client.append('x', { stream: 'n'.repeat(256) }), 'BAD_REQUEST'],
    [() => client.append(new Uint8Array(5 * 1024 * 1024)), 'TOO_LARGE'],
    [() => client.appendBatch([]), 'BAD_REQUEST'],
    [() => client.put('', 'x'), 'BAD_REQUEST'],
    [() => client.put('k', 'x', { expectedModRevision: -1 }), 'BAD_REQUEST'],
    [() => client.read({ from: 0.5 }), 'BAD_REQUEST'],
    [() => client.get('k'.repeat(3_000_000)), 'BAD_REQUEST'],
  ];
  for (const [call, code] of bad) {
    assert.is((await clock.until(errorOf(call()))).code, code);
  }
  assert.throws(() => client.follow({ from: -1 }), /^from must be/);
  assert.is(cluster.records.length, 0);
});

test('what cannot be put into words on an open stream fails alone', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(client.append('x'));
  const before = client.read();
  const value = 'x'.repeat(3 * 1024 * 1024);
  const large = { if: Array(3).fill({ keys: 'a', value }), do: [{ range: 'a' }] };
  const error = await clock.until(errorOf(client.txn(large)));
  assert.is(error.code, 'BAD_REQUEST');
  assert.match(error.message, /cannot be sent/);
  assert.is((await clock.until(before)).records.length, 1);
  assert.is((await clock.until(client.read())).records.length, 1);
});

test('connect fails with UNREACHABLE when nobody answers, within its time', async () => {
  const { clock, cluster } = world();
  for (const address of three) cluster.kill(address);
  const settings = resolveOptions({ targets: three, timeoutMillis: 2000 });
  const attempt = connectWith(settings, { dialer: cluster, clock, rng: new Rng(1) });
  const error = await clock.until(errorOf(attempt));
  assert.is(error.code, 'UNREACHABLE');
  assert.match(error.message, /a:1, b:1, c:1 within 2 s/);
  assert.is(clock.monotonicMillis(), 2000);
});

test('all faults of options are told at once', () => {
  assert.throws(
    () => resolveOptions({ targets: [], timeoutMillis: 0, attemptTimeoutMillis: 1.5 }),
    /targets.*timeoutMillis.*attemptTimeoutMillis/,
  );
});

test('too many waiting writes are turned away, not kept', async () => {
  const { clock, cluster } = world();
  for (const address of three) cluster.kill(address);
  const client = cluster.client({ waitingMax: 10, timeoutMillis: 500 });
  const calls = Array.from({ length: 12 }, () => errorOf(client.append('x')));
  const codes = (await clock.until(Promise.all(calls))).map((error) => error.code);
  assert.equal(codes.slice(10), ['OVERLOADED', 'OVERLOADED']);
  assert.equal(new Set(codes.slice(0, 10)), new Set(['UNREACHABLE']));
});

test.run();
