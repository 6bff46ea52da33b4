/**
 * Writes that the servers do not take: their callers hear why, and no other write waits behind
 * them.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { errorOf } from '../../../support/caught-errors.ts';
import { MemoryCluster, noLeader } from '../../../support/client/memory-cluster.ts';
import { three, world } from '../../../support/client/world.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

test('a record that the server will not take fails alone; those behind it go on', async () => {
  const clock = new FakeClock();
  const cluster = new MemoryCluster(clock, three, { recordBytesMax: 10_000 });
  const client = cluster.client();
  const before = client.append('before');
  const large = errorOf(client.append(new Uint8Array(20_000)));
  const after = client.append('after');
  assert.is((await clock.until(large)).code, 'TOO_LARGE');
  assert.is((await clock.until(before)).seq, 1);
  assert.is((await clock.until(after)).seq, 2);
  assert.equal(cluster.texts(), ['before', 'after']);
});

test('after two attempts without an outcome, only the first open write is repeated', async () => {
  const { clock, cluster } = world();
  const client = cluster.client({ timeoutMillis: 60_000 });
  await clock.until(client.put('session', 'open'));
  let copies = 0;
  let copiesOfFirst = 0;
  cluster.fate = (command) => {
    copies += 1;
    if (command.op === 'put' && command.value?.[0] === 0x30) copiesOfFirst += 1;
    return copiesOfFirst <= 7 ? { code: 'LEADER_CHANGED', message: 'lost' } : 'done';
  };
  const puts = Array.from({ length: 10 }, (_, number) => client.put('k', `${number}`));
  assert.is((await clock.until(Promise.all(puts))).at(-1)?.version, 10);
  // Ten twice, the first one five times in vain, and then each once.
  assert.is(copies, 35);
  cluster.fate = () => {
    copies += 1;
    return 'mute';
  };
  const before = copies;
  for (let number = 0; number < 10; number++) client.put('k', 'more').catch(() => {});
  await clock.elapse(100);
  assert.is(copies - before, 10, 'after an outcome, all are sent at once again');
});

test('what a server said that answered is told beside that the others are down', async () => {
  const { clock, cluster } = world();
  for (const address of three.slice(1)) cluster.kill(address);
  const message = 'no leader is known';
  cluster.fate = () => ({ code: 'NOT_LEADER', message });
  // Whatever it was about when the time was up.
  for (let timeoutMillis = 1000; timeoutMillis < 1500; timeoutMillis += 13) {
    const client = cluster.client({ timeoutMillis });
    const error = await clock.until(errorOf(client.append('x')));
    assert.match(error.message, new RegExp(message), `${timeoutMillis} ms`);
  }
});

test('in an outage the reason of the servers is told, and nothing else', async () => {
  const { clock, cluster } = world();
  cluster.leader = null;
  cluster.fate = () => 'mute';
  cluster.readError = () => noLeader;
  for (const address of three.slice(1)) cluster.kill(address);
  const client = cluster.client({ timeoutMillis: 4000 });
  const write = await clock.until(errorOf(client.append('x')));
  assert.equal(
    [write.code, write.message],
    ['NO_LEADER', `nothing was written (a:1: ${noLeader.message})`],
  );
  const read = await clock.until(errorOf(client.get('k')));
  const stale = 'a stale read (--stale) needs no leader';
  assert.equal([read.code, read.message], ['NO_LEADER', `${noLeader.message}; ${stale}`]);
  // Gone with its server: now the truth is that nobody is there.
  cluster.kill('a:1');
  const gone = await clock.until(errorOf(client.get('k')));
  assert.match(gone.message, /^no server could be reached \([abc]:1: /);
  assert.not.match(gone.message, new RegExp(noLeader.message));
});

test('on a full disk a write that nobody waits for any more keeps no trim out', async () => {
  const { clock, cluster } = world();
  const client = cluster.client({ timeoutMillis: 1000 });
  await clock.until(client.append('before'));
  const full = { code: 'DISK_FAILED', message: 'the disk is full' } as const;
  cluster.fate = ({ op }) => (op === 'append' ? full : 'done');
  const late = errorOf(client.append('without success'));
  const trim = client.trim(2, { timeoutMillis: 10_000 });
  const error = await clock.until(late);
  assert.match(`${error.code} ${error.message}`, /^TIMEOUT .*disk is full/);
  assert.is((await clock.until(trim)).state.firstSeq, 2);
  cluster.fate = () => 'done';
  assert.is((await clock.until(client.append('after'))).seq, 2);
  assert.equal(cluster.texts(), ['before', 'after']);
});

for (const code of ['CHANGE_IN_PROGRESS', 'OVERLOADED'] as const) {
  test(`a write that has timed out holds up no other, while it gets ${code}`, async () => {
    const { clock, cluster } = world();
    const client = cluster.client({ timeoutMillis: 1000 });
    await clock.until(client.append('before'));
    const refusal = { code, message: 'not now' };
    cluster.fate = ({ op }) => (op === 'changeStream' ? refusal : 'done');
    assert.match((await clock.until(errorOf(client.trim(2)))).message, 'not now');
    await clock.until(client.append('after', { timeoutMillis: 10_000 }));
    assert.equal(cluster.texts(), ['before', 'after']);
  });
}

test('a write that waits for space on a disk leaves the connection alone', async () => {
  const { clock, cluster } = world();
  const client = cluster.client({ timeoutMillis: 3000 });
  await clock.until(client.append('before'));
  const full = { code: 'DISK_FAILED', message: 'the disk is full' } as const;
  cluster.fate = () => full;
  const late = errorOf(client.append('without success'));
  await clock.elapse(1000);
  assert.is((await clock.until(client.read())).records.length, 1);
  assert.match((await clock.until(late)).message, /disk is full/);
  assert.is(cluster.dials.length, 1);
});

/** What a server says of a command that waits for others to be upgraded. */
const pending = { code: 'UPGRADE_PENDING', message: 'version 2 waits for s3' } as const;

test('a write that is too new is rejected at once, and holds up no other', async () => {
  const { clock, cluster } = world();
  cluster.fate = (command) => (command.op === 'changeStream' ? pending : 'done');
  const client = cluster.client();
  const before = client.append('before');
  const tooNew = errorOf(client.trim(1));
  const after = client.append('after');
  assert.is((await clock.until(tooNew)).code, 'UPGRADE_PENDING');
  assert.is((await clock.until(before)).seq, 1);
  assert.is((await clock.until(after)).seq, 2);
  assert.ok(clock.monotonicMillis() < 1000);
});

test('a write that one server took and another calls too new is told to be done', async () => {
  const { clock, cluster } = world();
  let isFirst = true;
  cluster.fate = (command) => {
    if (command.op !== 'append') return 'done';
    const fate = isFirst ? 'mute' : pending;
    isFirst = false;
    return fate;
  };
  const client = cluster.client({ attemptTimeoutMillis: 100 });
  assert.is((await clock.until(client.append('x'))).seq, 1);
  assert.equal(cluster.texts(), ['x']);
});

const stateFull = { code: 'STATE_FULL', message: 'the data is at its limit' } as const;

test('a write that was applied before the store was full is told to be done', async () => {
  const { clock, cluster } = world();
  const fates = ['mute', stateFull] as const;
  let copies = 0;
  cluster.fate = ({ op }) => (op === 'append' ? (fates[copies++] ?? stateFull) : 'done');
  const client = cluster.client({ attemptTimeoutMillis: 100 });
  assert.is((await clock.until(client.append('x'))).seq, 1);
  assert.equal(cluster.texts(), ['x']);
});

test('many writes to a full store fail, and a deletion behind them is done', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(client.put('k', 'v'));
  cluster.fate = (command) =>
    command.op === 'txn' && command.success.length > 0 ? stateFull : 'done';
  cluster.commandMillis = 5;
  const writes: Promise<{ code: string }>[] = [];
  for (const put of 'abcdefgh') {
    writes.push(errorOf(client.txn({ do: [{ put, value: '' }] })));
    await clock.elapse(1);
  }
  assert.is((await clock.until(client.delete('k'))).count, 1);
  for (const write of writes) assert.is((await clock.until(write)).code, 'STATE_FULL');
});

test('writes that are rejected before the log leave no entry there', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(client.put('k', 'v'));
  const before = cluster.applied.length;
  cluster.fate = ({ op }) => (op === 'put' ? stateFull : 'done');
  const failed = await clock.until(Promise.all(['a', 'b'].map((k) => errorOf(client.put(k, '')))));
  assert.equal([...new Set(failed.map(({ code }) => code))], ['STATE_FULL']);
  assert.is((await clock.until(client.delete('k'))).count, 1);
  assert.is(cluster.applied.length, before + 1);
});

test.run();
