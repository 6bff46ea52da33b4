/**
 * Quorate's own gRPC service, used by gRPC's library and as JSON, beside the client library.
 */

import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createConnection } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BinaryWriter } from '@bufbuild/protobuf/wire';
import { loadFileDescriptorSetFromBuffer, type PackageDefinition } from '@grpc/proto-loader';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  HealthCheckRequest,
  HealthCheckResponse,
} from '../../../src/proto/generated/grpc/health/v1/health.ts';
import {
  ReflectionRequest,
  ReflectionResponse,
} from '../../../src/proto/generated/grpc/reflection/v1/reflection.ts';
import type { Client } from '../../../src/service/client/client.ts';
import { connect } from '../../../src/service/client/connect.ts';
import type { Server } from '../../../src/service/server/server.ts';
import {
  definitions,
  failureText,
  GrpcClient,
  type Message,
} from '../../support/api/grpc-client.ts';
import { EtcdClient } from '../../support/etcd/etcd-client.ts';
import { createTestServer } from '../../support/server/test-server.ts';

const bytes = (text: string): Buffer => Buffer.from(text);
const texts = ({ records }: Message): string[] => records.map(({ data }: Message) => String(data));

const directory = mkdtempSync(join(tmpdir(), 'quorate-api-'));
let server: Server;
let address: string;
let client: GrpcClient;
let library: Client;

test.before(async () => {
  server = await createTestServer({
    id: 'server1',
    data: join(directory, 'data'),
  });
  address = server.addresses[0] as string;
  client = new GrpcClient(address);
  library = await connect({ server });
});

test.after(async () => {
  client.close();
  await library.close();
  await server.stop();
  rmSync(directory, { recursive: true });
});

const newLease = async (): Promise<number> =>
  (await client.call('GrantLease', { ttl_millis: 600_000 })).lease;

test('records are appended, read, followed and trimmed', async () => {
  const stream = 'plain';
  const follow = client.listen('Follow', { stream, key: 'k' })[Symbol.asyncIterator]();
  assert.is((await follow.next()).value.next_seq, 1);
  const first = await client.call('Append', { stream, records: [bytes('a'), bytes('b')] });
  assert.equal([first.first_seq, first.last_seq], [1, 2]);
  await client.call('Append', { stream, records: [bytes('c')], key: 'k', expect_seq: 3 });
  let followed: Message;
  do followed = (await follow.next()).value;
  while (followed.records.length === 0);
  assert.equal(texts(followed), ['c']);
  await follow.return?.();
  assert.equal(texts(await client.call('Read', { stream })), ['a', 'b', 'c']);
  assert.equal(texts(await client.call('Read', { stream, backwards: true, limit: 2 })), ['c', 'b']);
  await client.call('Trim', { stream, before_seq: 3 });
  assert.is(await client.failure('Read', { stream, from_seq: 1 }), 'OUT_OF_RANGE TRIMMED 3');
  const [error] = await once(client.listen('Follow', { stream, from_seq: 1 }), 'error');
  assert.is(failureText(error), 'OUT_OF_RANGE TRIMMED 3');
});

test('an idempotency key is the same one as in the library', async () => {
  const stream = 'once';
  const { index, term } = await library.append('a', { stream, idempotencyKey: 'order 1' });
  const request = { stream, records: [bytes('a')], idempotency_key: 'order 1' };
  assert.equal(await client.call('Append', request), { first_seq: 1, last_seq: 1, index, term });
  const put = { key: bytes('once'), value: bytes('1'), idempotency_key: 'order 1' };
  assert.equal(await client.call('Put', put), await client.call('Put', put));
  assert.is((await library.get('once'))?.version, 1);
});

test('a pipeline keeps its order, and slows down a client that is too fast', async () => {
  // More than a server lets wait: without flow control they would be rejected.
  const count = 80;
  const pipeline = client.pipeline();
  const write = (number: number, size: number): void => {
    pipeline.write({ stream: 'pipe', records: [Buffer.alloc(size)], expect_seq: number });
  };
  for (let number = 1; number <= count; number++) write(number, 1_000_000);
  for (let number = count + 1; number <= 5000; number++) write(number, 1);
  pipeline.end();
  const answers: Message[] = await pipeline.toArray();
  assert.is(answers.length, 5000);
  assert.ok(answers.every(({ first_seq }, at) => first_seq === at + 1));
});

test('an error ends a pipeline after the answers before it', async () => {
  for (const [wrong, failure] of [
    [{ expect_seq: 99 }, 'ABORTED CONFLICT 3'],
    [{ idempotency_key: 'a\nb' }, 'INVALID_ARGUMENT BAD_REQUEST'],
  ] as const) {
    const pipeline = client.pipeline();
    const answers: number[] = [];
    pipeline.on('data', ({ first_seq }) => answers.push(first_seq));
    const good = { stream: failure, records: [bytes('a')] };
    for (const request of [good, good, { ...good, ...wrong }]) pipeline.write(request);
    const [error] = await once(pipeline, 'error');
    assert.equal([answers, failureText(error)], [[1, 2], failure]);
  }
});

test('a group delivers each record to one consumer, until it is acknowledged', async () => {
  const group = { stream: 'jobs', group: 'workers' };
  const one = { ...group, lease: await newLease() };
  const two = { ...group, lease: await newLease() };
  assert.equal(texts(await client.call('Receive', { ...one, wait_millis: 20 })), []);
  const waiting = client.call('Receive', { ...one, wait_millis: 60_000 });
  await client.call('Append', { stream: 'jobs', records: ['a', 'b', 'c'].map(bytes) });
  assert.equal(texts(await waiting), ['a']);
  assert.equal(texts(await client.call('Receive', { ...two, limit: 10 })), ['b', 'c']);
  assert.is(
    await client.failure('Acknowledge', { ...one, seqs: [2] }),
    'FAILED_PRECONDITION FENCED',
  );
  await client.call('Acknowledge', { ...two, seqs: [2] });
  await client.call('Retry', { ...two, seqs: [3], delay_millis: 600_000 });
  await client.call('RevokeLease', { lease: one.lease });
  const again = await client.call('Receive', { ...two, limit: 10 });
  assert.equal([texts(again), again.deliveries], [['a'], 2]);
  await client.call('PauseGroup', group);
  const { groups } = await client.call('ListGroups', group);
  const counts = { waiting: 0, held: 1, delayed: 1, trimmed: 0, is_paused: true };
  assert.equal(groups, [{ name: 'workers', first_open_seq: 1, ...counts }]);
  await client.call('DeleteGroup', group);
  await client.call('DeleteStream', { stream: group.stream });
  assert.equal(await client.call('ListGroups', group), { groups: [] });
});

test('records that do not fit an answer go back to their group', async () => {
  const consumer = { stream: 'large', group: 'g', lease: await newLease(), limit: 10 };
  for (let count = 0; count < 6; count++) {
    await client.call('Append', { stream: 'large', records: [Buffer.alloc(1_000_000)] });
  }
  const seqs: number[] = [];
  for (let calls = 0; calls < 6; calls++) {
    const { records, deliveries } = await client.call('Receive', consumer);
    seqs.push(...records.map(({ seq }: Message) => seq));
    assert.ok(records.length === 0 || deliveries === 1);
  }
  assert.equal(seqs, [1, 2, 3, 4, 5, 6]);
});

test('a thousand records that are not consecutive come in one answer', async () => {
  const pipeline = client.pipeline();
  for (let at = 0; at < 2000; at++) {
    pipeline.write({ stream: 'gaps', records: [bytes('a')], delay_millis: (at % 2) * 600_000 });
  }
  await pipeline.end().toArray();
  const consumer = { stream: 'gaps', group: 'g', lease: await newLease(), limit: 1000 };
  assert.is((await client.call('Receive', consumer)).records.length, 1000);
});

test('a page of keys fits a client with default settings', async () => {
  for (const key of 'abcde') {
    await client.call('Put', { key: bytes(`page/${key}`), value: Buffer.alloc(845_000) });
  }
  const { keys, more } = await client.call('Get', { key: bytes('page/'), prefix: true });
  assert.equal([keys.length, more], [1, true]);
});

test('the next page can be read after a compaction', async () => {
  const range = { key: bytes('page/'), prefix: true };
  const { revision } = await client.call('Get', range);
  await client.call('Delete', range);
  await client.call('Compact', { revision: revision + 1 });
  const { keys } = await client.call('Get', { ...range, after: bytes('page/a'), revision });
  assert.is(String(keys[0].key), 'page/b');
});

test('keys are written on conditions, read in pages and watched', async () => {
  const prefix = { key: bytes('k/'), prefix: true };
  const watch = client.listen('Watch', prefix)[Symbol.asyncIterator]();
  const { revision: start } = (await watch.next()).value;
  const create = (key: string) => ({ key: bytes(key), value: bytes('1'), expect_mod_revision: 0 });
  for (const key of ['k/a', 'k/b', 'k/c']) await client.call('Put', create(key));
  assert.is(await client.failure('Put', create('k/a')), `ABORTED CONFLICT ${start + 1}`);
  const page = await client.call('Get', { ...prefix, limit: 2 });
  assert.is((await client.call('Delete', prefix)).count, 3);
  const rest = await client.call('Get', {
    ...prefix,
    after: bytes('k/b'),
    revision: page.revision,
  });
  const keysOf = ({ keys, more }: Message) => [keys.map(({ key }: Message) => key).join(), more];
  assert.equal([keysOf(page), keysOf(rest)].flat(), ['k/a,k/b', true, 'k/c', false]);
  const seen: string[] = [];
  for (let count = 0; count < 4; count++) {
    const { revision, changes } = (await watch.next()).value;
    const keys = changes.map(({ key, deleted }: Message) => `${deleted ? '-' : '+'}${key.key}`);
    seen.push(`${revision - start}: ${keys}`);
  }
  await watch.return?.();
  assert.equal(seen, ['1: +k/a', '2: +k/b', '3: +k/c', '4: -k/a,-k/b,-k/c']);
});

test('a lock excludes those of the library, and its fence ends with it', async () => {
  const request = { name: 'shared', lease: await newLease() };
  const held = await library.lock('shared');
  assert.is(await client.failure('Lock', { ...request, wait_millis: 0 }), 'ABORTED LOCKED');
  const places = { prefix: 'lock/shared//' };
  const { keys, revision } = await library.range(places);
  assert.is(keys.length, 1, 'who gives up leaves the queue');
  let fence: Message = null;
  const waiting = client.call('Lock', request).then((answer) => {
    fence = answer;
  });
  for await (const _ of library.watch({ ...places, revision: revision + 1 })) break;
  await client.call('Get', { key: bytes('any') });
  assert.is(fence, null);
  await held.release();
  await waiting;
  assert.ok(fence.token > held.token);
  assert.equal(await client.call('Lock', request), fence, 'a repeat keeps its place');
  const other = await library.lock('shared', { waitMillis: 0 }).catch(({ code }) => code);
  assert.is(other, 'LOCKED');
  const writes = [
    ['Put', { key: bytes('guarded'), fence }],
    ['Delete', { key: bytes('guarded'), fence }],
    ['Append', { records: [bytes('a')], fence }],
  ] as const;
  for (const [name, write] of writes) await client.call(name, write);
  await client.call('Unlock', fence);
  for (const [name, write] of writes) {
    assert.is(await client.failure(name, write), 'FAILED_PRECONDITION FENCED', name);
  }
  await using _semaphore = await library.lock('several', { holders: 2 });
  assert.is(await client.failure('Lock', { ...request, name: 'several' }), 'ABORTED CONFLICT');
});

test('a released lock ends the wait of its holder, and its lease keeps other locks', async () => {
  const lease = await newLease();
  const fence = await client.call('Lock', { name: 'taken', lease });
  const kept = await client.call('Campaign', { name: 'kept', lease });
  const told = client.call('AwaitRelease', fence);
  const { holders } = await client.call('GetLock', { name: 'taken' });
  assert.equal([holders[0].create_revision, `${holders[0].value}`], [fence.token, '127.0.0.1']);
  await client.call('ReleaseLock', fence);
  await told;
  await client.call('AwaitRelease', fence);
  await client.call('AwaitRelease', { ...fence, token: kept.token });
  assert.is(await client.failure('ReleaseLock', fence), 'FAILED_PRECONDITION FENCED');
  const leader = await library.leader('kept');
  assert.equal([leader?.token, leader?.value.length], [kept.token, 0]);
  const wrong = await client.failure('GetLock', { name: 'taken', kind: 'mutex' });
  assert.is(wrong, 'INVALID_ARGUMENT BAD_REQUEST');
});

test('a client that stops waiting for a lock, or whose lease ends, does not get it', async () => {
  const held = await library.lock('left');
  const changes = library.watch({ prefix: 'lock/left//', revision: held.token + 1 });
  const next = changes[Symbol.asyncIterator]();
  const giveUp = new AbortController();
  const request = { name: 'left', lease: await newLease() };
  const cancelled = client.call('Lock', request, giveUp.signal).catch(failureText);
  await next.next();
  giveUp.abort();
  assert.is(await cancelled, 'CANCELLED');
  await next.next();
  const expired = client.call('Lock', request, AbortSignal.timeout(15_000)).catch(failureText);
  await next.next();
  await client.call('RevokeLease', request);
  assert.is(await expired, 'NOT_FOUND LEASE_NOT_FOUND', 'while the lock is still held');
  await held.release();
  assert.is(await client.failure('KeepAlive', request), 'NOT_FOUND LEASE_NOT_FOUND');
  await next.return?.();
});

test('a cancelled call does not take the lock from its repeat', async () => {
  const held = await library.lock('repeated');
  const places = { prefix: 'lock/repeated//' };
  const changes = library.watch({ ...places, revision: held.token + 1 })[Symbol.asyncIterator]();
  const request = { name: 'repeated', lease: await newLease() };
  const giveUp = new AbortController();
  const first = client.call('Lock', request, giveUp.signal).catch(failureText);
  await changes.next();
  const repeat = client.call('Lock', request);
  // If it fails early, the `await` below reports that.
  repeat.catch(() => {});
  await changes.next();
  giveUp.abort();
  await first;
  // The server has handled the cancellation before this write.
  await client.call('Put', { key: bytes('any') });
  await held.release();
  const { key } = await repeat;
  assert.ok(await library.get(key));
  await changes.return?.();
});

test('calls that wait on one HTTP connection all end with it', async () => {
  await using held = await library.lock('pipelined');
  const places = { prefix: 'lock/pipelined//', revision: held.token + 1 };
  const changes = library.watch(places)[Symbol.asyncIterator]();
  const socket = createConnection(Number(address.split(':')[1]), '127.0.0.1');
  for (const lease of [await newLease(), await newLease()]) {
    const body = JSON.stringify({ name: 'pipelined', lease });
    const head = `POST /v1/lock HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${body.length}`;
    socket.write(`${head}\r\n\r\n${body}`);
    await changes.next();
  }
  socket.destroy();
  await changes.next();
  await changes.next();
  assert.is((await library.range({ prefix: places.prefix })).count, 1);
  await changes.return?.();
});

test('wrong requests are rejected, and the server goes on', async () => {
  const key = bytes('k');
  const rows: readonly (readonly [string, object, string?])[] = [
    ['Append', {}],
    ['Append', { stream: 'a\nb', records: [key] }],
    ['Append', { records: [Buffer.alloc(1_100_000)] }, 'TOO_LARGE 1048576'],
    ['Append', { stream: 's'.repeat(70_000), records: [key] }],
    ['Append', { records: [key], fence: { key } }],
    ['Read', { from_seq: '18446744073709551615' }],
    ['Read', { limit: '9223372036854775807' }],
    ['Trim', {}],
    ['Acknowledge', { stream: 's', group: 'g', lease: 1, seqs: ['18446744073709551615'] }],
    ['Put', {}],
    ['Put', { key, idempotency_key: 'a\nb' }],
    ['Put', { key: Buffer.alloc(300_000), idempotency_key: 'a' }],
    ['Put', { key, value: Buffer.alloc(1_100_000) }, 'TOO_LARGE 1048576'],
    ['Put', { key, lease: 1, ttl_millis: 1000 }],
    ['Get', {}],
    ['Get', { key, prefix: true, after: bytes('a') }],
    ['Delete', { prefix: true }],
    ['Delete', { key, prefix: true, expect_mod_revision: 1 }],
    ['Lock', { name: 'a//b', lease: 1 }],
    ['Lock', { name: 'a' }],
    ['Unlock', { key }],
  ];
  for (const [at, [name, request, code = 'BAD_REQUEST']] of rows.entries()) {
    assert.is(await client.failure(name, request), `INVALID_ARGUMENT ${code}`, `${at}: ${name}`);
  }
  const status = await client.call('Status');
  assert.equal([status.self.name, status.leader.name], ['server1', 'server1']);
  const { members } = await client.call('Members');
  assert.equal([members[0].role, members[0].addresses], ['voter', [address]]);
});

test('curl appends and follows, as text or base64', async () => {
  const post = (path: string, body: object, signal?: AbortSignal): Promise<Response> =>
    fetch(`http://${address}/v1/${path}`, {
      method: 'POST',
      body: JSON.stringify(body),
      signal: signal ?? null,
    });
  const stream = 'curl';
  const appended = await post('append?text', { stream, records: ['héllo'] });
  assert.match(await appended.text(), /^\{"first_seq":"1","last_seq":"1","index":"\d+",/);
  assert.match(await (await post('read', { stream })).text(), bytes('héllo').toString('base64'));
  const stop = new AbortController();
  const lines = (await post('follow?text', { stream, fromSeq: 1 }, stop.signal)).body?.getReader();
  const next = async (): Promise<string> =>
    Buffer.from((await lines?.read())?.value ?? []).toString();
  assert.is(JSON.parse(await next()).result.records[0].data, 'héllo');
  await post('append?text', { stream, records: ['again'] });
  assert.is(JSON.parse(await next()).result.records[0].data, 'again');
  stop.abort();
  const errors: readonly (readonly [string, object, number, RegExp])[] = [
    ['append?text', { stream, records: ['a'], expect_seq: 1 }, 409, /"CONFLICT","expected":"3"/],
    ['append', { records: ['hello'] }, 400, /add \?text/],
    ['append?text', { records: ['a'], idempotency: 'x' }, 400, /unknown field .*idempotency_key/],
    ['grant-lease', { ttl_millis: -1 }, 400, /ttl_millis must be from 0/],
    ['read', { stream: 'half\ud800' }, 400, /invalid value for stream/],
    ['read', { limit: '1'.repeat(21) }, 400, /invalid value for limit/],
    ['nothing', {}, 404, /Not Found/],
  ];
  for (const [path, body, status, text] of errors) {
    const response = await post(path, body);
    assert.is(response.status, status, path);
    assert.match(await response.text(), text);
  }
});

/** Methods and fields, in a form that does not depend on their origin. */
function shapes(all: PackageDefinition): object {
  // The entries of a map `tags` are a message TagsEntry in descriptors. The loader of .proto files
  // calls it Tags, and does not list it.
  const declared = Object.entries(all).filter(([name]) => !name.endsWith('.TagsEntry'));
  const entries = declared.map(([name, one]: [string, Message]) => {
    if (one.format !== undefined) {
      const fields = one.type.field.map((field: Message) => {
        const type = field.typeName.split('.').at(-1).replace('TagsEntry', 'Tags') || field.type;
        return `${field.label} ${type} ${field.name} = ${field.number}`;
      });
      return [name, fields.toSorted()];
    }
    const methods = Object.values(one).map((method: Message) => {
      const { path, requestStream, requestType, responseStream, responseType } = method;
      return [path, requestStream, requestType.type.name, responseStream, responseType.type.name];
    });
    return [name, methods];
  });
  return Object.fromEntries(entries);
}

test('the published .proto file is what the server describes by reflection', async () => {
  const plain = new EtcdClient(address);
  const types = [ReflectionRequest, ReflectionResponse] as const;
  const name = 'grpc.reflection.v1';
  const call = plain.open('ServerReflection/ServerReflectionInfo', types, { name });
  call.send({ list_services: '' });
  const services = (await call.next())?.list_services_response?.service.map(({ name }) => name);
  assert.equal(services, ['quorate.v1.Quorate', 'grpc.health.v1.Health']);
  call.send({ file_containing_symbol: 'quorate.v1.Quorate' });
  const [file = bytes('')] = (await call.next())?.file_descriptor_response?.files ?? [];
  const set = new BinaryWriter().uint32(0x0a).bytes(file).finish();
  const described = loadFileDescriptorSetFromBuffer(Buffer.from(set), { keepCase: true });
  assert.equal(shapes(described), shapes(definitions));
  call.send({ file_containing_symbol: 'other.Service' });
  assert.is((await call.next())?.error_response?.error_code, 5);

  const health = [HealthCheckRequest, HealthCheckResponse] as const;
  const check = (service: string) =>
    plain.call('Health/Check', health, { service }, 'grpc.health.v1');
  assert.equal((await check('')).messages, [{ status: 1 }]);
  assert.is((await check('other')).code, 5);
  plain.close();
});

test.run();
