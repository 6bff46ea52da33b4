/**
 * What the console's server answers, and what it remembers of the past.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { silentLog } from '../../src/base/log.js';
import { Meters } from '../../src/base/meters.js';
import { EventStreams, type Reader } from '../../src/console/backend/event-streams.js';
import { LoadHistory } from '../../src/console/backend/load-history.js';
import type { Failure, Part } from '../../src/console/backend/messages.js';
import { Timeline } from '../../src/console/backend/timeline.js';
import { nodeClock } from '../../src/network/node-clock.js';
import type { ClusterStatus } from '../../src/wire/client/client-messages.js';
import { sample } from '../soak.js';
import { ZkClient } from '../zookeeper/zk-client.js';
import { ConsoleStage } from './console-stage.js';

const space = 'keys';

let stage: ConsoleStage;
test.before(async () => {
  stage = await ConsoleStage.start({ console: 'write' });
});
test.after(() => stage[Symbol.asyncDispose]());

/** The rows of all parts of a list. */
async function whole<Row>(part: (from: string) => Promise<Part<Row>>): Promise<readonly Row[]> {
  const rows: Row[] = [];
  for (let from: string | null = ''; from !== null; ) {
    const next: Part<Row> = await part(from);
    rows.push(...next.rows);
    from = next.next;
  }
  return rows;
}

test('a directory has its keys and the directories below it, without deleted ones', async () => {
  const keys = ['t/a', 't/a.', 't/a/1', 't/a/2/x', 't/a0', 't//', 't/gone', 't/void/1', 't0'];
  for (const key of keys) await stage.client.put(key, 'abc');
  for (const key of ['t/gone', 't/void/1']) await stage.client.delete(key);
  const { rows } = await stage.ask('directory', { space, prefix: 't/', from: '' });
  assert.equal(
    rows.map(({ key, prefix, count, bytes }) => `${key} ${prefix} ${count} ${bytes}`),
    ['null t// 1 0', 't/a null 0 3', 't/a. null 0 3', 'null t/a/ 2 0', 't/a0 null 0 3'],
  );
});

test('directories, exports and searches come in parts, with each key once', async () => {
  const keys = Array.from({ length: sample(3000, 100_000) }, (_, at) => `many/${1e6 + at}`);
  for (let at = 0; at < keys.length; at += 3000) {
    const put = (key: string) => stage.client.put(key, `${'.'.repeat(200)}Value ${key.at(-1)}`);
    await Promise.all(keys.slice(at, at + 3000).map(put));
  }
  const names = (rows: readonly { key: string | null }[]) => rows.map(({ key }) => key).join();
  const prefix = 'many/';
  assert.is(
    names(await whole((from) => stage.ask('directory', { space, prefix, from }))),
    keys.join(),
  );
  assert.is(
    names(await whole((from) => stage.ask('pairs', { space: 'keys', keys: [], prefix, from }))),
    keys.join(),
  );
  const search = (text: string) => whole((from) => stage.ask('search', { space, text, from }));
  assert.is(names(await search('vALUE 7')), keys.filter((key) => key.endsWith('7')).join());
  assert.equal(await search('Y/1000123'), [{ key: 'many/1000123', excerpt: null }]);
  assert.equal(await search('nowhere'), []);
});

test('a key has its versions until they are compacted', async () => {
  const { client } = stage;
  const { revision: first } = await client.put('h', Uint8Array.of(0, 255));
  await client.delete('h');
  const { revision: last } = await client.put('h', 'new');
  const sizes = async () =>
    (await stage.ask('key', { space, key: 'h' })).versions.map(({ bytes }) => bytes);
  assert.equal(await sizes(), [3, null, 2]);
  const value = { space, key: 'h', revision: first } as const;
  assert.is(await stage.ask('value', value), '\0\xff');
  await client.compact(last - 1);
  assert.equal(await sizes(), [3]);
  assert.is(await stage.status('/console/ask/value', value), 404);
});

test('a write happens only over what was seen, and keeps the lease', async () => {
  const { client } = stage;
  const { revision } = await client.put('w', 'old', { ttlMillis: 600_000 });
  const write = (value: string | null, expected: number) =>
    stage.json('/console/do/write', { space: 'keys', changes: [{ key: 'w', value, expected }] });
  for (const [value, expected] of [
    ['x', 0],
    ['x', revision - 1],
    [null, revision - 1],
  ] as const) {
    assert.is((await write(value, expected)).code, 'CONFLICT');
  }
  assert.is(await write('new', revision), `saved in revision ${revision + 1}`);
  assert.is((await stage.ask('key', { space, key: 'w' })).lease?.ttlMillis, 600_000);
});

test('the event stream brings each answer, and then only those that change', async () => {
  const read = await stage.follow(
    ['policy', {}],
    ['directory', { space, prefix: 'live/', from: '' }],
  );
  assert.match(await read('"at":0'), 'dead-after');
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
  const { rows } = await stage.ask('locks', {});
  assert.equal(
    rows.map(({ kind, name, holders, length }) => `${kind} ${name} ${holders} ${length}`),
    ['election boss 1 1', 'etcd jobs/x 1 2', 'lock pool 2 1'],
  );
  assert.equal(
    rows[1]?.places.map(({ lease }) => lease),
    ['000000000000000b', '000000000000000a'],
  );
});

test('znodes are listed by their parents, and their paths are UTF-8', async () => {
  const zk = await ZkClient.connect(stage.address);
  const children = Array.from({ length: 250 }, (_, at) => `/é/${1000 + at}`);
  await Promise.all(['/é', ...children].map((path) => zk.call({ op: 'create', path, data: 'd' })));
  zk.close();
  const list = (prefix: string) =>
    whole((from) => stage.ask('directory', { space: 'znodes', prefix, from }));
  const key = '/\xc3\xa9';
  assert.equal((await list('/')).at(-1), { key, prefix: `${key}/`, count: 250, bytes: 1 });
  assert.is((await list(`${key}/`)).length, 250);
  assert.is(await stage.ask('value', { space: 'znodes', key, revision: 0 }), 'd');
});

test('znodes are exported with all below them, and changed all or not at all', async () => {
  const space = 'znodes';
  const write = (...changes: readonly (readonly [string, string | null, number | null])[]) =>
    stage.json('/console/do/write', {
      space,
      changes: changes.map(([key, value, expected]) => ({ key, value, expected })),
    });
  const below = (prefix: string) =>
    whole((from) => stage.ask('pairs', { space, keys: [], prefix, from }));
  const shown = async () => (await below('/e/')).map(({ key, value }) => `${key}=${value}`).sort();
  assert.match(await write(['/e/a/b', '1', 0], ['/e-x/y', '2', 0], ['/e0/y', '3', 0]), 'saved');
  const before = ['/e/a/b=1', '/e/a=', '/e='];
  assert.equal(await shown(), before);
  const revision = (await below('/e/a/b/'))[0]?.revision ?? 0;
  for (const [code, ...change] of [
    ['CONFLICT', '/e/a/b', '', 0],
    ['CONFLICT', '/e/a/b', null, revision - 1],
    ['CONFLICT', '/e/a', null, null],
    ['NOT_FOUND', '/e/none', null, null],
    ['NOT_FOUND', '/e'.repeat(11), '', 0],
    ['BAD_REQUEST', 'e', '', 0],
    ['BAD_REQUEST', '/', 'x', 0],
    ['BAD_REQUEST', '/zookeeper/config', 'x', null],
    ['BAD_REQUEST', '/e/\xff', '', 0],
  ] as const) {
    assert.is((await write(['/e/new/child', '', 0], change)).code, code, String(change));
    assert.equal(await shown(), before);
  }
  await write(['/e/a/b', null, revision], ['/e/a', 'last', revision]);
  assert.equal(await shown(), ['/e/a=last', '/e=']);
  await write(['/queue/n0000000001', '', 0]);
  const zk = await ZkClient.connect(stage.address);
  assert.is((await zk.call({ op: 'create', path: '/queue/n', flags: 2 })).error, 0);
  zk.close();
});

test('a followed answer with very long keys is an error, and does not end the server', async () => {
  const streams = new EventStreams(nodeClock, (error) => error as Failure);
  const answer = () => new Array(200).fill('\0'.repeat(1024 * 1024));
  const event = await new Promise<string>((resolve) => {
    const write = (bytes: Buffer) => String(bytes).startsWith('data:') && resolve(String(bytes));
    const response = {
      req: { socket: { once: () => {} } },
      writableLength: 0,
      write,
      end: () => {},
    };
    const access = { isAdmitted: () => true, contextFor: () => ({}) };
    streams.add({ response, followed: [[{ answer }]], ...access } as unknown as Reader);
  });
  streams.stop();
  assert.match(event, 'TOO_LARGE');
});

test('the timeline is limited, counts a flood, and notes the disks of others', () => {
  const timeline = new Timeline(nodeClock);
  const log = timeline.tee(silentLog);
  log.error({ code: 'ENOSPC' }, 'the disk is full');
  log.debug({}, 'client connected');
  for (let peer = 0; peer < 5000; peer++) log.warn({ peer }, 'handshake rejected');
  for (const disk of ['well', 'slow', 'slow']) {
    const members = [{ memberId: 2, name: 'b', disk, health: 'alive' }];
    timeline.look({ members, self: { memberId: 1 } } as unknown as ClusterStatus);
  }
  assert.equal(
    timeline.events.map(({ text, detail, count }) => `${text}|${detail}|${count}`),
    [
      'The disk is full|code: ENOSPC|1',
      'Handshake rejected|peer: 4999|5000',
      'The disk of b is slow||1',
    ],
  );
  for (let n = 0; n < 5000; n++) log.info({ n }, 'something');
  assert.is(timeline.events.length, 1000);
});

test('the load is kept for six hours, and a spike outlasts the joining of samples', () => {
  const meters = new Meters(nodeClock);
  const history = new LoadHistory(meters);
  const meter = meters.protocol('batch')('write');
  for (let at = 0; at < 5000; at++) {
    meter.started += 50;
    for (let n = 0; n < 50; n++) meter.durations.add(at === 4000 ? 900 : 1.5);
    const time = at * 5000;
    history.add({ time, monotonicMillis: time, revision: at, appliedIndex: at, dataBytes: 7 });
  }
  const samples = history.recent(360);
  const { requests, latency50 } = samples[0]!;
  assert.equal([samples.length, requests, latency50], [360, 10, 1.5]);
  assert.is(samples.filter(({ latency99 }) => latency99! > 512).length, 1);
  assert.equal(history.timeOf(4000, 0), { time: 4000 * 5000, isBefore: false });
  assert.equal(history.timeOf(3, 0), { time: (5000 - 4320) * 5000, isBefore: true });
});

test.run();
