/**
 * `client.shards`: who owns what and when, in virtual time.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type {
  ShardHandler,
  ShardLock,
  ShardsOptions,
} from '../../../../src/addons/shards/shard-shapes.ts';
import { QuorateError } from '../../../../src/core/base/errors.ts';
import { until } from '../../../../src/service/client/support/abort.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { pinnedClient } from '../../../support/client/pinned-client.ts';
import { world } from '../../../support/client/world.ts';

/** Participants with a server each. A shard with two valid locks fails the test. */
function stage(count: number) {
  const { clock, cluster } = world([...'abcdefg'].map((name) => `${name}:1`));
  const locks = new Map<number, ShardLock>();
  const starts: { name: string; shard: number; atMillis: number }[] = [];
  const errors: string[] = [];
  const sleep = (millis: number) => new Promise<void>((done) => clock.after(millis, done));
  const join = (name: string, work: ShardHandler = () => {}, more: Partial<ShardsOptions> = {}) => {
    const client = pinnedClient(cluster, `${name}:1`, name.charCodeAt(0));
    const onError = (error: unknown, shard?: number) => {
      errors.push(`${name} ${shard ?? '-'} ${error instanceof QuorateError ? error.code : error}`);
    };
    const options = { count, value: name, ttlMillis: 2000, onError, ...more };
    const shards = client.shards('rooms', options, (shard, lock, signal) => {
      const former = locks.get(shard) ?? lock;
      const isExclusive = former.token < lock.token && former.signal.aborted;
      if (former !== lock && !isExclusive) errors.push(`two owners of ${shard}`);
      locks.set(shard, lock);
      starts.push({ name, shard, atMillis: clock.monotonicMillis() });
      return work(shard, lock, signal);
    });
    const owners = () => shards.owners().map((owner) => owner?.value ?? '-');
    return { client, shards, owners: () => owners().join('') };
  };
  return { clock, cluster, locks, starts, errors, sleep, join };
}

const aborted = (signal: AbortSignal) => until(signal, () => {});

for (const count of [1, 3, 32, 101]) {
  test(`of ${count} shards all get equally many, and only those move that must`, async () => {
    const { clock, cluster, join, starts, errors } = stage(count);
    const present = new Map<string, ReturnType<typeof join>>();
    let before = '-'.repeat(count);
    for (const name of 'abcdebafdg') {
      const leaver = present.get(name);
      if (leaver === undefined) present.set(name, join(name));
      else if (present.delete(name)) await clock.until(leaver.shards.close());
      await clock.elapse(100);
      const [now = '', ...others] = new Set([...present.values()].map(({ owners }) => owners()));
      assert.equal(others, []);
      assert.not.match(now, '-');
      const shares = [...present.keys()].map((one) => now.split(one).length - 1);
      assert.ok(Math.max(...shares) - Math.min(...shares) <= 1, now);
      const share = (leaver ? before : now).split(name).length - 1;
      assert.is(starts.splice(0).length, share, `${name}: ${before} to ${now}`);
      if (!leaver) assert.is(share, Math.min(...shares));
      assert.is(cluster.machine.leases.size, present.size);
      before = now;
    }
    assert.equal(errors, []);
  });
}

for (const closing of ['shards', 'client'] as const) {
  test(`when the ${closing} closes, each shard moves as its own handler ends`, async () => {
    const { clock, join, starts, errors, sleep } = stage(6);
    const ends = new Map<number, number>();
    const first = join('a', async (shard, lock, signal) => {
      await aborted(signal);
      await sleep(1000 * (shard + 1));
      await first.client.put(`saved/${shard}`, 'a', { fence: lock });
      ends.set(shard, clock.monotonicMillis());
    });
    await clock.until(first.shards.ready());
    const second = join('b');
    await clock.elapse(7000);
    assert.is(second.owners(), 'aaabbb');
    await clock.until(first[closing].close());
    await clock.elapse(1);
    const gaps = starts
      .slice(6)
      .map(({ shard, atMillis }) => atMillis - (ends.get(shard) ?? Number.NaN));
    assert.equal(gaps, [0, 0, 0, 0, 0, 0]);
    assert.throws(() => first.shards.ownerOf('lobby'), /were closed/);
    assert.equal(errors, []);
  });
}

test('a participant that is cut off loses its shards, is fenced, and joins again', async () => {
  const { clock, cluster, join, locks, errors } = stage(4);
  const [first, second] = [join('a'), join('b')];
  await clock.elapse(100);
  const old = locks.get(first.owners().indexOf('a')) as ShardLock;
  cluster.kill('a:1');
  await clock.elapse(3000);
  assert.is(second.owners(), 'bbbb');
  assert.not.match(first.owners(), 'a');
  assert.is(
    (await errorOf(clock.until(second.client.put('k', '', { fence: old })))).code,
    'FENCED',
  );
  cluster.revive('a:1');
  await clock.elapse(10_000);
  assert.is([...first.owners()].sort().join(''), 'aabb');
  assert.equal(
    errors.filter((line) => !line.startsWith('a - ')),
    [],
  );
  assert.is(first.shards.metrics().lostTotal, 2);
});

for (const lifeMillis of [300, 1500, 4000, 12_000]) {
  test(`a program that crashes every ${lifeMillis} ms holds no more than one share`, async () => {
    const { clock, cluster, join, errors } = stage(60);
    const lasting = { ttlMillis: 10_000 };
    const [first] = [join('a', undefined, lasting), join('b', undefined, lasting)];
    await clock.elapse(100);
    let least = 60;
    for (let life = 0; life * lifeMillis < 24_000; life++) {
      const stop = new AbortController();
      const dial = (to: string) => cluster.dial(to, stop.signal);
      const client = pinnedClient(
        { deps: cluster.deps.bind(cluster), dial } as never,
        'c:1',
        life + 1,
      );
      const shards = client.shards('rooms', { count: 60, ...lasting, onError: () => {} }, () => {});
      let isReady = false;
      shards.ready().then(
        () => {
          isReady = true;
        },
        () => {},
      );
      await clock.elapse(lifeMillis);
      assert.ok(isReady || lifeMillis < 1000, 'the wait delays the start of the program');
      least = Math.min(least, first.owners().match(/a|b/g)?.length ?? 0);
      stop.abort();
      cluster.cut('c:1');
      void client.close();
    }
    assert.equal([least, errors], [40, []]);
  });
}

test('a newcomer that waits for a dead participant replaces one that leaves', async () => {
  const { clock, cluster, join } = stage(4);
  const first = join('a');
  await clock.elapse(100);
  join('b');
  await clock.elapse(100);
  cluster.kill('b:1');
  const third = join('c');
  await clock.elapse(100);
  assert.is(third.owners(), 'aabb');
  await clock.until(first.shards.close());
  await clock.elapse(100);
  assert.is(third.owners(), 'ccbb');
});

test('a participant that was paused beyond its lease owns nothing when it wakes', async () => {
  const { clock, join, locks } = stage(1);
  const { shards } = join('a');
  await clock.until(shards.ready());
  const { token } = await shards.awaitOwner('lobby');
  clock.block(2000);
  assert.equal([shards.ownerOf('lobby'), locks.get(0)?.remainingMillis], [null, 0]);
  assert.ok((await clock.until(shards.awaitOwner('lobby'))).token > token);
});

test('a handler that throws is called again, and its first work is stopped', async () => {
  const { clock, join, starts, errors } = stage(2);
  const signals: AbortSignal[] = [];
  join('a', (shard, _, signal) => {
    if (shard === 1 && signals.push(signal) < 3) throw new Error('no database');
  });
  await clock.elapse(60_000);
  assert.equal(
    starts.map(({ atMillis }) => atMillis),
    [0, 0, 1000, 3000],
  );
  assert.equal(
    signals.map(({ aborted }) => aborted),
    [true, true, false],
  );
  assert.equal(errors, ['a 1 Error: no database', 'a 1 Error: no database']);
});

test('a handler that never ends loses its lock after stopMillis', async () => {
  const { clock, join, errors } = stage(2);
  const first = join('a', () => new Promise(() => {}), { stopMillis: 5000 });
  await clock.until(first.shards.ready());
  const second = join('b');
  await clock.elapse(4900);
  assert.is(second.owners(), 'aa');
  await clock.elapse(200);
  assert.is(second.owners(), 'ab');
  await clock.until(first.client.close());
  assert.equal(errors, ['a 1 TIMEOUT', 'a 0 TIMEOUT']);
});

for (const prefix of ['shards/rooms//shard/', 'shards/rooms//participant/', 'shards/']) {
  test(`after a deletion of ${prefix}, a handler does not run twice at once`, async () => {
    const { clock, join, starts, sleep } = stage(1);
    const { client, shards } = join('a', (_, __, signal) => aborted(signal).then(() => sleep(700)));
    await clock.until(shards.ready());
    await clock.until(client.delete({ prefix }));
    await clock.elapse(1000);
    assert.equal(
      starts.map(({ atMillis }) => atMillis),
      [0, 700],
    );
  });
}

for (const other of [6, 640, 65]) {
  test(`a count of ${other} beside 64 is an error, until the others have left`, async () => {
    const { clock, join, errors, starts } = stage(64);
    const [first, wrong] = [join('a'), join('b', undefined, { count: other })];
    const { code, message } = await errorOf(clock.until(wrong.shards.ready()));
    assert.equal([code, errors], ['CONFLICT', ['b - CONFLICT']]);
    assert.match(message, `have 64 shards, not ${other}`);
    assert.throws(() => wrong.shards.ownerOf('lobby'), /have 64 shards/);
    const router = wrong.client.shards('rooms', { count: other, onError: () => {} });
    assert.is((await errorOf(clock.until(router.ready()))).code, 'CONFLICT');
    assert.ok(starts.every(({ name }) => name === 'a'));
    await clock.until(first.shards.close());
    await clock.until(join('c', undefined, { count: other }).shards.ready());
  });
}

test('without a handler, a program follows the owners and gets no shard', async () => {
  const { clock, cluster, join } = stage(64);
  const router = cluster.client().shards('rooms', { count: 64 });
  const seen: number[] = [];
  const loop = (async () => {
    for await (const now of router.changes()) seen.push(now.metrics().unowned);
  })();
  assert.is((await errorOf(clock.until(router.awaitOwner('abc')))).code, 'TIMEOUT');
  const awaited = router.awaitOwner('abc');
  const { shards } = join('a');
  const owner = await clock.until(awaited);
  // SHA-256 of "abc" begins with ba7816bf.
  assert.equal([owner.shard, owner.value, owner.isMine], [0xba7816bf % 64, 'a', false]);
  await clock.until(shards.ready());
  assert.equal(shards.ownerOf(Buffer.from('abc')), { ...owner, isMine: true });
  await clock.until(Promise.all([router.close(), loop]));
  assert.equal([...new Set(seen)], [64, 0]);
});

test('4,096 shards move in a few writes', async () => {
  const { clock, cluster, join } = stage(4096);
  await clock.until(join('a').shards.ready());
  const { revision } = cluster.machine;
  const { shards } = join('b');
  await clock.elapse(100);
  // The newcomer's question and its answer, the join, the release and the claim.
  assert.equal([shards.metrics().owned, cluster.machine.revision - revision], [2048, 5]);
});

test('a client closes although no server answers', async () => {
  const { clock, cluster, join, locks } = stage(2);
  const { client, shards } = join('a', (_, __, signal) => aborted(signal));
  await clock.until(shards.ready());
  cluster.kill('a:1');
  await clock.until(client.close(), 2000);
  assert.ok(shards.signal.aborted && locks.get(0)?.signal.aborted);
});

test.run();
