/**
 * The promises and limits of one entity, in virtual time. The simulator mixes the faults.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { EntityContext } from '../../../../src/addons/entities/entity-shapes.ts';
import type { Request } from '../../../../src/addons/entities/protocol.ts';
import type { QuorateError } from '../../../../src/core/base/errors.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { add, type Counter, counters, type Methods, never, type Script } from './counters.ts';

test('methods never overlap, and calls keep their order in repeats', async () => {
  const log: string[] = [];
  const slow: Script = async () => {
    log.push('begins');
    await sleep(2500);
    log.push('ends');
  };
  const { stage, clock, a, x, sleep } = await counters({ slow });
  await clock.until(Promise.all([x.run('slow'), a.all.get('x').run('slow')]));
  assert.equal(log, ['begins', 'ends', 'begins', 'ends']);
  const ways = [{ thereMillis: 1500 }, {}, { backMillis: never }, { isDisconnected: true }, {}];
  stage.way = ({ attempt }) => ways[attempt % ways.length] ?? {};
  const sums = await clock.until(Promise.all([1, 2, 4, 8, 16, 32].map((each) => x.add(each))));
  assert.equal(sums, [1, 3, 7, 15, 31, 63]);
});

test('a call whose owner dies after the commit gets its first result from the next', async () => {
  const { stage, clock, a, host, x, next } = await counters();
  next({ backMillis: never });
  const sum = x.add(5);
  await clock.elapse(100);
  a.kill();
  host('b');
  const killedAt = clock.monotonicMillis();
  assert.is(await clock.until(sum), 5);
  assert.ok(clock.monotonicMillis() - killedAt < 3500);
  const entries = stage.cluster.applied.filter(({ op }) => op === 'txn').length;
  assert.is(await clock.until(x.read()), 5);
  assert.is(stage.cluster.applied.filter(({ op }) => op === 'txn').length, entries);
});

for (const thereMillis of [500, 200_000]) {
  test(`a request that comes ${thereMillis} ms late runs nothing`, async () => {
    let isOpen = false;
    const pay: Script = (counter, context) => {
      if (!isOpen) throw new Error('closed');
      return add(counter, 1, context);
    };
    const { clock, x, next, fails } = await counters({ pay });
    next({ thereMillis, isDisconnected: true });
    assert.is((await fails(x.run('pay'))).code, 'HANDLER_FAILED');
    isOpen = true;
    await clock.elapse(thereMillis + 100);
    assert.is(await clock.until(x.read()), 0);
  });
}

test('a request for a former ownership runs nothing when its program owns again', async () => {
  const { stage, clock, host, all } = await counters();
  const ids = [...'klmnopqr'];
  const first = new Set<string>();
  const isFirst = ({ id }: Request) => first.size < first.add(id).size;
  const b = host('b');
  // The first requests are for `a`, and arrive when `b` has come and gone.
  stage.way = (request) => (isFirst(request) ? { thereMillis: 900 } : {});
  const calls = Promise.all(ids.map((id) => all.get(id).add(1)));
  await clock.elapse(300);
  assert.ok(b.all.metrics().loaded > 0);
  await clock.until(b.all.close());
  await clock.until(calls);
  await clock.elapse(1000);
  const sums = await clock.until(Promise.all(ids.map((id) => all.get(id).read())));
  assert.equal(new Set(sums), new Set([1]));
});

test('an idempotency key holds for all callers, until its time is over', async () => {
  const { clock, a, x, keys } = await counters();
  const once = { idempotencyKey: 'order 7', idempotencyMillis: 100_000 };
  assert.equal(await clock.until(Promise.all([x.add(1, once), x.add(1), x.add(1)])), [1, 2, 3]);
  assert.is(await keys('result'), 2);
  await clock.elapse(99_000);
  assert.is(await clock.until(a.all.get('x').add(9, once)), 1);
  await clock.elapse(60_000);
  assert.is(await keys('result'), 0);
  assert.is(await clock.until(x.add(1, once)), 4);
});

test('remembered results stop at their limit, and replaced ones do not count', async () => {
  const large: Script = (counter, context) => `${add(counter, 1, context)}`.padEnd(300_000);
  const { clock, x, fails } = await counters({ large }, { resultBytesMax: 1_000_000 });
  const keyed = (key: string) => x.run('large', { idempotencyKey: key });
  for (const key of 'abcd') await clock.until(keyed(key));
  assert.match((await fails(keyed('e'))).message, 'resultBytesMax');
  for (let call = 0; call < 10; call++) await clock.until(x.run('large'));
  assert.is(await clock.until(x.read()), 14);
});

test('nothing remains of a method that throws, or whose commit fails', async () => {
  const scripts: Record<string, Script> = {
    written: (counter, context) => {
      add(counter, 10, context);
      context.setAlarm(5);
      throw Object.assign(new RangeError('too much'), { code: 'MINE' });
    },
    unwritten: (counter) => Promise.reject(counter.sum++),
    unsendable: (counter, context) => [add(counter, 10, context), () => {}],
    refused: (counter, context) => {
      add(counter, 10, context);
      for (const key of 'abcde') context.storage.put(key, new Uint8Array(999_000));
    },
  };
  const { clock, x, fails, keys } = await counters(scripts, { alarm: () => {} });
  await clock.until(x.add(1));
  const errors: QuorateError[] = [];
  for (const name of Object.keys(scripts)) {
    errors.push(await fails(x.run(name)));
    assert.is(await clock.until(x.read()), 1, name);
  }
  const codes = errors.map(({ code }) => code);
  assert.equal(codes, ['HANDLER_FAILED', 'HANDLER_FAILED', 'HANDLER_FAILED', 'TOO_LARGE']);
  const { name, message, code } = (errors[0] as Error).cause as QuorateError;
  assert.equal([name, message, code], ['RangeError', 'too much', 'MINE']);
  assert.equal([await keys('data'), await keys('alarm')], [1, 0]);
});

test('an owner that has lost its shard without knowing neither answers nor writes', async () => {
  const { stage, clock, a, client, host, x } = await counters();
  await clock.until(Promise.all([x.add(1), a.all.get('x').read()]));
  const b = host('b');
  stage.cluster.holdBack('a:1');
  const shards = await clock.until(client.range({ prefix: 'shards/entities/counters//shard/' }));
  await clock.until(client.revokeLease(shards.keys[0]?.lease ?? 0));
  assert.is(await clock.until(b.all.get('x').add(1)), 2);
  const limit = { timeoutMillis: 200 };
  const stale = [
    a.all.get('x').read(undefined, limit),
    a.all.get('x').add(7, { timeoutMillis: 400 }),
  ];
  const ends = await clock.until(Promise.allSettled(stale));
  assert.equal(
    ends.map(({ status }) => status),
    ['rejected', 'rejected'],
  );
  await clock.until(b.all.close());
  host('c');
  assert.is(await clock.until(x.read()), 2);
});

test('running calls end before their shard moves, also if they call a neighbour', async () => {
  let runs = 0;
  const slow: Script = async (_, __, all) => {
    runs += 1;
    await sleep(500);
    // This id has the shard of "x", so neither entity can move without the other.
    return all.get('y389').add(1);
  };
  const { clock, a, host, x, sleep } = await counters({ slow });
  const call = x.run('slow');
  await clock.elapse(100);
  host('b');
  await clock.until(Promise.all([a.client.close(), call]), 1000);
  assert.is(runs, 1);
});

test('in the last program that stops, a method that waits for another stores nothing', async () => {
  const wait: Script = async (counter, context, all) => {
    await sleep(100);
    await all
      .get('y')
      .add(1)
      .catch(() => add(counter, 100, context));
    return add(counter, 1, context);
  };
  const { clock, a, host, x, sleep } = await counters({ wait });
  const sum = x.run('wait');
  await clock.elapse(50);
  await clock.until(a.client.close(), 3000);
  host('b');
  assert.is(await clock.until(sum), 1);
});

test('alarms ring without calls, after all were down, and load nothing before', async () => {
  const rung: string[] = [];
  const scripts: Record<string, Script> = {
    set: (_, { setAlarm }) => setAlarm(10_000),
    later: (_, { setAlarm }) => setAlarm(20_000),
    cancel: (_, { setAlarm }) => setAlarm(null),
  };
  const alarm = (_: Counter, { id }: EntityContext) => rung.push(id);
  const { clock, a, host, all, keys, seen } = await counters(scripts, { alarm });
  const ids = [...Array(40).keys()].map(String);
  await clock.until(Promise.all(ids.map((id) => all.get(id).run('set'))));
  await clock.until(Promise.all([all.get('0').run('cancel'), all.get('1').run('later')]));
  a.kill();
  await clock.elapse(5000);
  const b = host('b');
  await clock.elapse(4000);
  assert.equal([rung, seen.loads], [[], 40]);
  await clock.elapse(2000);
  assert.equal(rung.splice(0).sort(), ids.slice(2).sort());
  assert.is(b.all.metrics().loaded, 0);
  await clock.elapse(10_000);
  assert.equal([rung, await keys('alarm'), await keys('data')], [['1'], 0, 0]);
});

test('a new owner defers only the alarms of former owners, and only briefly', async () => {
  const rung: string[] = [];
  const alarm = (_: Counter, { id }: EntityContext) => rung.push(id);
  const scripts: Record<string, Script> = {
    soon: (_, { setAlarm }) => setAlarm(100),
    now: (_, { setAlarm }) => setAlarm(0),
  };
  const { clock, a, host, all } = await counters(scripts, { alarm });
  await clock.until(all.get('former').run('soon'));
  await clock.until(a.all.close());
  await clock.elapse(1000);
  await clock.until(host('b').all.ready());
  await clock.until(all.get('own').run('now'));
  await clock.elapse(20);
  assert.equal(rung, ['own']);
  await clock.elapse(600);
  assert.equal(rung, ['own', 'former']);
});

test('an alarm that throws rings again after growing pauses, and can set the next', async () => {
  const times: number[] = [];
  const alarm = (_: Counter, { setAlarm }: EntityContext) => {
    if (times.push(clock.monotonicMillis()) < 3) throw new Error('not yet');
    if (times.length < 5) setAlarm(0);
  };
  const { clock, x, seen } = await counters({ set: (_, { setAlarm }) => setAlarm(0) }, { alarm });
  await clock.until(x.run('set'));
  await clock.elapse(10_000);
  assert.equal(
    times.map((time) => time - (times[0] ?? 0)),
    [0, 1000, 3000, 3000, 3000],
  );
  assert.equal(
    seen.errors.map(({ cause }) => String(cause)),
    ['Error: not yet', 'Error: not yet'],
  );
});

test('an alarm that keeps throwing makes a call that commits alone only once', async () => {
  const alarm = async () => {
    await all.get('y').add(1, { commitAlone: true });
    await all.get('y').add(10);
    throw new Error('the mail is down');
  };
  const { clock, x, all } = await counters({ set: (_, { setAlarm }) => setAlarm(0) }, { alarm });
  await clock.until(x.run('set'));
  await clock.elapse(1_200_000);
  assert.is(await clock.until(all.get('y').read()), 1);
});

test('an idle entity leaves the memory, and a cleared one is loaded anew', async () => {
  const unloaded: number[] = [];
  const clear: Script = (_, { storage }) => {
    storage.deleteAll();
    for (const key of ['b/2', 'a', 'b/1']) storage.put(key, new Set(key));
    return [...storage.list('b/').keys()];
  };
  const more = { idleMillis: 1000, unload: ({ sum }: Counter) => unloaded.push(sum) };
  const { clock, a, x, keys } = await counters({ clear }, more);
  await clock.until(x.add(3));
  await clock.elapse(1100);
  assert.equal([a.all.metrics().loaded, unloaded], [0, [0, 3]]);
  assert.equal(await clock.until(x.run('clear')), ['b/1', 'b/2']);
  assert.equal([await clock.until(x.read()), await keys('data')], [0, 3]);
});

test('ids that begin alike have storages of their own', async () => {
  const size: Script = (_, { storage }) => storage.list().size;
  const { clock, all, a, host } = await counters({ size });
  const ids = ['x', 'x/', 'x/sum', 'x%2F', '\ufeffx'];
  await clock.until(Promise.all(ids.map((id) => all.get(id).add(1))));
  await clock.until(a.all.close());
  host('b');
  const sizes = await clock.until(Promise.all(ids.map((id) => all.get(id).run('size'))));
  assert.equal(sizes, [1, 1, 1, 1, 1]);
});

test('a method that the owner lacks fails, unless a deploy brings it', async () => {
  const { clock, a, host, x, fails } = await counters();
  const newer = { methods: { add, read: () => 0, run: () => 0, fresh: () => 'new' } };
  const fresh = (entity: object) => Reflect.get(entity, 'fresh')() as Promise<unknown>;
  assert.is((await fails(fresh(x))).code, 'NOT_FOUND');
  const b = host('b', newer);
  const calls = Promise.all([...'klmnopqr'].map((id) => fresh(b.all.get(id))));
  await clock.elapse(2000);
  await clock.until(a.all.close());
  assert.equal(new Set(await clock.until(calls)), new Set(['new']));
});

test('the error of a call says whether it may have been stored', async () => {
  const { stage, clock, a, all, x, fails } = await counters();
  stage.way = () => ({ backMillis: never });
  assert.is((await fails(x.add(1, { timeoutMillis: 3000 }))).code, 'TIMEOUT');
  const stop = new AbortController();
  const aborted = x.add(1, { signal: stop.signal });
  stop.abort('enough');
  assert.is(await aborted.catch((reason) => reason), 'enough');
  const pending = Promise.allSettled([x.add(1), x.add(1, { idempotencyKey: 'waits' })]);
  await clock.elapse(10);
  await clock.until(all.close());
  const ends = (await clock.until(pending)) as PromiseRejectedResult[];
  assert.equal(
    ends.map(({ reason }) => reason.code),
    ['DISCONNECTED', 'STOPPING'],
  );
  await clock.until(a.all.close());
  const alone = stage.start('e').client.entities<Counter, Methods>('counters');
  assert.is((await fails(alone.get('x').add(1))).code, 'UNREACHABLE');
});

test('what is beyond a limit, or wrong, is refused', async () => {
  let kept: EntityContext | undefined;
  const fill = (count: number, bytes: number): Script => {
    return (_, { storage }) => {
      for (let key = 0; key < count; key++) storage.put(`${key}`, new Uint8Array(bytes));
    };
  };
  const scripts: Record<string, Script> = {
    keep: (_, context) => {
      kept = context;
    },
    alarm: (_, { setAlarm }) => setAlarm(1),
    keys: fill(10_001, 0),
    bytes: fill(34, 999_000),
    value: fill(1, 1_000_001),
  };
  const { clock, client, all, x, fails } = await counters(scripts);
  for (const name of ['keys', 'bytes', 'value']) {
    assert.is(((await fails(x.run(name))).cause as QuorateError).code, 'TOO_LARGE', name);
  }
  assert.match((await fails(x.run('alarm'))).message, 'no function "alarm"');
  assert.is((await fails(x.run('x'.repeat(1_000_001)))).code, 'TOO_LARGE');
  assert.is((await fails(x.add(1, 2 as never))).code, 'BAD_REQUEST');
  await clock.until(x.run('keep'));
  assert.throws(() => kept?.storage.put('late', 1), /only while/);
  assert.throws(() => all.get(7 as never), /id must be text/);
  const methods = { toString: () => '' };
  assert.throws(() => client.entities('other', { load: () => 0, methods }), /name of a method/);
  assert.is(await Promise.resolve(x), x);
  for (let call = 0; call < 10_000; call++) x.read().catch(() => {});
  assert.is((await errorOf(x.read())).code, 'OVERLOADED');
});

test('a host that nobody can reach gives up its shards, until it can be reached', async () => {
  const { stage, clock, host, a, x, seen } = await counters();
  const b = host('b');
  const owners = async () => {
    await clock.elapse(3000);
    await clock.until(Promise.all([...'0123456789'].map((id) => a.all.get(id).read())));
    return [a, b].map(({ all }) => all.metrics().loaded > 0);
  };
  await clock.until(x.add(1));
  stage.unreachableMillis = (name) => (name === 'a' ? never : 0);
  assert.equal(await owners(), [false, true]);
  assert.equal(
    seen.errors.map(({ code }) => code),
    ['UNREACHABLE'],
  );
  stage.unreachableMillis = () => 0;
  assert.equal(await owners(), [true, true]);
  assert.is(await clock.until(x.read()), 1);
});

test.run();
