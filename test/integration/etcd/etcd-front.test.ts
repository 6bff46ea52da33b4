/**
 * etcd's API on the port of a server: what a client of etcd sees, by gRPC and by JSON.
 */

import { mkdtempSync, rmSync } from 'node:fs';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { MessageType, Writable } from '../../../src/core/wire/protobuf.ts';
import * as clusterProto from '../../../src/proto/generated/etcdserverpb/cluster.ts';
import * as kvProto from '../../../src/proto/generated/etcdserverpb/kv.ts';
import * as leaseProto from '../../../src/proto/generated/etcdserverpb/lease.ts';
import * as electionProto from '../../../src/proto/generated/v3electionpb/election.ts';
import * as lockProto from '../../../src/proto/generated/v3lockpb/lock.ts';
import type { Server } from '../../../src/service/server/server.ts';
import { EtcdClient } from '../../support/etcd/etcd-client.ts';
import { createTestServer } from '../../support/server/test-server.ts';

const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text));
const textOf = (value: Uint8Array | undefined): string => Buffer.from(value ?? []).toString();

const range = [kvProto.RangeRequest, kvProto.RangeResponse] as const;
const put = [kvProto.PutRequest, kvProto.PutResponse] as const;
const grant = [leaseProto.LeaseGrantRequest, leaseProto.LeaseGrantResponse] as const;
const watch = [kvProto.WatchRequest, kvProto.WatchResponse] as const;

interface Context {
  directory: string;
  server: Server;
  address: string;
  client: EtcdClient;
}

const test = suite<Context>('etcd');

test.before(async (context) => {
  context.directory = mkdtempSync(join(tmpdir(), 'quorate-etcd-'));
  const data = join(context.directory, 'data');
  const settings = {
    watchProgressNotifyInterval: 100,
    allowHost: ['Allowed.example'],
    maxTxnOps: 500,
    maxRequestBytes: 3_100_000,
  };
  context.server = await createTestServer({ data, ...settings });
  context.address = context.server.addresses[0] as string;
  context.client = new EtcdClient(context.address);
});

test.after(async ({ directory, server, client }) => {
  client.close();
  await server.stop();
  rmSync(directory, { recursive: true });
});

test('an empty store has a size, because etcdctl divides by it', async ({ client }) => {
  const status = [kvProto.Empty, clusterProto.StatusResponse] as const;
  assert.ok((await client.call('Maintenance/Status', status, {})).messages[0]?.dbSize);
});

test('a key is written and read, and the header tells the revision', async ({ client }) => {
  const written = await client.call('KV/Put', put, { key: bytes('a'), value: bytes('1') });
  const revision = written.messages[0]?.header?.revision ?? 0;
  assert.ok(revision > 1);
  const { messages: answers } = await client.call('KV/Range', range, { key: bytes('a') });
  assert.is(answers[0]?.header?.revision, revision);
  assert.is(textOf(answers[0]?.kvs[0]?.value), '1');
  assert.is(answers[0]?.kvs[0]?.mod_revision, revision);
});

test('a range of any size comes whole, and shows one revision', async ({ client, address }) => {
  const value = new Uint8Array(1_000_000);
  const write = (name: string) => client.call('KV/Put', put, { key: bytes(`big/${name}`), value });
  for (const name of 'abcdefghij') await write(name);
  const all = { key: bytes('big/'), range_end: bytes('big0') };
  const read = async (request: Writable<kvProto.RangeRequest>): Promise<string> => {
    const [answer] = (await client.call('KV/Range', range, { ...all, ...request })).messages;
    const names = answer?.kvs.map(({ key }) => textOf(key).slice(4)).join('');
    const isOld = answer?.kvs.every((kv) => kv.mod_revision <= (answer.header?.revision ?? 0));
    return `${names} ${answer?.count} ${answer?.more} ${isOld}`;
  };
  let isReading = true;
  const writer = (async () => {
    while (isReading) await client.call('KV/Put', put, { key: bytes('big/j') });
  })();
  const answers = await Promise.all(
    [{}, { limit: 9 }, { limit: 6, sort_order: 2 as const }].map(read),
  );
  isReading = false;
  await writer;
  assert.equal(answers, [
    'abcdefghij 10 false true',
    'abcdefghi 10 true true',
    'jihgfe 10 true true',
  ]);
  const asJson = await json(address, '/v3/kv/range?text', { key: 'big/', range_end: 'big0' });
  assert.is(JSON.parse(asJson.body).kvs.length, 10);
  assert.is(
    await read({ sort_target: 3, sort_order: 2, max_create_revision: 1e6 }),
    'jihgfedcba 10 false true',
  );
});

test('a range that is sent in parts is one message, in both APIs', async ({ client, address }) => {
  const names = Array.from({ length: 400 }, (_, n) => `parts/${1000 + n}`);
  const valueOfKey = (key: string): string => key.repeat(key.endsWith('77') ? 9000 : 90);
  const success = names.map((key) => ({
    request_put: { key: bytes(key), value: bytes(valueOfKey(key)) },
  }));
  await client.call('KV/Txn', [kvProto.TxnRequest, kvProto.TxnResponse], { success });
  const expected = names.map((key) => [key, valueOfKey(key)]);
  const all = { key: bytes('parts/'), range_end: bytes('parts0') };
  const { messages } = await client.call('KV/Range', range, all);
  const pairs = messages.map(({ kvs }) => kvs.map((kv) => [textOf(kv.key), textOf(kv.value)]));
  assert.equal(pairs, [expected]);
  for (const [path, request, list] of [
    ['/v3/kv/range?text', { key: 'parts/', range_end: 'parts0' }, 'kvs'],
    ['/v1/get?text', { key: 'parts/', prefix: true }, 'keys'],
  ] as const) {
    const answer = JSON.parse((await json(address, path, request)).body);
    const found = answer[list].map(({ key, value }: Record<string, string>) => [key, value]);
    assert.equal([found, answer.count], [expected, '400']);
  }
});

test('the messages of RangeStream together are the response of Range', async ({ client }) => {
  const stream = [kvProto.RangeRequest, kvProto.RangeStreamResponse] as const;
  const write = async (key: string, length: number) => {
    const request = { key: bytes(key), value: new Uint8Array(length).fill(length) };
    return (await client.call('KV/Put', put, request)).messages[0]?.header?.revision ?? 0;
  };
  for (const name of 'abcd') await write(`s/${name}`, 400_000);
  const revision = await write('s/e', 1_100_000);
  await write('s/a', 1);
  const all = { key: bytes('s/'), range_end: bytes('s0') };
  // Each request, and the number of keys in each message.
  const rows: readonly (readonly [Writable<kvProto.RangeRequest>, readonly number[]])[] = [
    [all, [3, 1, 1]],
    [{ ...all, revision, limit: 4, sort_order: 1 }, [2, 2]],
    [{ ...all, keys_only: true, serializable: true }, [5]],
    [{ ...all, count_only: true, limit: 1 }, [0]],
    [{ key: bytes('s/a') }, [1]],
    [{ key: bytes('s/x'), range_end: bytes('s/y') }, [0]],
    [{ ...all, revision: revision + 1000 }, []],
    [{}, []],
  ];
  for (const [request, lengths] of rows) {
    const whole = await client.call('KV/Range', range, request);
    const { messages, ...status } = await client.call('KV/RangeStream', stream, request);
    const parts = messages.map(({ range_response }) => range_response as kvProto.RangeResponse);
    const kvs = parts.flatMap((part) => part.kvs);
    const merged = parts.slice(-1).map((last) => ({ ...last, kvs }));
    assert.ok(isDeepStrictEqual({ messages: merged, ...status }, whole), `${lengths}`);
    assert.equal(
      parts.map((part) => part.kvs.length),
      lengths,
    );
  }
  const bounds = ['min_mod', 'max_mod', 'min_create', 'max_create'];
  const filters = bounds.map((name) => ({ [`${name}_revision`]: 2 }));
  for (const fields of [{ sort_order: 2 }, { sort_target: 3 }, ...filters] as const) {
    const { code } = await client.call('KV/RangeStream', stream, { ...all, ...fields });
    assert.is(code, 12, JSON.stringify(fields));
  }
});

test('a long range in a transaction sees the changes before it, and no later ones', async ({
  client,
}) => {
  const value = new Uint8Array(1_000_000);
  for (const name of 'abcdefg')
    await client.call('KV/Put', put, { key: bytes(`t/${name}`), value });
  const request_range = { key: bytes('t/'), range_end: bytes('t0') };
  const success = [
    { request_range },
    { request_put: { key: bytes('t/h') } },
    { request_delete_range: { key: bytes('t/a') } },
    { request_txn: { success: [{ request_range }] } },
    { request_delete_range: { key: bytes('t/c'), range_end: bytes('t/e') } },
    { request_put: { key: bytes('t/i') } },
    { request_range },
  ];
  const txn = [kvProto.TxnRequest, kvProto.TxnResponse] as const;
  const shown = (op: kvProto.ResponseOp): readonly string[] => {
    if (op.response_range === undefined) return op.response_txn?.responses.flatMap(shown) ?? [];
    const { kvs = [], more } = op.response_range;
    return [`${kvs.map(({ key }) => textOf(key).slice(2)).join('')} ${more}`];
  };
  const ranges = async (success: readonly object[]) => {
    const { messages: answers } = await client.call('KV/Txn', txn, { success } as object);
    return shown({ response_txn: answers[0] as kvProto.TxnResponse });
  };
  assert.equal(await ranges(success), ['abcdefg false', 'bcdefgh false', 'befghi false']);
  assert.equal(await ranges([{ request_range }, { request_range }]), [
    'befghi false',
    'befghi false',
  ]);
  const tooMuch = { success: Array(20).fill({ request_range }) };
  assert.is((await client.call('KV/Txn', txn, tooMuch as object)).code, 8);
});

test('the limits of requests and transactions can be raised', async ({ client }) => {
  const large = { key: new Uint8Array(1_000_000).fill(1), value: new Uint8Array(2_000_000) };
  assert.is((await client.call('KV/Put', put, large)).error, '');
  const { messages: found } = await client.call('KV/Range', range, { key: large.key });
  assert.is(found[0]?.kvs[0]?.value.length, large.value.length);
  const txn = [kvProto.TxnRequest, kvProto.TxnResponse] as const;
  const errorOf = async (length: number): Promise<string> => {
    const success = Array.from({ length }, (_, i) => ({
      request_put: { key: bytes(`many/${i}`) },
    }));
    return (await client.call('KV/Txn', txn, { success } as object)).error;
  };
  assert.equal(
    [await errorOf(500), await errorOf(501)],
    ['', 'etcdserver: too many operations in txn request'],
  );
});

test('an alarm stops writes until it is cleared, and Status reports it', async ({
  client,
  address,
  server,
}) => {
  const post = async (path: string, body = {}) =>
    JSON.parse((await json(address, `/v3/${path}`, body)).body);
  const remove = () => post('kv/deleterange', { key: 'eA==' });
  for (const [alarm, error] of [
    ['NOSPACE', 'mvcc: database space exceeded'],
    ['CORRUPT', 'corrupt cluster'],
  ]) {
    const raised = { memberID: '18446744073709551615', alarm };
    await post('maintenance/alarm', { action: 'ACTIVATE', ...raised });
    assert.equal((await post('maintenance/alarm')).alarms, [raised]);
    assert.match((await post('maintenance/status')).errors[0], `alarm:${alarm}`);
    const page = async (path: string) => (await fetch(`http://${address}/${path}`)).text();
    assert.match(await page('health'), `"health":"false","reason":"ALARM ${alarm}"`);
    assert.match(await page(`health?exclude=${alarm}`), '"health":"true"');
    assert.match(await page('readyz'), alarm === 'CORRUPT' ? '[-]data_corruption failed' : /^ok/);
    assert.is(await page('readyz?exclude=data_corruption'), 'ok\n');
    assert.is(await page('livez/serializable_read?verbose'), '[+]serializable_read ok\nok\n');
    assert.is(
      (await client.call('KV/Put', put, { key: bytes('a') })).error,
      `etcdserver: ${error}`,
    );
    assert.is((await remove()).code, alarm === 'CORRUPT' ? 15 : undefined);
    assert.match(server.status().verdict.summary, 'writes fail: an operator has raised an alarm');
    await post('maintenance/alarm', { action: 'DEACTIVATE', ...raised });
    assert.is((await client.call('KV/Put', put, { key: bytes('a') })).error, '');
    assert.is(server.status().verdict.writesWork, true);
  }
  assert.is((await post('maintenance/hash')).hash, (await post('maintenance/hashkv')).hash);
});

test('errors have the codes and texts of etcd', async ({ client }) => {
  const empty = await client.call('KV/Put', put, {});
  assert.equal([empty.code, empty.error], [3, 'etcdserver: key is not provided']);
  const lease = await client.call('KV/Put', put, { key: bytes('a'), lease: 4711 });
  assert.equal([lease.code, lease.error], [5, 'etcdserver: requested lease not found']);
  const future = await client.call('KV/Range', range, { key: bytes('a'), revision: 1_000_000 });
  const text = 'etcdserver: mvcc: required revision is a future revision';
  assert.equal([future.code, future.error], [11, text]);
  const unknown = await client.call('KV/Other', range, {});
  assert.equal(
    [unknown.code, unknown.error],
    [12, 'unknown method Other for service etcdserverpb.KV'],
  );
});

test('no request gets into the log that servers cannot read, and none ends the server', async ({
  client,
}) => {
  const large = await client.call('KV/Put', put, { key: new Uint8Array(2_500_000) });
  assert.equal([large.code, large.error], [3, 'etcdserver: request is too large']);
  const txn = [kvProto.TxnRequest, kvProto.TxnResponse] as const;
  const nested = (depth: number): object => {
    const put = { request_put: { key: bytes('deep') } };
    return depth === 0 ? put : { request_txn: { success: [nested(depth - 1)] } };
  };
  assert.is((await client.call('KV/Txn', txn, { success: [nested(30)] } as object)).code, 0);
  assert.not.equal((await client.call('KV/Txn', txn, { success: [nested(60)] } as object)).code, 0);
  const most = 2n ** 63n - 1n;
  const request_range = { key: bytes('a'), limit: most, min_mod_revision: most };
  const success = [{ request_put: { key: bytes('b') } }, { request_range }];
  assert.is((await client.call('KV/Txn', txn, { success } as object)).code, 0);
  assert.is((await client.call('KV/Put', put, { key: bytes('a') })).code, 0);
});

test('a watch sends each revision as a whole, and ends when its start was compacted', async ({
  client,
}) => {
  const call = client.open('Watch/Watch', watch);
  call.send({ create_request: { key: bytes('w'), range_end: bytes('x'), prev_kv: true } });
  const created = await call.next();
  assert.equal([created?.created, created?.watch_id], [true, 0]);
  await client.call('KV/Put', put, { key: bytes('w1'), value: bytes('1') });
  const txn = [kvProto.TxnRequest, kvProto.TxnResponse] as const;
  const putOf = (key: string) => ({ request_put: { key: bytes(key), value: bytes('2') } });
  await client.call('KV/Txn', txn, { success: [putOf('w1'), putOf('w2')] } as object);
  const [first, second] = [await call.next(), await call.next()];
  assert.is(first?.events.length, 1);
  const keys = second?.events.map(({ kv, prev_kv }) => [textOf(kv?.key), textOf(prev_kv?.value)]);
  assert.equal(keys, [
    ['w1', '1'],
    ['w2', ''],
  ]);
  const revision = second?.header?.revision ?? 0;
  assert.is(revision, (first?.header?.revision ?? 0) + 1);

  await client.call('KV/Compact', [kvProto.CompactionRequest, kvProto.HeaderOnly], { revision });
  call.send({ create_request: { key: bytes('w'), start_revision: 2, watch_id: 7 } });
  assert.is((await call.next())?.created, true);
  const ended = await call.next();
  assert.equal([ended?.watch_id, ended?.canceled, ended?.compact_revision], [7, true, revision]);
  assert.is(ended?.header?.revision, 0);
  call.send({ cancel_request: { watch_id: 0 } });
  assert.equal((await call.next())?.canceled, true);
  call.close();
});

test('watches of one stream get the same event, each with its own id', async ({ client }) => {
  const call = client.open('Watch/Watch', watch);
  const ids = [5, 300, 0, 1];
  for (const id of [5, 300, 0, 0])
    call.send({ create_request: { key: bytes('many'), watch_id: id } });
  for (const id of ids) assert.is((await call.next())?.watch_id, id);
  const written = await client.call('KV/Put', put, { key: bytes('many'), value: bytes('v') });
  const responses = new Map<unknown, unknown>();
  for (const _ of ids) {
    const { watch_id, header, events = [] } = (await call.next()) ?? {};
    responses.set(watch_id, [header, events.map(({ kv }) => textOf(kv?.value))]);
  }
  for (const id of ids) assert.equal(responses.get(id), [written.messages[0]?.header, ['v']]);
  call.close();
});

test('revisions from the past share a response, unless they are large', async ({ client }) => {
  const key = bytes('past');
  const revisions: (number | undefined)[] = [];
  for (const length of [1, 2, 400_000, 400_000, 3]) {
    const written = await client.call('KV/Put', put, { key, value: new Uint8Array(length) });
    revisions.push(written.messages[0]?.header?.revision);
  }
  const call = client.open('Watch/Watch', watch);
  call.send({ create_request: { key, start_revision: revisions[0] ?? 0 } });
  await call.next();
  const first = await call.next();
  const inFirst = first?.events.map(({ kv }) => kv?.mod_revision);
  assert.equal([inFirst, first?.header?.revision], [revisions.slice(0, 3), revisions[2]]);
  assert.is((await call.next())?.events[0]?.kv?.mod_revision, revisions[3]);
  call.close();
});

test('a new watch is up to date at once, and is counted until it ends', async ({
  client,
  address,
}) => {
  const count = async (): Promise<number> => {
    const text = await (await fetch(`http://${address}/metrics`)).text();
    return Number(/^etcd_debugging_mvcc_watcher_total (\d+)/m.exec(text)?.[1]);
  };
  const call = client.open('Watch/Watch', watch);
  call.send({ create_request: { key: bytes('new') } });
  call.send({ progress_request: {} });
  await call.next();
  assert.is((await call.next())?.watch_id, -1);
  assert.is(await count(), 1);
  call.send({ cancel_request: { watch_id: 0 } });
  await call.next();
  assert.is(await count(), 0);
  call.close();
});

test('progress is reported only when all watches have begun', async ({ client }) => {
  const write = async (): Promise<number> => {
    const { messages: answers } = await client.call('KV/Put', put, { key: bytes('other') });
    return answers[0]?.header?.revision ?? 0;
  };
  const call = client.open('Watch/Watch', watch);
  call.send({ create_request: { key: bytes('p'), start_revision: (await write()) + 1 } });
  await call.next();
  call.send({ progress_request: {} });
  const revision = await write();
  call.send({ progress_request: {} });
  const progress = await call.next();
  // The first request came before the start of the watch, and has no answer.
  assert.equal([progress?.watch_id, progress?.header?.revision], [-1, revision]);
  call.send({ create_request: { key: bytes('p'), start_revision: -1 } });
  assert.match((await call.next())?.cancel_reason ?? '', 'has been compacted');
  call.close();
});

test('watches that ask for it get regular reports, never beyond their events', async ({
  client,
}) => {
  const call = client.open('Watch/Watch', watch);
  call.send({ create_request: { key: bytes('q') } });
  call.send({ create_request: { key: bytes('q'), progress_notify: true } });
  await call.next();
  const revision = (await call.next())?.header?.revision ?? 0;
  const shown = async (): Promise<string> => {
    const { watch_id, header, events = [] } = (await call.next()) ?? {};
    return `${watch_id} at ${(header?.revision ?? 0) - revision}: ${events.length}`;
  };
  assert.is(await shown(), '1 at 0: 0');
  await client.call('KV/Put', put, { key: bytes('q') });
  const later: string[] = [];
  while (later.length < 3) later.push(...[await shown()].filter((one) => one !== '1 at 0: 0'));
  assert.equal([later.slice(0, 2).sort(), later[2]].flat(), [
    '0 at 1: 1',
    '1 at 1: 1',
    '1 at 1: 0',
  ]);
  call.close();
});

test('status, health and the state of authentication are those of a healthy etcd', async ({
  address,
}) => {
  const post = async (path: string) => JSON.parse((await json(address, `/v3/${path}`, {})).body);
  const { dbSize, dbSizeQuota, leader, header } = await post('maintenance/status');
  assert.ok(Number(dbSize) > 1_000_000 && Number(dbSizeQuota) > Number(dbSize));
  assert.is(leader, header.member_id);
  assert.is((await post('maintenance/alarm')).alarms, undefined);
  assert.is((await post('auth/status')).enabled, undefined);
  assert.is((await post('auth/authenticate')).message, 'etcdserver: authentication is not enabled');
  assert.is((await post('cluster/member/remove')).message, 'etcdserver: member not found');
  for (const page of ['livez', 'readyz', 'health', 'version']) {
    assert.is((await fetch(`http://${address}/${page}`)).status, 200, page);
  }
});

test('the version is that of etcd 3.7, in three numbers', async ({ address }) => {
  const page = await (await fetch(`http://${address}/version`)).text();
  assert.match(page, /^\{"etcdserver":"3\.7\.\d+","etcdcluster":"3\.7\.0","storage":"3\.7\.0"/);
  const { version } = JSON.parse((await json(address, '/v3/maintenance/status', {})).body);
  assert.is(version, JSON.parse(page).etcdserver);
});

test('leases are granted, renewed and revoked with their keys', async ({ client }) => {
  const { messages: granted } = await client.call('Lease/LeaseGrant', grant, { TTL: 100 });
  const ID = granted[0]?.ID ?? 0;
  assert.ok(Number(ID) >= 2 ** 32, 'some clients use the lower half as a time to live');
  await client.call('KV/Put', put, { key: bytes('leased'), lease: ID });
  const keepAlive = [leaseProto.LeaseRequest, leaseProto.LeaseKeepAliveResponse] as const;
  const call = client.open('Lease/LeaseKeepAlive', keepAlive);
  call.send({ ID });
  assert.is((await call.next())?.TTL, 100);
  call.send({ ID: 12 });
  assert.is((await call.next())?.TTL, 0);
  call.close();
  await client.call('Lease/LeaseRevoke', [leaseProto.LeaseRequest, kvProto.HeaderOnly], { ID });
  const { messages: left } = await client.call('KV/Range', range, { key: bytes('leased') });
  assert.is(left[0]?.count, 0);
});

test('older leases are listed first', async ({ client }) => {
  const ids: unknown[] = [];
  while (ids.length < 8) {
    ids.push((await client.call('Lease/LeaseGrant', grant, { TTL: 100 })).messages[0]?.ID);
  }
  const list = [kvProto.Empty, leaseProto.LeaseLeasesResponse] as const;
  const [answer] = (await client.call('Lease/LeaseLeases', list, {})).messages;
  assert.equal(
    answer?.leases.map(({ ID }) => ID),
    ids,
  );
});

test('a lease lists all its keys, however long they are', async ({ client }) => {
  const ID = 4711;
  await client.call('Lease/LeaseGrant', grant, { ID, TTL: 60 });
  for (const letter of 'uvwxy') {
    await client.call('KV/Put', put, { key: bytes(letter.repeat(1_000_000)), lease: ID });
  }
  await client.call('KV/Put', put, { key: bytes('w without a lease') });
  const types = [leaseProto.LeaseTimeToLiveRequest, leaseProto.LeaseTimeToLiveResponse] as const;
  const found = await client.call('Lease/LeaseTimeToLive', types, { ID, keys: true });
  const [{ keys = [], grantedTTL = 0 } = {}] = found.messages;
  assert.equal([`${Buffer.from(keys.map(([first = 0]) => first))}`, grantedTTL], ['uvwxy', 60]);
  await client.call('Lease/LeaseRevoke', [leaseProto.LeaseRequest, kvProto.HeaderOnly], { ID });
});

test('a lock is passed on when its holder releases it', async ({ client }) => {
  const lock = [lockProto.LockRequest, lockProto.LockResponse] as const;
  const unlock = [lockProto.UnlockRequest, kvProto.HeaderOnly] as const;
  const take = () => client.call('Lock/Lock', lock, { name: bytes('l') }, 'v3lockpb');
  const first = (await take()).messages[0]?.key ?? new Uint8Array(0);
  let hasSecond = false;
  const second = take().then((answer) => {
    hasSecond = true;
    return answer;
  });
  const [waiting] = (await client.call('KV/Range', range, { key: bytes('l/') })).messages;
  assert.ok(waiting !== undefined && !hasSecond);
  await client.call('Lock/Unlock', unlock, { key: first }, 'v3lockpb');
  assert.not.equal((await second).messages[0]?.key, first);
});

test('an observer gets each value of a leader, and then the next leader', async ({ client }) => {
  const name = bytes('vote');
  const ask = <Q, R>(
    method: string,
    types: readonly [MessageType<Q>, MessageType<R>],
    request: Writable<Q>,
  ) => client.call(`Election/${method}`, types, request, 'v3electionpb');
  const campaign = (value: string) =>
    ask('Campaign', [electionProto.CampaignRequest, electionProto.CampaignResponse], {
      name,
      value: bytes(value),
    });
  const leaderTypes = [electionProto.LeaderRequest, electionProto.LeaderResponse] as const;
  const observe = client.open('Election/Observe', leaderTypes, {
    isUnary: true,
    name: 'v3electionpb',
  });
  observe.send({ name });
  const observed = async (): Promise<string> => textOf((await observe.next())?.kv?.value);
  const { leader = {} } = (await campaign('ann')).messages[0] ?? {};
  assert.is(await observed(), 'ann');
  // The next leader writes its key before the last value of the first one.
  const queue = client.open('Watch/Watch', watch);
  queue.send({ create_request: { key: bytes('vote/'), range_end: bytes('vote0') } });
  await queue.next();
  const second = campaign('bob');
  await queue.next();
  const proclaim = [electionProto.ProclaimRequest, kvProto.HeaderOnly] as const;
  await Promise.all(
    [...'123'].map((text) => ask('Proclaim', proclaim, { leader, value: bytes(text) })),
  );
  assert.is((await ask('Proclaim', proclaim, {})).error, '"leader" field must be provided');
  await ask('Resign', [electionProto.ResignRequest, kvProto.HeaderOnly], { leader });
  await second;
  for (const value of ['1', '2', '3', 'bob']) assert.is(await observed(), value);
  assert.is(textOf((await ask('Leader', leaderTypes, { name })).messages[0]?.kv?.value), 'bob');
  for (const call of [observe, queue]) call.close();
});

interface JsonAnswer {
  readonly status: number | undefined;
  readonly body: string;
}

function json(
  address: string,
  path: string,
  body: object,
  headers: Readonly<Record<string, string>> = {},
): Promise<JsonAnswer> {
  return new Promise((resolve, reject) => {
    const options = { method: 'POST', headers };
    const sent = request(`http://${address}${path}`, options, async (response) => {
      const parts = (await response.toArray()) as Buffer[];
      resolve({ status: response.statusCode, body: Buffer.concat(parts).toString() });
    });
    sent.on('error', reject);
    sent.end(JSON.stringify(body));
  });
}

test('the JSON gateway answers curl, and no page of another origin', async ({ address }) => {
  const key = Buffer.from('j').toString('base64');
  const large = Buffer.alloc(1_000_000).toString('base64');
  assert.is((await json(address, '/v3/kv/put', { key, value: large })).status, 200);
  assert.is((await json(address, '/v3/kv/put', { key, value: key, lease: '0' })).status, 200);
  const read = await json(address, '/v3/kv/range', { key, sort_order: 'DESCEND' });
  assert.match(read.body, new RegExp(`"kvs":\\[\\{"key":"${key}","create_revision":"\\d+"`));
  const wrong = await json(address, '/v3/kv/range', {});
  assert.equal([wrong.status, JSON.parse(wrong.body).code], [400, 3]);
  const page = await json(address, '/v3/kv/range', { key }, { origin: 'http://example.com' });
  assert.is(page.status, 403);
  const rebound = await json(address, '/v3/kv/range', { key }, { host: 'example.com' });
  assert.is(rebound.status, 403);
  for (const host of ['allowed.example:80', '[::1]:5555', 'localhost']) {
    const own = await json(address, '/v3/kv/range', { key }, { host, origin: `http://${host}` });
    assert.is(own.status, 200, host);
  }
  // The address of an image in a page: browsers send no Origin with it.
  assert.is((await fetch(`http://${address}/v3/lease/grant`)).status, 501);
});

test('JSON may have numbers of 64 bits, and several requests for a stream', async ({ address }) => {
  const post = async (path: string, body: string): Promise<string> =>
    (await fetch(`http://${address}/v3/${path}?text`, { method: 'POST', body })).text();
  const id = '7587869753155676423';
  assert.match(await post('lease/grant', `{"TTL":60,"ID":${id}}`), `"ID":"${id}"`);
  const value = `\\"}{ ${id}\\\\`;
  await post('kv/put', `{"key":"odd","value":"${value}","lease":${id}}`);
  assert.match(await post('kv/range', '{"key":"odd"}\n'), `"value":"${value}","lease":"${id}"`);
  const renewed = await post('lease/keepalive', `{"ID":${id}}\n{"ID":5}`);
  assert.equal(renewed.match(/"ID".*?}/g), [`"ID":"${id}","TTL":"60"}`, '"ID":"5"}']);
  for (const body of ['{"key":"a"}{"key":"b"}', '{"key":"a"} x', '{"key":"a', '}{', ' ']) {
    assert.match(await post('kv/range', body), '"code":3', body);
  }
});

test.run();
