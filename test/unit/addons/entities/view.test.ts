/**
 * What an operator sees of entities: the sets, the pages, the stuck ones, one entity, and the
 * errors of its methods. In virtual time.
 */

import { inspect } from 'node:util';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { viewText } from '../../../../src/addons/entities/cli/view-text.ts';
import type { EntityContext } from '../../../../src/addons/entities/entity-shapes.ts';
import type { ListEntitiesOptions } from '../../../../src/addons/entities/entity-view-shapes.ts';
import { namesOf } from '../../../../src/addons/entities/names.ts';
import { add, type Counter, counters, type Script } from './counters.ts';

const set = 'counters';
const day = 86_400_000;
const names = namesOf(set);
const hang = () => new Promise(() => {});

function lineWithTheBug(): never {
  throw new TypeError('no total');
}

test('what is stored is listed and shown while no host runs', async () => {
  const fill: Script = (_, { storage, setAlarm, send }, all) => {
    storage.put('tags', new Set([1n]));
    storage.put('sum', 52);
    setAlarm(day);
    send(all.get('a/b %'), { delayMillis: 2 * day }).add(3);
  };
  const { clock, client, a, all } = await counters({ fill }, { alarm() {} });
  await clock.until(all.get('a/b %').run('fill'));
  const numbers = { name: set, values: 2, alarms: 1, sends: 1 };
  const hosts = [{ name: 'a', shards: 256 }];
  assert.equal(await clock.until(client.entitySets()), [{ ...numbers, hosts, unownedShards: 0 }]);
  await clock.until(a.all.close());
  assert.equal(await clock.until(client.entitySets()), [
    { ...numbers, hosts: [], unownedShards: 256 },
  ]);
  const { entities } = await clock.until(client.listEntities(set));
  assert.equal(entities, [{ id: 'a/b %', problems: [] }]);
  const view = await clock.until(client.showEntity(set, 'a/b %'));
  assert.is(inspect(view.storage), "Map(2) { 'sum' => 52, 'tags' => Set(1) { 1n } }");
  assert.equal([view.owner, view.activity, view.sendCount], [null, null, 1]);
  const inDays = (at?: number | null) => Math.round(((at ?? 0) - clock.wallMillis()) / day);
  assert.equal([inDays(view.alarm?.at), inDays(view.sends[0]?.at)], [1, 2]);
  assert.equal([view.sends[0]?.method, view.sends[0]?.argument], ['add', 3]);
});

test('the sets are found behind sets with similar names, and among foreign keys', async () => {
  const { clock, client } = await counters();
  const keys = ['a//data/1/k', 'a/b//data/1/k', 'a0//data/1/k', 'é//data/1/k', 'foreign', '//x'];
  await clock.until(Promise.all(keys.map((key) => client.put(`entities/${key}`, ''))));
  const found = (await clock.until(client.entitySets())).map(({ name }) => name);
  assert.equal(found, ['a', 'a/b', 'a0', set, 'é']);
});

test('pages have each entity once, and an entity with many keys costs one read', async () => {
  const { clock, client, stage } = await counters();
  const ids = ['a', 'a!', 'a b', 'a/', 'a0', 'ab', 'b', 'ü'];
  const puts = (id: string) =>
    Array.from({ length: 600 }, (_, at) => ({ put: names.data(id) + at, value: '' }));
  for (const id of ids) await clock.until(client.txn({ do: puts(id) }));
  await clock.until(client.put(`${names.allData}%zz/k`, ''));
  const list = async (options: ListEntitiesOptions) => {
    const found: string[] = [];
    for (let after: string | null | undefined; after !== null;) {
      const page = await clock.until(client.listEntities(set, { ...options, after }));
      found.push(...page.entities.map(({ id }) => id));
      after = page.next;
    }
    return found.sort();
  };
  assert.equal(await list({ limit: 3 }), ids.toSorted());
  assert.equal(await list({ limit: 2, prefix: 'a' }), ids.slice(0, 6).sort());
  assert.equal(await list({ prefix: 'a', limit: 1000 }), ids.slice(0, 6).sort());
  assert.equal(await list({ prefix: 'ü' }), ['ü']);
  const behind = await clock.until(client.listEntities(set, { prefix: 'a', after: 'b' }));
  assert.equal(behind.entities, []);
  const before = stage.cluster.asked.length;
  await clock.until(client.listEntities(set, { limit: 2, prefix: 'a' }));
  assert.is(stage.cluster.asked.length - before, 3);
});

test('a value that somebody has overwritten is named, and the others show', async () => {
  const { clock, client, x } = await counters();
  await clock.until(x.add(1));
  const keys = [names.data('x'), `${names.data('x')}other`];
  for (const key of keys) await clock.until(client.put(key, 'some text'));
  const { storage, damagedKeys, alarm } = await clock.until(client.showEntity(set, 'x'));
  assert.equal([[...storage], damagedKeys, alarm], [[['sum', 1]], keys, null]);
});

test('a hanging method shows with what it awaits, what it holds, and what waits', async () => {
  const outer: Script = async (counter, context, all) => {
    add(counter, 1, context);
    await all.get('held').add(1);
    await all.get('y').run('hang');
  };
  const { clock, client, x, a } = await counters({ outer, hang });
  void x.run('outer').catch(() => {});
  await clock.elapse(100);
  for (const call of [a.all.get('x').add(1), a.all.get('x').add(2)]) call.catch(() => {});
  const stuck = async () => (await clock.until(client.listEntities(set, { stuck: true }))).entities;
  assert.equal(await stuck(), []);
  await clock.elapse(12_000);
  assert.equal(await stuck(), [
    { id: 'held', problems: ['the method "run" of "x" of "counters" has held it for 12 s'] },
    { id: 'x', problems: ['the method "run" has run for 12 s'] },
    { id: 'y', problems: ['the method "run" has run for 12 s'] },
  ]);
  const { activity, storage, owner } = await clock.until(client.showEntity(set, 'x'));
  assert.equal([owner, storage.size], ['a', 0]);
  assert.equal(activity?.running?.awaits, [{ set, id: 'y', method: 'run' }]);
  assert.equal(activity?.waiting, [{ method: 'add', calls: 2 }]);
});

test('an entity that is held through another one names the outermost task', async () => {
  const start: Script = (_, { setAlarm }) => setAlarm(0);
  const inner: Script = (_, __, all) => all.get('held').add(1).then(hang);
  const alarm = (): Promise<unknown> => a.all.get('y').run('inner');
  const { clock, client, all, a } = await counters({ start, inner }, { alarm });
  await clock.until(all.get('a b').run('start'));
  await clock.elapse(2000);
  const view = await clock.until(client.showEntity(set, 'held'));
  assert.equal(view.activity?.heldBy, { set, id: 'a b', method: null });
  const words =
    /by the alarm of "a b" of "counters"\n +see: quorate entities show counters 'a b'$/m;
  assert.match(viewText(view, 0), words);
});

test('failing alarms and sends are stuck, and their errors outlast their host', async () => {
  const start: Script = (_, { setAlarm, send }, all) => {
    setAlarm(0);
    send(all.get('y') as unknown as { typo(): void }).typo();
  };
  const later: Script = (_, { setAlarm }) => setAlarm(60_000);
  const { clock, client, x, a, all, seen } = await counters(
    { start, later },
    { alarm: lineWithTheBug },
  );
  await clock.until(Promise.all([x.run('start'), all.get('z').run('later')]));
  await clock.elapse(2500);
  await clock.until(a.all.close());
  await clock.elapse(80_000);
  const page = (after?: string) =>
    clock.until(client.listEntities(set, { stuck: true, limit: 2, after }));
  const problems = [
    { id: 'x', problems: ['its alarm fails'] },
    { id: 'y', problems: ['a send to it fails'] },
  ];
  assert.equal(await page(), { entities: problems, next: 'y', warnings: [] });
  assert.equal((await page('y')).entities, [{ id: 'z', problems: ['its alarm is overdue'] }]);
  const ofX = await clock.until(client.showEntity(set, 'x'));
  assert.match(ofX.lastError?.stack ?? '', /^TypeError: no total\n +at \S*lineWithTheBug .*$/);
  const ofY = await clock.until(client.showEntity(set, 'y'));
  assert.equal([ofX.alarm?.failures, ofY.sends[0]?.failures], [2, 2]);
  assert.match(ofY.lastError?.message ?? '', /"typo" .* no such method.*entities drop/);
  const report = seen.errors.find(({ message }) => message.includes('typo'));
  assert.not.match(inspect(report), /^ +at /m);
});

test('the last error says whether a later run of the same task has succeeded', async () => {
  let isBroken = true;
  const start: Script = (_, { setAlarm }) => setAlarm(0);
  const alarm = () => assert.not(isBroken, 'broken');
  const { clock, client, x } = await counters({ start }, { alarm });
  const shown = async () => viewText(await clock.until(client.showEntity(set, 'x')), 0);
  await clock.until(x.run('start'));
  await clock.elapse(2000);
  await clock.until(x.add(1));
  assert.match(await shown(), /^last error .*\)\n.*broken/m);
  isBroken = false;
  await clock.until(client.ringEntity(set, 'x', { due: true }));
  assert.match(await shown(), /^last error .*; a later run has succeeded\n.*broken/m);
});

test('a bug keeps its stack at the host, and is reported once in a while', async () => {
  const refuse = () => Promise.reject(new Error('no money'));
  const { clock, client, x, all, fails, seen } = await counters({
    bug: lineWithTheBug,
    refuse,
    pass() {},
  });
  for (const _ of [1, 2, 3]) assert.not.match(inspect(await fails(x.run('bug'))), 'lineWithTheBug');
  await clock.elapse(11_000);
  await fails(all.get('y').run('refuse'));
  assert.is(seen.errors.length, 1);
  assert.match(inspect(seen.errors[0]), 'lineWithTheBug');
  assert.not.match(inspect(seen.errors[0]), /src.(?:client|addons)/);
  await clock.until(Promise.all([x.read(), all.get('y').run('pass')]));
  await clock.elapse(70_000);
  const { entities } = await clock.until(client.listEntities(set, { stuck: true }));
  assert.equal(entities, [
    { id: 'x', problems: ['its last call of "run" has failed: TypeError: no total'] },
  ]);
  const { lastError, activity } = await clock.until(client.showEntity(set, 'x'));
  assert.match(lastError?.stack ?? '', 'lineWithTheBug');
  assert.is(activity?.isLoaded, false);
});

test('a failed call is stuck only after a fault, which another refusal leaves', async () => {
  const refuse = () => Promise.reject(new Error('no money'));
  const self: Script = (_, { id }, all) => all.get(id).read();
  const refused: Script = (_, { also }) => also([{ add: 'text', amount: 1 }]);
  const scripts: Record<string, Script> = { hang, refuse, self, refused };
  const run = (counter: Counter, name: string, context: EntityContext): unknown =>
    scripts[name]?.(counter, context, all);
  const methods = { run, add: () => assert.unreachable('no money') as never, read: () => 0 };
  const { clock, client, all, fails } = await counters({}, { methods, runMillisMax: 1000 });
  await clock.until(client.put('text', 'no number'));
  for (const name of ['hang', 'refuse', 'refused', 'self']) await fails(all.get(name).run(name));
  await fails(all.get('hang').add(1));
  const { entities } = await clock.until(client.listEntities(set, { stuck: true }));
  const rows = entities.map(({ id, problems }) => `${id}: ${problems}`).join('\n');
  assert.equal(
    entities.map(({ id }) => id),
    ['hang', 'refused', 'self'],
  );
  assert.match(rows, /^hang: its last call of "run" has failed: it has reached its time limit$/m);
  assert.match(rows, /^refused: .*: the cluster has refused its commit with [A-Z_]+$/m);
  assert.match(rows, /^self: .*: it has awaited its own entity$/m);
  const { lastError } = await clock.until(client.showEntity(set, 'refuse'));
  assert.match(lastError?.message ?? '', 'no money');
});

test('the stack of a nested call that has failed begins where it was awaited', async () => {
  const refuse = () => Promise.reject(new Error('no money'));
  const outer: Script = async (_, { id }, all) => {
    await all.get(`${id} inner`).run(id, { timeoutMillis: 1000 });
  };
  const { clock, client, all, fails } = await counters({ outer, refuse, hang });
  for (const id of ['refuse', 'hang']) {
    await fails(all.get(id).run('outer'));
    const stack = (await clock.until(client.showEntity(set, id))).lastError?.stack ?? '';
    assert.match(stack, /at async \S*outer .*view\.test\.ts/);
    assert.not.match(stack, /src.(?:service|addons)/);
  }
});

test('a caller gets the own properties of an error, as far as they can be sent', async () => {
  const deep = Array(95)
    .fill(0)
    .reduce((inner) => [inner], 0);
  const unfit = { deep, large: 'x'.repeat(5000), retry() {} };
  const fit = { name: 'Refusal', code: 'NO_MONEY', lacking: 5n, at: new Date(0) };
  const refuse = () => Promise.reject(Object.assign(new Error('no'), unfit, fit));
  const { x, fails } = await counters({ refuse });
  const { cause } = await fails(x.run('refuse'));
  assert.equal({ ...(cause as object) }, fit);
});

test('a host without the topic, or a silent one, is named, and what is stored shows', async () => {
  const { clock, client, x, a, fails } = await counters();
  await clock.until(x.add(1));
  a.handlers.delete(names.operatorTopic);
  const { storage, warning } = await clock.until(client.showEntity(set, 'x'));
  assert.is(storage.get('sum'), 1);
  assert.match(warning ?? '', /^a takes no requests of operators: upgrade .* 0\.3\.0/);
  assert.is((await fails(client.deleteEntity(set, 'x'))).code, 'UPGRADE_PENDING');
  a.handlers.set(names.operatorTopic, hang);
  const { warnings } = await clock.until(client.listEntities(set, { stuck: true }));
  assert.match(warnings.join(), /^a gave no answer/);
});

test('each request about a set without hosts and keys says that there is no such set', async () => {
  const { clock, client, fails } = await counters();
  const requests = [
    () => client.listEntities('counter'),
    () => client.listEntities('counter', { stuck: true }),
    () => client.showEntity('counter', 'x'),
    () => client.cancelEntity('counter', 'x'),
    () => client.ringEntity('counter', 'x'),
    () => client.reloadEntity('counter', 'x'),
    () => client.deleteEntity('counter', 'x'),
    () => client.dropSends('counter', 'x', 'add'),
  ];
  for (const request of requests) {
    const { code, message } = await fails(request());
    assert.match(`${code} ${message}`, 'NOT_FOUND there is no set "counter"');
  }
  assert.equal((await clock.until(client.listEntities(set))).entities, []);
});

test.run();
