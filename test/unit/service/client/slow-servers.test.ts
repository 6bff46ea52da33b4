/**
 * Slow is not dead: when a client keeps its connection, and how it paces itself (docs/adr/0039).
 * Thin lines and overloaded servers are in sim/scenarios/overload.long.test.ts.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { TokenBucket } from '../../../../src/core/base/token-bucket.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import type { MemoryCluster } from '../../../support/client/memory-cluster.ts';
import { error, world } from '../../../support/client/world.ts';

/** Makes the open connections of a server carry requests this slowly, without a sign of life. */
function delay(cluster: MemoryCluster, address: string, millis: number): void {
  for (const [near] of cluster.servers.get(address)?.streams ?? []) near.delayMillis = millis;
}

test('the only server is not dialled again because it is slow', async () => {
  const { clock, cluster } = world(['a:1']);
  const client = cluster.client({ timeoutMillis: 40_000 });
  await clock.until(client.append('first'));
  delay(cluster, 'a:1', 12_000);
  await clock.until(client.append('slow'));
  assert.equal(cluster.dials, ['a:1']);
});

test('a dead connection to the only server is replaced before a call times out', async () => {
  const { clock, cluster } = world(['a:1']);
  const client = cluster.client();
  await clock.until(client.append('first'));
  delay(cluster, 'a:1', 1e9);
  await clock.until(client.append('second'));
  assert.equal(cluster.dials, ['a:1', 'a:1']);
});

test('a silent server is kept while no other one answers', async () => {
  const { clock, cluster } = world();
  const client = cluster.client({ timeoutMillis: 40_000 });
  await clock.until(client.append('first'));
  for (const address of ['b:1', 'c:1']) cluster.kill(address);
  delay(cluster, 'a:1', 4000);
  await clock.until(client.append('slow'));
  await clock.elapse(100);
  const dials = [...cluster.dials];
  assert.equal([dials.lastIndexOf('a:1'), dials.includes('b:1')], [0, true]);
  await clock.elapse(10_000);
  assert.equal(cluster.dials, dials, 'the answer ends the search');
});

for (const kind of ['read', 'write'] as const) {
  test(`under a rate limit, the retries of ${kind}s are a fixed share of the calls`, async () => {
    const { clock, cluster } = world();
    const [client, calls] = [cluster.client({ timeoutMillis: 120_000 }), 8000];
    const bucket = new TokenBucket({ burst: 100, perSecond: 100 });
    let [rejections, lastMillis] = [0, clock.monotonicMillis()];
    const limited = () => {
      bucket.elapsed(clock.monotonicMillis() - lastMillis);
      lastMillis = clock.monotonicMillis();
      if (bucket.has(1)) return void bucket.spend(1);
      rejections += 1;
      return error('OVERLOADED', { retryAfterMillis: 10 });
    };
    cluster.readError = () => limited() ?? null;
    cluster.fate = () => limited() ?? 'done';
    const call = () => (kind === 'read' ? client.get('a') : client.put('a', '1'));
    await clock.until(Promise.all(Array.from({ length: calls }, call)), 120_000);
    // The first window has 2,048 calls.
    assert.ok(rejections < 2048 + calls / 3, `${rejections} rejections`);
    assert.ok(clock.monotonicMillis() < 1.1 * 10 * calls, `${clock.monotonicMillis()} ms`);
  });
}

test('a program that computes for 2.5 s at a time keeps a lock of 10 s', async () => {
  const { clock, cluster } = world();
  const lock = await clock.until(cluster.client().lock('report'));
  const [near] = cluster.servers.get('a:1')?.streams[0] ?? [];
  const sentAt: number[] = [];
  const send = near?.send.bind(near);
  Object.assign(near ?? {}, {
    send: (frames: readonly Uint8Array[]) => sentAt.push(clock.monotonicMillis()) && send?.(frames),
  });
  for (let step = 0; step < 12; step++) {
    const { length } = sentAt;
    // The timers run, and then the program, before anything else that waits for the turn's end.
    clock.block(2500);
    clock.runTimers();
    if (step % 2 === 1) assert.ok(sentAt.length > length, `no renewal has left in step ${step}`);
    await clock.elapse(1);
  }
  assert.not(lock.signal.aborted);
});

test('a renewal does not wait for the answer to the last one', async () => {
  const { clock, cluster } = world(['a:1']);
  const lease = await clock.until(cluster.client({ attemptTimeoutMillis: 9000 }).lease());
  cluster.commandMillis = 5500;
  await clock.elapse(60_000);
  assert.not(lease.signal.aborted);
});

test('reads that are answered do not hide writes that hang', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(client.put('large', new Uint8Array(20_000)));
  cluster.fate = (_, address) => (address === 'a:1' ? 'lost' : 'done');
  const write = client.put('a', '1');
  for (let count = 0; count < 40; count++) {
    await clock.until(client.get('large', { consistency: 'stale' }));
    await clock.elapse(100);
  }
  await clock.until(write);
});

test('a short lease outlasts a dead connection to the only server', async () => {
  const { clock, cluster } = world(['a:1']);
  const client = cluster.client({ timeoutMillis: 60_000 });
  const lease = await clock.until(client.lease({ ttlMillis: 3000 }));
  delay(cluster, 'a:1', 1e9);
  await clock.elapse(30_000);
  assert.equal([lease.signal.aborted, cluster.clientsAt('a:1')], [false, 1]);
});

test('a lease that is lost is not renewed when the servers are back', async () => {
  const { clock, cluster } = world(['a:1']);
  const lease = await clock.until(cluster.client().lease());
  cluster.kill('a:1');
  await clock.elapse(10_000);
  cluster.revive('a:1');
  await clock.elapse(10_000);
  const isRenewed = cluster.applied.some(({ op }) => op === 'renewLeases');
  assert.equal([lease.signal.aborted, isRenewed], [true, false]);
});

test('a window that was closed opens again after a quiet time', async () => {
  const { clock, cluster } = world(['a:1']);
  const client = cluster.client();
  await clock.until(client.append('first'));
  cluster.readError = () => error('OVERLOADED');
  await clock.until(errorOf(client.get('a', { timeoutMillis: 100 })));
  cluster.readError = null;
  await clock.elapse(6000);
  delay(cluster, 'a:1', 250);
  await clock.until(Promise.all(Array.from({ length: 500 }, () => client.get('a'))), 300);
});

test('a write that waits too long for the window fails, and is certainly not done', async () => {
  const { clock, cluster } = world();
  const client = cluster.client({ timeoutMillis: 1000 });
  await clock.until(client.append('first'));
  cluster.fate = () => error('OVERLOADED');
  const rejected = errorOf(client.put('a', '1'));
  await clock.elapse(100);
  const waiting = await clock.until(errorOf(client.put('b', '1', { timeoutMillis: 200 })));
  assert.equal([waiting.code, waiting.retry], ['OVERLOADED', 'same']);
  await clock.until(rejected);
});

test.run();
