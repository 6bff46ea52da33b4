/**
 * Single runs of methods: their end, their time limit, their crashes, and the commits that they
 * share. Also the keys and the room of results. In virtual time.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { EntityContext } from '../../../../src/addons/entities/entity-shapes.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { add, type Counter, counters, type Methods, never, type Script } from './counters.ts';

const tooMuch: Script = (_, { storage }) => {
  for (const key of 'abcde') storage.put(key, new Uint8Array(999_000));
};

test('the context of a method ends with it, and that of load serves later methods', async () => {
  const kept: EntityContext[] = [];
  const load = (context: EntityContext) => {
    kept[0] = context;
    return { sum: 0 };
  };
  const scripts: Record<string, Script> = {
    keep: (_, context) => void kept.push(context),
    ofLoad: () => kept[0]?.storage.put('a', 1),
    ofMethod: () => kept[1]?.storage.put('b', 1),
  };
  const { clock, x, fails, keys } = await counters(scripts, { load });
  await clock.until(Promise.all([x.run('keep'), x.run('ofLoad')]));
  assert.match((await fails(x.run('ofMethod'))).message, 'has ended');
  assert.is(await keys('data'), 1);
});

test('at its time limit a run stores nothing, makes no calls, and frees its entity', async () => {
  const later: unknown[] = [];
  const hang: Script = async (counter, context, all) => {
    add(counter, 1, context);
    await all.get('y').add(1);
    await sleep(6000);
    later.push(context.signal.aborted, (await errorOf(all.get('y').add(1))).code);
  };
  const { clock, all, x, fails, sleep } = await counters({ hang }, { runMillisMax: 5000 });
  assert.match((await fails(x.run('hang'))).message, /"run" of "x".*within 5000 ms/);
  await clock.elapse(2000);
  assert.equal(await clock.until(Promise.all([x.read(), all.get('y').read()]), 50), [0, 0]);
  assert.equal(later, [true, 'BAD_REQUEST']);
});

for (const kind of ['call', 'nested', 'alarm', 'send']) {
  test(`a ${kind} that crashes two hosts is held back, and its neighbours are not`, async () => {
    let crashes = 0;
    const crash = async () => {
      await sleep(10);
      crashes += 1;
      [...stage.programs.values()].findLast(({ name }) => name !== 'f')?.kill();
      await new Promise(() => {});
    };
    const scripts: Record<string, Script> = {
      call: crash,
      nested: (_, __, all) => all.get('y').run('call'),
      alarm: (_, { setAlarm }) => setAlarm(0),
      send: (_, { send }, all) => send(all.get('y')).run('call'),
      innocent: (counter, context) => sleep(30).then(() => add(counter, 1, context)),
    };
    const { stage, clock, host, all, x, seen, sleep } = await counters(scripts, { alarm: crash });
    const ends = Promise.allSettled([
      x.run(kind),
      ...[...'pqr'].map((id) => all.get(id).run('innocent')),
    ]);
    for (const name of 'bc') {
      await clock.elapse(500);
      host(name);
      await clock.elapse(6000);
    }
    const [bad, ...others] = await clock.until(ends);
    assert.match(
      bad?.status === 'rejected' ? bad.reason.message : seen.errors[0]?.message,
      'held back',
    );
    assert.equal([crashes, others], [2, Array(3).fill({ status: 'fulfilled', value: 1 })]);
  });
}

for (const place of ['its own host', 'another set']) {
  test(`an alarm whose call has crashed ${place} waits until it is rung`, async () => {
    let [tries, isFixed] = [0, false];
    const crash = async () => {
      await sleep(10);
      if (isFixed) return;
      [...stage.programs.values()].findLast(({ name }) => name !== 'f')?.kill();
      await new Promise(() => {});
    };
    const alarm = () => {
      tries += 1;
      return all.get('y').run('crash', { timeoutMillis: 60_000 });
    };
    const scripts: Record<string, Script> = { crash, set: (_, { setAlarm }) => setAlarm(0) };
    const { stage, clock, host, client, all, x, sleep } = await counters(scripts, { alarm });
    const own = place === 'its own host' ? 'counters' : 'timers';
    if (own === 'counters') await clock.until(x.run('set'));
    else {
      const set = (_: unknown, __: unknown, { setAlarm }: EntityContext) => setAlarm(0);
      const timers = client.entities(own, {
        load: () => ({}),
        methods: { set },
        alarm,
        onError() {},
      });
      await clock.until(timers.get('x').set(null));
    }
    for (const name of 'bc') {
      await clock.elapse(500);
      host(name);
      await clock.elapse(6000);
    }
    const triesBefore = tries;
    await clock.elapse(60_000);
    assert.is(tries, triesBefore);
    isFixed = true;
    await clock.until(client.ringEntity(own, 'x'));
    assert.is((await clock.until(client.showEntity(own, 'x'))).alarm, null);
  });
}

test('a slow method does not delay the other entities of a shard that is to move', async () => {
  const { clock, a, host, all, x, sleep } = await counters({ slow: () => sleep(20_000) });
  const slow = x.run('slow');
  await clock.elapse(100);
  host('b');
  void a.client.close();
  await clock.elapse(100);
  // This id has the shard of "x".
  assert.is(await clock.until(all.get('y389').add(1), 1000), 1);
  await clock.until(slow);
});

test('an alarm whose commit is refused backs off as after a throw', async () => {
  const times: number[] = [];
  const alarm = (counter: Counter, context: EntityContext) =>
    times.push(clock.monotonicMillis()) && tooMuch(counter, context, all);
  const { clock, all, x } = await counters({ set: (_, { setAlarm }) => setAlarm(0) }, { alarm });
  await clock.until(x.run('set'));
  await clock.elapse(10_000);
  assert.equal(
    times.map((time) => time - (times[0] ?? 0)),
    [0, 1000, 3000, 7000],
  );
});

test('many calls of one entity share a commit, and only a refused one fails', async () => {
  const { stage, clock, x } = await counters({
    refused: (counter, context) => {
      add(counter, 100, context);
      context.also([{ append: '', expectSeq: 9 }]);
    },
  });
  await clock.until(x.add(0));
  const before = stage.cluster.applied.length;
  const sums = await clock.until(Promise.all(Array.from({ length: 64 }, () => x.add(1))));
  assert.equal(
    sums,
    Array.from({ length: 64 }, (_, at) => at + 1),
  );
  assert.is(stage.cluster.applied.slice(before).filter(({ op }) => op === 'txn').length, 1);
  const mixed = Promise.all([
    x.add(1),
    errorOf(x.run('refused')).then(({ code }) => code),
    x.add(1),
  ]);
  assert.equal(await clock.until(mixed), [65, 'CONFLICT', 66]);
});

test('a slow call does not delay the result of the call before it', async () => {
  const { clock, x, sleep } = await counters({ slow: () => sleep(5000).then(() => 'done') });
  const [fast, slow] = [x.add(1), x.run('slow')];
  assert.is(await clock.until(fast, 50), 1);
  assert.is(await clock.until(slow), 'done');
});

test('calls that have shared a commit get their outcomes from the next owner', async () => {
  const { clock, a, host, x, next } = await counters({
    odd: (counter, context) => (counter.sum % 2 ? Promise.reject() : add(counter, 100, context)),
  });
  next({ backMillis: never });
  void x.add(1);
  const failure = errorOf(x.run('odd')).then(({ code }) => code);
  const ends = Promise.all([failure, x.read(), x.add(1)]);
  await clock.elapse(100);
  a.kill();
  host('b');
  assert.equal(
    [await clock.until(ends), await clock.until(x.read())],
    [['HANDLER_FAILED', 1, 2], 2],
  );
});

test('an idempotency key belongs to one user and one method, also without a write', async () => {
  const { stage, clock, x } = await counters();
  const once = { idempotencyKey: 'k' };
  const as = (user: string, call: () => Promise<number>) => {
    Object.assign(stage.programs.get('f') ?? {}, { user });
    return clock.until(call());
  };
  for (const _ of ['first', 'repeated']) {
    const read = () => x.read(undefined, once);
    const sums = [
      await as('ann', () => x.add(1, once)),
      await as('ann', read),
      await as('bob', () => x.add(1, once)),
    ];
    assert.equal(sums, [1, 1, 2]);
  }
});

test('an object with private fields is refused wherever it goes, unlike public ones', async () => {
  class Hidden {
    readonly #items = ['tea'];
    get size() {
      return this.#items.length;
    }
  }
  class Open {
    readonly items = ['tea'];
  }
  const { clock, x, fails } = await counters({
    hidden: (_, { storage }) => storage.put('cart', [new (class extends Hidden {})()]),
    asResult: () => new Hidden(),
    asArgument: (_, __, all) => all.get('y').add(new Hidden() as never),
    asSend: (_, { send }, all) => send(all.get('y')).add(new Hidden() as never),
    open: (_, { storage }) => [storage.put('cart', new Open()), storage.get('cart')][1],
  });
  for (const script of ['hidden', 'asResult', 'asArgument', 'asSend']) {
    assert.match((await fails(x.run(script))).message, 'private fields', script);
  }
  assert.equal(await clock.until(x.run('open')), { items: ['tea'] });
});

test('deleteAll keeps the alarm and later writes, and names no deleted key', async () => {
  const scripts: Record<string, Script> = {
    fill(_, { storage, setAlarm }) {
      for (let key = 0; key < 500; key++) storage.put(`${key}`, key);
      setAlarm(100_000);
    },
    clear(_, { storage }) {
      storage.deleteAll();
      for (const key of ['25', '250', '\uffff', '😀']) storage.put(key, 1);
    },
  };
  const { stage, clock, x, keys } = await counters(scripts, { alarm: () => {} });
  await clock.until(x.run('fill'));
  await clock.until(x.run('clear'));
  const last = stage.cluster.applied.findLast((command) => command.op === 'txn');
  assert.equal([last?.op === 'txn' && last.success.length, await keys('data')], [10, 5]);
});

test('a result that replaces another does not count again, however long that goes on', async () => {
  const large: Script = (counter, context) => new Uint8Array(600_000 + add(counter, 1, context));
  const { clock, x } = await counters({ large }, { resultBytesMax: 1_500_000 });
  for (let call = 0; call < 6; call++) {
    await clock.until(x.run('large'));
    await clock.elapse(16_000);
  }
  assert.is(await clock.until(x.read()), 6);
});

test('the sets that a program only calls share their calls, and close one by one', async () => {
  const { clock, client, all, fails } = await counters();
  const other = client.entities<Counter, Methods>('counters');
  assert.equal(
    await clock.until(Promise.all([other.get('x').add(1), all.get('x').add(1)])),
    [1, 2],
  );
  assert.is(other.metrics().callsTotal, 3);
  await other.close();
  await clock.elapse(2000);
  assert.equal(
    [(await fails(other.get('x').read())).code, await clock.until(all.get('x').read())],
    ['STOPPING', 2],
  );
});

test.run();
