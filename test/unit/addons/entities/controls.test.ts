/**
 * An operator cancels, rings, reloads and deletes entities, and drops sends, beside transactions,
 * commits and timers that are under way. In virtual time.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { EntityContext } from '../../../../src/addons/entities/entity-shapes.ts';
import { namesOf } from '../../../../src/addons/entities/names.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { add, type Counter, counters, never, type Script } from './counters.ts';

const set = 'counters';
const day = 86_400_000;
const hang = () => new Promise(() => {});
const briefly = { timeoutMillis: 1000 };

test('a cancelled run stores nothing, and neither do the calls that it has awaited', async () => {
  let signal: AbortSignal | undefined;
  const stuck: Script = async (counter, context, all) => {
    ({ signal } = context);
    add(counter, 1, context);
    context.send(all.get('z')).add(1);
    await all.get('y').add(1);
    await hang();
  };
  const { clock, client, x, all, keys } = await counters({ stuck });
  const failing = errorOf(x.run('stuck'));
  await clock.elapse(5000);
  const run = await clock.until(client.cancelEntity(set, 'x'));
  assert.equal([run?.kind, run?.method, signal?.aborted], ['call', 'run', true]);
  assert.match((await clock.until(failing)).message, 'an operator has cancelled it');
  const sums = Promise.all([...'xyz'].map((id) => all.get(id).read()));
  assert.equal([await clock.until(sums, 100), await keys('data')], [[0, 0, 0], 0]);
  assert.is(await clock.until(client.cancelEntity(set, 'x')), null);
});

test('a cancelled nested call throws in its caller, and a held entity keeps its step', async () => {
  const outer: Script = async (_, _context, all) => {
    await all.get('held').add(1);
    return (await errorOf(all.get('y').run('hang'))).code;
  };
  const { clock, client, x, all, fails } = await counters({ outer, hang });
  const result = x.run('outer');
  await clock.elapse(500);
  const { code, message } = await fails(client.cancelEntity(set, 'held'));
  assert.is(code, 'CONFLICT');
  assert.match(message, /"run" of "x" .* holds it; .* quorate entities cancel counters x$/);
  await clock.until(client.cancelEntity(set, 'y'));
  assert.is(await clock.until(result), 'HANDLER_FAILED');
  assert.is(await clock.until(all.get('held').read()), 1);
});

test('a run can be cancelled while it keeps its shard from moving', async () => {
  const { clock, client, x, a, host } = await counters({ hang });
  const failing = errorOf(x.run('hang'));
  await clock.elapse(100);
  host('b');
  const closed = a.all.close();
  await clock.elapse(2000);
  assert.is((await clock.until(client.cancelEntity(set, 'x')))?.method, 'run');
  await clock.until(Promise.all([failing, closed]), 2000);
});

for (const op of ['reloadEntity', 'deleteEntity', 'ringEntity'] as const) {
  test(`${op} waits for the transaction that holds the entity, or does nothing`, async () => {
    const outer: Script = async (_, _context, all) => {
      await all.get('x').add(1);
      await sleep(3000);
      return all.get('x').add(1);
    };
    const { clock, client, x, all, fails, sleep } = await counters({ outer });
    await clock.until(x.add(10));
    const result = all.get('y').run('outer');
    await clock.elapse(100);
    const { code, message } = await fails(client[op](set, 'x', briefly));
    assert.is(code, 'CONFLICT');
    assert.match(message, /^nothing was done to "x" .* "run" of "y" of "counters" has held it/);
    assert.is(await clock.until(result), 12);
    assert.is(await clock.until(x.read()), 12);
    const second = all.get('y').run('outer');
    await clock.elapse(100);
    await clock.until<unknown>(client[op](set, 'x', { timeoutMillis: 10_000 }));
    assert.is(await clock.until(second), 14);
    assert.is(await clock.until(x.read()), op === 'deleteEntity' ? 0 : 14);
  });
}

test('a reload finds a forgotten put, and loses no write that is on its way', async () => {
  const forget: Script = (counter) => ++counter.sum;
  const { clock, client, x, a, stage } = await counters({ forget });
  await clock.until(x.run('forget'));
  await clock.until(client.reloadEntity(set, 'x'));
  assert.is(await clock.until(x.read()), 0);
  const fates = ['lost'] as const;
  let count = 0;
  stage.cluster.fate = ({ op }) => (op === 'txn' ? (fates[count++] ?? 'done') : 'done');
  const first = x.add(1);
  await clock.elapse(5);
  const reloaded = client.reloadEntity(set, 'x', { timeoutMillis: 20_000 });
  await clock.elapse(5);
  const second = a.all.get('x').add(1);
  assert.equal(await clock.until(Promise.all([first, second, reloaded])), [1, 2, undefined]);
});

test('ring runs the alarm and the sends by their times, and not what they begin', async () => {
  const order: string[] = [];
  const plan: Script = (_, { send, setAlarm }, all) => {
    setAlarm(2 * day);
    send(all.get('x'), { delayMillis: 3 * day }).run('third');
    send(all.get('x'), { delayMillis: day }).run('first');
    send(all.get('y'), { delayMillis: day }).add(1);
  };
  const third: Script = (_, { send }, all) => {
    order.push('third');
    send(all.get('x'), { delayMillis: day }).run('first');
  };
  const alarm = (_: Counter, { setAlarm }: EntityContext) => setAlarm(order.push('alarm') * day);
  const scripts = { plan, third, first: () => order.push('first') };
  const { clock, client, x, keys } = await counters(scripts, { alarm });
  await clock.until(x.run('plan'));
  assert.equal(await clock.until(client.ringEntity(set, 'x'), 100), { alarm: true, sends: 2 });
  assert.equal(order, ['first', 'alarm', 'third']);
  assert.equal([await keys('alarm'), await keys('inbox')], [1, 2]);
  assert.equal(await clock.until(client.ringEntity(set, 'z')), { alarm: false, sends: 0 });
});

test('ring waits for the sends that are under way, and runs none of them twice', async () => {
  const many: Script = (_, { send }, all) => {
    for (let count = 0; count < 200; count++) send(all.get('y')).run('slow');
  };
  const slow: Script = async (counter, context) => add(counter, (await sleep(1)) ?? 1, context);
  const { clock, client, x, all, sleep, keys } = await counters({ many, slow });
  await clock.until(x.run('many'));
  await clock.elapse(10);
  await clock.until(Promise.all([client.ringEntity(set, 'y'), client.ringEntity(set, 'y')]));
  assert.is(await keys('inbox'), 0);
  await clock.elapse(1000);
  assert.is(await clock.until(all.get('y').read()), 200);
});

test('ring tells of a failure after it has run the rest, and ends a pause', async () => {
  let isBroken = true;
  const picky: Script = () => assert.not(isBroken, 'broken');
  const start: Script = (_, { send }, all) => {
    send(all.get('y')).run('picky');
    send(all.get('y'), { delayMillis: day }).add(1);
  };
  const next: Script = (_, { send }, all) => send(all.get('y')).add(10);
  const { clock, client, x, all, fails } = await counters({ picky, start, next });
  await clock.until(x.run('start'));
  await clock.elapse(130_000);
  const { code, cause } = await fails(client.ringEntity(set, 'y'));
  assert.equal([code, (cause as Error).message], ['HANDLER_FAILED', 'broken']);
  assert.is(await clock.until(all.get('y').read()), 1);
  isBroken = false;
  assert.equal(await clock.until(client.ringEntity(set, 'y')), { alarm: false, sends: 1 });
  await clock.until(x.run('next'));
  await clock.elapse(100);
  assert.is(await clock.until(all.get('y').read()), 11);
});

test('ring with due repeats what has failed, and leaves later timers alone', async () => {
  let isBroken = true;
  const picky = () => assert.not(isBroken, 'broken');
  const start: Script = (_, { send, setAlarm }, all) => {
    setAlarm(0);
    send(all.get('x'), { delayMillis: 30 * day }).add(100);
    send(all.get('y')).run('picky');
    send(all.get('y')).add(1);
  };
  const later: Script = (_, { setAlarm }) => setAlarm(30 * day);
  const { clock, client, x, all, keys } = await counters({ picky, start, later }, { alarm: picky });
  await clock.until(Promise.all([x.run('start'), all.get('y').run('later')]));
  await clock.elapse(130_000);
  isBroken = false;
  const retry = (id: string) => clock.until(client.ringEntity(set, id, { due: true }));
  assert.equal(await retry('x'), { alarm: true, sends: 0 });
  assert.equal(await retry('y'), { alarm: false, sends: 2 });
  assert.equal(await retry('x'), { alarm: false, sends: 0 });
  await clock.elapse(100);
  assert.equal(await clock.until(Promise.all([x.read(), all.get('y').read()])), [0, 1]);
  assert.equal([await keys('alarm'), await keys('inbox')], [1, 1]);
});

test('ring with the option due waits for a send, and not for the alarm that it sets', async () => {
  const start: Script = (_, { send }, all) => send(all.get('y')).run('arm');
  const arm: Script = async (counter, context) => {
    await sleep(500);
    add(counter, 1, context);
    context.setAlarm(day);
  };
  const { clock, client, x, sleep } = await counters({ start, arm }, { alarm() {} });
  for (const [sum, headStartMillis] of [0, 100].entries()) {
    await clock.until(x.run('start'));
    await clock.elapse(headStartMillis);
    assert.is((await clock.until(client.ringEntity(set, 'y', { due: true }))).alarm, false);
    const { storage, alarm, sendCount } = await clock.until(client.showEntity(set, 'y'));
    assert.equal([storage.get('sum'), sendCount], [sum + 1, 0]);
    assert.ok(alarm);
  }
});

test('ring runs an alarm that is held back, under a mark', async () => {
  let crashes = 0;
  const marks: number[] = [];
  const alarm = async (counter: Counter, context: EntityContext) => {
    if (++crashes > 2) return void marks.push(add(counter, 1, context), await countMarks());
    current.kill();
    clock.after(1, () => {
      current = host(`${'abc'[crashes]}`);
    });
    await hang();
  };
  const start: Script = (_, { setAlarm }) => setAlarm(100);
  const { clock, client, x, a, host, keys } = await counters({ start }, { alarm });
  const countMarks = async () =>
    (await client.range({ prefix: `entities/${set}//running/` })).count;
  let current = a;
  await clock.until(x.run('start'));
  await clock.elapse(30_000);
  assert.is((await clock.until(client.showEntity(set, 'x'))).alarm?.isHeldBack, true);
  const before = await keys('running');
  const rung = await clock.until(client.ringEntity(set, 'x', { due: true }));
  assert.equal(rung, { alarm: true, sends: 0 });
  assert.equal([marks, await keys('running'), await keys('alarm')], [[1, before + 1], before, 0]);
});

test('delete takes the values, the alarm and the sends, and needs no load', async () => {
  const fill: Script = (counter, context, all) => {
    add(counter, 1, context);
    context.setAlarm(day);
    for (let at = 0; at < 2500; at++) context.send(all.get('x'), { delayMillis: day + at }).add(1);
    context.send(all.get('y'), { delayMillis: day }).add(1);
  };
  const { clock, client, x, keys, seen } = await counters({ fill }, { alarm() {} });
  await clock.until(x.run('fill'));
  await clock.until(client.reloadEntity(set, 'x'));
  assert.is(await clock.until(client.deleteEntity(set, 'x')), true);
  assert.equal([await keys('data'), await keys('alarm'), await keys('inbox')], [0, 0, 1]);
  assert.equal([seen.loads, await clock.until(client.deleteEntity(set, 'x'))], [1, false]);
});

test('a call that is repeated after a deletion gets its first result', async () => {
  const { clock, client, x, next } = await counters();
  next({ backMillis: never });
  const call = x.add(5);
  await clock.elapse(100);
  await clock.until(client.deleteEntity(set, 'x'));
  assert.equal([await clock.until(call), await clock.until(x.read())], [5, 0]);
});

test('a send that fails while it is dropped stays away, and those behind it go on', async () => {
  const start: Script = (_, { send }, all) => {
    for (const _ of [1, 2]) send(all.get('y')).run('bad');
    send(all.get('y')).add(1);
  };
  const bad = () => sleep(500).then(() => Promise.reject(new Error('never')));
  const { clock, client, x, all, sleep, keys } = await counters({ start, bad });
  await clock.until(x.run('start'));
  await clock.elapse(100);
  assert.is(await clock.until(client.dropSends(set, 'y', 'run')), 2);
  await clock.elapse(100);
  assert.equal([await clock.until(all.get('y').read()), await keys('inbox')], [1, 0]);
});

test('a request is not repeated when it is in doubt, and a former owner does nothing', async () => {
  const { clock, client, x, a, next, fails } = await counters();
  await clock.until(x.add(1));
  next({ backMillis: never });
  const doubt = fails(client.deleteEntity(set, 'x'));
  assert.match((await doubt).message, 'may still take effect');
  await clock.until(x.add(2));
  next({ thereMillis: 20_000 });
  await fails(client.deleteEntity(set, 'x'));
  await clock.until(client.delete({ prefix: `shards/${namesOf(set).shards}//shard/` }));
  await clock.elapse(20_000);
  assert.is(await clock.until(x.read()), 2);
  await clock.until(a.all.close());
  assert.match((await fails(client.deleteEntity(set, 'x'))).message, 'no program hosts the set');
});

test.run();
