/**
 * What the console's server answers, and what it remembers of the past.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { clusterLoad } from '../../../src/addons/console/backend/cluster-load.ts';
import { LoadHistory } from '../../../src/addons/console/backend/load-history.ts';
import type { ResponseOf } from '../../../src/addons/console/page/server.ts';
import type { Change, Space } from '../../../src/addons/console/page/stored.ts';
import { Meters } from '../../../src/core/base/metrics/meters.ts';
import { nodeClock } from '../../../src/core/base/node-clock.ts';
import { textBytes } from '../../../src/core/base/text/byte-text.ts';
import type { Locks_Queue } from '../../../src/proto/generated/quorate/console/v1/console.ts';
import { sample } from '../../soak.ts';
import { ConsoleStage } from '../../support/console/console-stage.ts';
import { ZkClient } from '../../support/zookeeper/zk-client.ts';

// The page's own code makes the calls. This is what it needs of a browser.
const storage = { getItem: () => null };
const { fetch } = globalThis;
for (const [name, value] of Object.entries({
  document: { addEventListener: () => {} },
  localStorage: storage,
  sessionStorage: storage,
  fetch: (path: string, init: RequestInit) => fetch(`http://${stage.address}${path}`, init),
})) {
  Object.defineProperty(globalThis, name, { value });
}
const { call } = await import('../../../src/addons/console/page/server.ts');
const stored = await import('../../../src/addons/console/page/stored.ts');
const { signal } = new AbortController();

let stage: ConsoleStage;
test.before(async () => {
  stage = await ConsoleStage.start({ console: 'write' });
});
test.after(() => stage[Symbol.asyncDispose]());

type Entry = Readonly<Partial<Record<'key' | 'prefix' | 'count' | 'value_bytes', string>>>;

/** The entries of all parts of a directory. */
async function list(prefix: string, znodes = false): Promise<readonly Entry[]> {
  const entries: Entry[] = [];
  for (let from = ''; from !== undefined;) {
    const part = await stage.json('/v1/list-directory?text', { prefix, znodes, from });
    entries.push(...part.entries);
    from = part.next;
  }
  return entries;
}

/** The hits of all parts of a search. */
async function search(space: Space, text: string, prefix = '') {
  const request = { text: textBytes(text), prefix: textBytes(prefix), withValues: text === '' };
  const hits: ResponseOf<'search'>['hits'][number][] = [];
  for await (const part of stored.search(space, request, signal)) hits.push(...part.hits);
  return hits;
}

/** The line of a write, or its error. */
function write(space: Space, ...changes: readonly (readonly [string, string | null, number])[]) {
  const all = changes.map(([key, value, expected]): Change => ({ key, value, expected }));
  return stored.write(space, all).catch(({ code, message }) => code ?? message);
}

test('a directory has its keys and the directories below it, without deleted ones', async () => {
  const keys = ['t/a', 't/a.', 't/a/1', 't/a/2/x', 't/a0', 't//', 't/gone', 't/void/1', 't0'];
  for (const key of keys) await stage.client.put(key, 'abc');
  for (const key of ['t/gone', 't/void/1']) await stage.client.delete(key);
  const { entries } = await stage.ask('list_directory', { prefix: 't/' });
  assert.equal(
    entries.map(
      ({ key, prefix, count, value_bytes: bytes }: Entry) =>
        `${key ?? null} ${prefix ?? null} ${count ?? 0} ${bytes ?? 0}`,
    ),
    ['null t// 1 0', 't/a null 0 3', 't/a. null 0 3', 'null t/a/ 2 0', 't/a0 null 0 3'],
  );
});

test('directories, exports and searches come in parts, with each key once', async () => {
  const keys = Array.from({ length: sample(3000, 100_000) }, (_, at) => `many/${1e6 + at}`);
  for (let at = 0; at < keys.length; at += 3000) {
    const put = (key: string) => stage.client.put(key, `${'.'.repeat(200)}Value ${key.at(-1)}`);
    await Promise.all(keys.slice(at, at + 3000).map(put));
  }
  const names = (rows: readonly { key?: string }[]) => rows.map(({ key }) => key).join();
  assert.is(names(await list('many/')), keys.join());
  assert.is(names(await search('keys', '', 'many/')), keys.join());
  assert.is(names(await search('keys', 'vALUE 7')), keys.filter((key) => key.endsWith('7')).join());
  const hits = await search('keys', 'Y/1000123');
  assert.equal(
    hits.map(({ key, excerpt }) => [key, excerpt]),
    [['many/1000123', null]],
  );
  assert.equal(await search('keys', 'nowhere'), []);
});

test('a key has its versions until they are compacted', async () => {
  const { client } = stage;
  const { revision: first } = await client.put('h', Uint8Array.of(0, 255));
  await client.delete('h');
  const { revision: last } = await client.put('h', 'new');
  const sizes = async () =>
    (await stage.ask('get_versions', { key: 'h' })).versions.map(({ bytes = null }) => bytes);
  assert.equal(await sizes(), ['3', null, '2']);
  const get = () => call('get', { key: textBytes('h'), revision: first });
  assert.is((await get()).keys[0]?.value, '\0\xff');
  await client.compact(last - 1);
  assert.equal(await sizes(), ['3']);
  assert.is(await get().catch(({ code }) => code), 'COMPACTED');
});

test('a write happens only over what was seen, and keeps the lease', async () => {
  const { client } = stage;
  const { revision } = await client.put('w', 'old', { ttlMillis: 600_000 });
  assert.match(await write('keys', ['w', 'x', 0]), 'exists already');
  for (const [value, expected] of [
    ['x', revision - 1],
    [null, revision - 1],
  ] as const) {
    assert.match(await write('keys', ['w', value, expected]), 'someone has changed it');
  }
  assert.is(await write('keys', ['w', 'new', revision]), `saved in revision ${revision + 1}`);
  const lease = (await call('get', { key: textBytes('w') })).keys[0]?.lease;
  assert.is((await stage.ask('get_lease', { lease })).ttl_millis, '600000');
});

test('a deletion can be repeated after a part of it is done', async () => {
  const [a, b] = [await stage.client.put('d/a', ''), await stage.client.put('d/b', '')];
  await stage.client.delete('d/a');
  assert.match(await write('keys', ['d/a', null, a.revision], ['d/b', null, b.revision]), 'saved');
  assert.is(await stage.client.get('d/b'), null);
});

test('the event stream brings each answer, and then only those that change', async () => {
  const read = await stage.follow({ get_policy: {} }, { list_directory: { prefix: 'live/' } });
  assert.match(await read('get_policy'), 'dead-after');
  await stage.client.put('live/one', '');
  const later = await read('live/one');
  assert.match(later, 'live/one');
  assert.not.match(later, 'dead-after');
});

test("the queues of locks and elections are found, also those of etcd's clients", async () => {
  const { client } = stage;
  await using _lock = await client.lock('pool', { holders: 2 });
  await using _leader = await client.elect('boss', 'ann');
  // The order of their keys is not the order of the queue.
  for (const id of [0xb, 0xa]) {
    await stage.json('/v3/lease/grant', { ID: id, TTL: 600 });
    await stage.json('/v3/kv/put', { key: btoa(`jobs/x/${id.toString(16)}`), lease: id });
  }
  const rows: readonly Locks_Queue[] = (await stage.ask('get_locks')).queues;
  assert.equal(
    rows.map(({ kind, name, holders, length }) => `${kind} ${name} ${holders} ${length}`),
    ['election boss 1 1', 'etcd jobs/x 1 2', 'lock pool 2 1'],
  );
  assert.equal(
    rows[1]?.waiters.map(({ lease }) => lease),
    ['11', '10'],
  );
});

test('znodes are listed by their parents, and their paths are UTF-8', async () => {
  const zk = await ZkClient.connect(stage.address);
  const children = Array.from({ length: 250 }, (_, at) => `/é/${1000 + at}`);
  await Promise.all(['/é', ...children].map((path) => zk.call({ op: 'create', path, data: 'd' })));
  zk.close();
  const entry = { key: '/é', prefix: '/é/', count: '250', value_bytes: '1' };
  assert.equal((await list('/', true)).at(-1), entry);
  assert.is((await list('/é/', true)).length, 250);
  assert.is((await stored.read('znodes', '/\xc3\xa9', signal))?.value, 'd');
});

test('znodes are exported with all below them, and changed all or not at all', async () => {
  const space = 'znodes';
  const below = (prefix: string) => search(space, '', prefix);
  const shown = async () => (await below('/e/')).map(({ key, value }) => `${key}=${value}`).sort();
  assert.match(
    await write(space, ['/e/a/b', '1', 0], ['/e-x/y', '2', 0], ['/e0/y', '3', 0]),
    'saved',
  );
  const before = ['/e/a/b=1', '/e/a=', '/e='];
  assert.equal(await shown(), before);
  const revision = (await below('/e/a/b/'))[0]?.revision ?? 0;
  for (const [code, ...change] of [
    ['CONFLICT', '/e/a/b', '', 0],
    ['CONFLICT', '/e/a/b', null, revision - 1],
    ['CONFLICT', '/e/a', null, revision],
    ['NOT_FOUND', '/e/none', null, 0],
    ['NOT_FOUND', '/e'.repeat(11), '', 0],
    ['BAD_REQUEST', 'e', '', 0],
    ['BAD_REQUEST', '/', 'x', 0],
    ['BAD_REQUEST', '/zookeeper/config', 'x', 0],
    ['BAD_REQUEST', '/e/\xff', '', 0],
  ] as const) {
    assert.is(await write(space, ['/e/new/child', '', 0], change), code, String(change));
    assert.equal(await shown(), before);
  }
  await write(space, ['/e/a/b', null, revision], ['/e/a', 'last', revision]);
  assert.equal(await shown(), ['/e/a=last', '/e=']);
  await write(space, ['/queue/n0000000001', '', 0]);
  const zk = await ZkClient.connect(stage.address);
  assert.is((await zk.call({ op: 'create', path: '/queue/n', flags: 2 })).error, 0);
  zk.close();
});

test('a followed answer with very long keys is an error, and does not end the server', async () => {
  const keys = [...'123456789'].map((digit) => `long/${digit}${'\0'.repeat(1024 * 1024)}`);
  for (const key of keys) await stage.client.put(key, '');
  assert.is((await stage.update('list_directory', { prefix: 'long/' })).error.code, 'TOO_LARGE');
});

test('the load is kept for six hours, and a spike outlasts the joining of samples', () => {
  const meters = new Meters(nodeClock);
  const history = new LoadHistory(meters);
  const meter = meters.protocol('batch')('write');
  for (let at = 0; at < 5000; at++) {
    meter.started += 50;
    for (let n = 0; n < 50; n++) meter.durations.add(at === 4000 ? 900 : 1.5);
    const time = at * 5000;
    const state = { revision: at, appliedIndex: at, dataBytes: 7, isCurrent: at !== 4500 };
    history.add({ time, monotonicMillis: time, ...state });
  }
  const samples = history.recent(360);
  const { requests, latency50 } = samples[0]!;
  assert.equal([samples.length, requests, latency50], [360, 10, 1.5]);
  assert.is(samples.filter(({ latency99 }) => latency99! > 512).length, 1);
  assert.equal(history.timeOf(4000, 0), { time: 4000 * 5000, isBefore: false });
  assert.ok(history.timeOf(4501, 0).isBefore, 'the server was catching up');
  assert.equal(history.timeOf(3, 0), { time: (5000 - 4320) * 5000, isBefore: true });
});

test('the load of the cluster has the requests of all servers, also of younger ones', () => {
  const samplesOf = (requests: readonly number[], latency99: number | null) =>
    requests.map((count, time) => ({
      time,
      requests: count,
      errors: 1,
      entries: 5,
      latency99,
      isPartial: false,
    }));
  const servers = [samplesOf([0, 0, 0], null), samplesOf([9, 10, 20, 30], 4), samplesOf([1], 7)];
  // Servers of 0.3.0 answer with their samples alone.
  const answers = servers.map((samples, at) => ({
    samples,
    server: `s${at}`,
    members: [],
    measuredMillis: 0,
  }));
  assert.equal(
    clusterLoad(answers, [], 1).samples.map((one) => [
      one.time,
      one.requests,
      one.errors,
      one.entries,
      one.latency99,
      one.isPartial,
    ]),
    [
      [-1, 9, 1, 5, 4, true],
      [0, 10, 2, 5, 4, true],
      [1, 20, 2, 5, 4, true],
      [2, 31, 3, 5, 7, false],
    ],
  );
});

test.run();
