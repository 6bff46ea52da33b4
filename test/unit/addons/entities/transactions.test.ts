/**
 * What is stored together with a method: its calls, its sends and its `also`. In virtual time.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { EntityContext } from '../../../../src/addons/entities/entity-shapes.ts';
import { asText } from '../../../../src/service/client/values.ts';
import { shardKeysOf } from '../../../../src/service/proto/client/shard-keys.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { error } from '../../../support/client/world.ts';
import { add, type Counter, counters, never, type Script } from './counters.ts';

const planned = (): never => {
  throw new Error('planned');
};

test('a throw undoes the calls of a method, apart from those that commit alone', async () => {
  const { clock, all, x, fails, keys } = await counters({
    async fail(_, { send, also }, all) {
      await all.get('y').add(1);
      await all.get('z').add(2, { commitAlone: true });
      send(all.get('y')).add(4);
      also([{ put: 'entities/counters//index/1', value: '' }]);
      planned();
    },
  });
  await fails(x.run('fail'));
  const sums = Promise.all([all.get('y').read(), all.get('z').read()]);
  assert.equal(
    [await clock.until(sums, 50), await keys('inbox'), await keys('index')],
    [[0, 2], 0, 0],
  );
});

test('an error is not told if it may rest on the step of a former owner', async () => {
  let runs = 0;
  const failOnce: Script = async (_, __, all) => {
    await all.get('y').add(1);
    runs += 1;
    if (runs > 1) return 'repeated';
    await a.client.delete(shardKeysOf('entities/counters').shard(shardOfY));
    return planned();
  };
  const { clock, a, client, all, x } = await counters({ failOnce });
  const shardOfY = client.shards('entities/counters', { count: 256 }).shardOf('y');
  assert.is(await clock.until(x.run('failOnce')), 'repeated');
  assert.is(await clock.until(all.get('y').read()), 1);
});

test('a method that is repeated after a crash counts its calls once', async () => {
  const callIds: string[] = [];
  const twice: Script = async (_, { callId }, all) => {
    const sums = [await all.get('y').add(1), await all.get('y').add(callIds.length + 1)];
    if (callIds.push(callId) === 1) await new Promise(() => a.kill());
    return sums;
  };
  const { clock, a, host, x } = await counters({ twice });
  const sums = x.run('twice');
  await clock.elapse(100);
  host('b');
  assert.equal(await clock.until(sums), [1, 3]);
  assert.equal(await clock.until(x.run('twice')), [4, 7]);
  assert.equal([callIds.length, new Set(callIds).size, callIds[0]], [3, 2, callIds[1]]);
});

for (const length of [1, 2, 3]) {
  test(`a call through ${length} entities back to the first fails at once`, async () => {
    const round: Script = (_, { id }, all) => all.get(`${(Number(id) + 1) % length}`).run('round');
    const { clock, all, fails } = await counters({ round });
    const began = clock.monotonicMillis();
    assert.match((await fails(all.get('0').run('round'))).message, /wait for itself.*use send/);
    assert.ok(clock.monotonicMillis() - began < 50);
  });
}

test('a call to oneself that nobody awaits is reported, whenever its method returns', async () => {
  const { clock, x, seen, sleep } = await counters({
    soon: (_, { id }, all) => void all.get(id).add(1),
    late: (_, { id }, all) => {
      void all.get(id).add(1);
      return sleep(100);
    },
  });
  await clock.until(Promise.all([x.run('soon'), x.run('late')]));
  assert.equal([await clock.until(x.read()), seen.errors.length], [0, 2]);
  assert.is(seen.errors[0]?.message, seen.errors[1]?.message);
});

test('a call that commits alone fails at an entity that its caller holds', async () => {
  const { x, fails } = await counters({
    both: async (_, __, all) => [
      await all.get('y').add(1),
      await all.get('y').add(1, { commitAlone: true }),
    ],
  });
  assert.match((await fails(x.run('both'))).message, 'wait for itself');
});

for (const commitAlone of [false, true]) {
  test(`of methods that wait in a ring, one runs again; commitAlone: ${commitAlone}`, async () => {
    let runs = 0;
    const pass: Script = async (_, { id }, all) => {
      runs += 1;
      await sleep(10);
      await all.get(`${(Number(id) + 1) % 3}`).add(1, { commitAlone });
    };
    const { clock, all, sleep } = await counters({ pass });
    const ring = [...'012'].map((id) => all.get(id));
    await clock.until(Promise.all(ring.map((entity) => entity.run('pass'))), 2000);
    const sums = await clock.until(Promise.all(ring.map((entity) => entity.read())));
    assert.equal([sums, runs], [[1, 1, 1], 4]);
  });
}

test('two transactions that hold what the other needs have one loser', async () => {
  let runs = 0;
  const cross: Script = async (_, { id }, all) => {
    runs += 1;
    for (const to of id === 'x' ? 'pq' : 'qp') await Promise.all([all.get(to).add(1), sleep(20)]);
  };
  const { clock, all, x, sleep } = await counters({ cross });
  await clock.until(Promise.all([x.run('cross'), all.get('y').run('cross')]), 2000);
  assert.equal([await clock.until(all.get('p').read()), runs], [2, 3]);
});

test('a call builds neither on one that has timed out, nor on one whose caller threw', async () => {
  const { clock, all, x, sleep } = await counters({
    slow: (counter, context) => sleep(300).then(() => add(counter, 100, context)),
    bad: (_, __, all) => all.get('y').add(10).then(planned),
    async outer(_, __, all) {
      await all.get('y').add(1);
      await errorOf(all.get('z').run('bad'));
      await errorOf(all.get('y').run('slow', { timeoutMillis: 50 }));
      return all.get('y').add(1);
    },
  });
  assert.is(await clock.until(x.run('outer')), 2);
  assert.is(await clock.until(all.get('y').read(), 50), 2);
});

test('parallel branches that write one entity run again, one after another', async () => {
  const { clock, all, x } = await counters({
    via: (_, __, all) => all.get('y').add(1),
    diamond: (_, __, all) => Promise.all([all.get('p').run('via'), all.get('q').run('via')]),
  });
  assert.equal(await clock.until(x.run('diamond'), 500), [1, 2]);
  assert.is(await clock.until(all.get('y').read(), 50), 2);
});

test('a held entity that hears nothing serves others, and the late commit fails', async () => {
  let runs = 0;
  const slow: Script = async (_, __, all) => {
    const sum = await all.get('y').add(1);
    runs += 1;
    if (runs === 1) await sleep(5000);
    return sum;
  };
  const { stage, clock, all, x, sleep } = await counters({ slow });
  stage.way = (message) => ('notices' in message ? { thereMillis: never } : {});
  const outer = x.run('slow');
  await clock.elapse(100);
  assert.is(await clock.until(all.get('y').add(10), 3500), 10);
  assert.equal([await clock.until(outer), await clock.until(all.get('y').read())], [11, 11]);
});

test('the alarm that a nested call sets rings after the commit', async () => {
  const scripts: Record<string, Script> = {
    set: (_, { setAlarm }) => setAlarm(-5),
    outer: (_, __, all) => Promise.all([all.get('y').run('set'), sleep(1000)]),
  };
  const alarm = (counter: Counter, context: EntityContext) => add(counter, 1, context);
  const { clock, all, x, sleep } = await counters(scripts, { alarm });
  await clock.until(x.run('outer'));
  await clock.elapse(100);
  assert.is(await clock.until(all.get('y').read()), 1);
});

test('the idempotency key of a nested call holds in its transaction, and after it', async () => {
  const once = { idempotencyKey: 'k' };
  const { clock, all, x } = await counters({
    twice: async (_, __, all) => [await all.get('y').add(1, once), await all.get('y').add(1, once)],
  });
  assert.equal(await clock.until(x.run('twice')), [1, 1]);
  assert.is(await clock.until(all.get('y').add(1, once)), 1);
});

test('a host that may not store its calls fails the call, and goes on serving', async () => {
  const { stage, clock, all, x, fails } = await counters({
    via: (_, __, all) => all.get('y').add(1),
  });
  stage.cluster.fate = (command) =>
    command.op === 'txn' && command.compares.length > 1 ? error('PERMISSION_DENIED') : 'done';
  const { code, message } = await fails(x.run('via'));
  assert.equal([code, message.includes('commitAlone')], ['PERMISSION_DENIED', true]);
  assert.equal(await clock.until(Promise.all([x.add(1), all.get('y').read()]), 50), [1, 0]);
});

test('the operations of all calls are stored together, or a refusal undoes all', async () => {
  const note: Script = (_, { id, also }) =>
    also([{ put: 'last', value: id }, { add: 'count', amount: 1 }, { append: id }]);
  const { clock, client, all, x, fails } = await counters({
    note,
    both: (counter, context, all) =>
      all
        .get('y')
        .run('note')
        .then(() => note(counter, context, all)),
    async refused(_, { also }, all) {
      await all.get('y').add(1);
      also([{ append: 'late', expectSeq: 1 }]);
    },
  });
  await clock.until(x.run('both'));
  assert.is((await fails(x.run('refused'))).code, 'CONFLICT');
  const { keys } = await clock.until(client.range({ from: 'count', to: 'd' }));
  const { records } = await clock.until(client.read());
  assert.equal(
    keys.map(({ value }) => asText(value)),
    ['2'],
  );
  assert.equal(
    records.map(({ data }) => asText(data)),
    ['y', 'x'],
  );
  assert.is(await clock.until(all.get('y').read(), 50), 0);
});

test('sends run once and in order, also to oneself and after a delay', async () => {
  const { clock, all, x, keys } = await counters({
    many(_, { send, id }, all) {
      send(all.get('y'), { delayMillis: 5000 }).add(1000);
      for (let count = 0; count < 100; count++) send(all.get('y'), { delayMillis: -1 }).add(1);
      send(all.get('y')).run('double');
      send(all.get(id)).add(7);
    },
    double: (counter, context) => add(counter, counter.sum, context),
  });
  await clock.until(x.run('many'));
  await clock.elapse(1000);
  assert.equal(await clock.until(Promise.all([x.read(), all.get('y').read()])), [7, 200]);
  await clock.elapse(5000);
  assert.equal([await clock.until(all.get('y').read()), await keys('inbox')], [1200, 0]);
});

test('a send that throws backs off, and delays only the later sends of its sender', async () => {
  const times: number[] = [];
  const { clock, all, x, seen } = await counters({
    shaky: () => times.push(clock.monotonicMillis()) < 4 && planned(),
    first(_, { send }, all) {
      send(all.get('y')).run('shaky');
      send(all.get('y')).add(1);
    },
    second: (_, { send }, all) => send(all.get('y')).add(10),
  });
  await clock.until(x.run('first'));
  await clock.until(all.get('z').run('second'));
  await clock.elapse(6000);
  assert.is(await clock.until(all.get('y').read()), 10);
  await clock.elapse(2000);
  assert.is(await clock.until(all.get('y').read()), 11);
  assert.equal(
    times.map((time) => Math.round((time - (times[0] ?? 0)) / 1000)),
    [0, 1, 3, 7],
  );
  assert.match(seen.errors[0]?.message ?? '', 'the sent method "run" of "y"');
});

test.run();
