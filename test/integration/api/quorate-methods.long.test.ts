/**
 * The methods of `quorate.v1` for transactions, elections, queues, leases, operators and users, by
 * gRPC's library and as JSON. The calls go to a follower, which must pass many of them on.
 */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BinaryWriter } from '@bufbuild/protobuf/wire';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Server } from '../../../src/service/server/server.ts';
import { openBatch } from '../../support/access/callers.ts';
import { call } from '../../support/api/batch-line.ts';
import { GrpcClient, type Message } from '../../support/api/grpc-client.ts';
import { freePort } from '../../support/process/free-port.ts';
import { within } from '../../support/process/servers.ts';
import { createTestServer } from '../../support/server/test-server.ts';

const bytes = (text: string): Buffer => Buffer.from(text);
const [invalid, fenced] = ['INVALID_ARGUMENT BAD_REQUEST', 'FAILED_PRECONDITION FENCED'];

const directory = mkdtempSync(join(tmpdir(), 'quorate-methods-'));
let servers: readonly Server[];
let address: string;
let client: GrpcClient;

test.before(async () => {
  const peers: string[] = [];
  while (peers.length < 3) peers.push(`127.0.0.1:${await freePort()}`);
  const common = { peers, expect: 3, mdns: false, bcryptCost: 4 };
  servers = await Promise.all(
    peers.map((listen, at) =>
      createTestServer({ ...common, id: `s${at}`, listen, data: join(directory, `s${at}`) }),
    ),
  );
  const first = new GrpcClient(peers[0] as string);
  while ((await first.failure('Put', { key: bytes('ready') })) !== 'no error');
  first.close();
  const follower = servers.find((server) => server.status().self.role !== 'leader');
  address = follower?.addresses[0] as string;
  client = new GrpcClient(address);
  while ((await client.failure('Get', { key: bytes('ready') })) !== 'no error');
});

test.after(async () => {
  client.close();
  await Promise.all(servers.map((server) => server.stop()));
  rmSync(directory, { recursive: true });
});

const newLease = async (): Promise<number> =>
  (await client.call('GrantLease', { ttl_millis: 600_000 })).lease;

/** Makes a call as JSON, with bytes as text. */
async function post(path: string, body: object = {}): Promise<Message> {
  const init = { method: 'POST', body: JSON.stringify(body) };
  return await (await fetch(`http://${address}/v1/${path}?text`, init)).json();
}

const valueAt = async (key: string): Promise<string | undefined> =>
  (await post('get', { key })).keys?.[0].value;

function listen(name: string, request: object) {
  const messages = client.listen(name, request)[Symbol.asyncIterator]();
  return {
    next: async (): Promise<Message> => (await within(30_000, name, messages.next())).value,
    [Symbol.asyncDispose]: async () => void (await messages.return?.()),
  };
}

test('a transaction takes one branch, also a nested one, and returns each result', async () => {
  const txn = {
    compares: [{ key: 't/a', version: 0 }],
    success: [
      { put: { key: 't/a', value: '1' } },
      {
        txn: {
          compares: [{ key: 't/a', value: '1' }],
          failure: [{ add: { key: 't/n', amount: -5 } }],
        },
      },
      { get: { key: 't/', prefix: true, count_only: true } },
    ],
    failure: [{ delete: { key: 't/a', prev_kv: true } }],
  };
  const { succeeded, results, revision } = await post('txn', txn);
  assert.is(succeeded, true);
  assert.equal(results, [
    { put: { create_revision: revision, version: '1' } },
    { txn: { results: [{ add: { value: '-5' } }] } },
    { get: { count: '2' } },
  ]);
  const again = await post('txn', txn);
  assert.equal([again.succeeded, again.results[0].delete.prev_kvs[0].value], [undefined, '1']);
  const read = await client.call('Txn', { success: [{ get: { key: bytes('t/n') } }] });
  assert.equal([read.index, String(read.results[0].get.keys[0].value)], [0, '-5']);
});

test('a transaction with a fence works only while the lock is held', async () => {
  const fence = await client.call('Lock', { name: 'txn', lease: await newLease() });
  const key = bytes('fenced');
  const [write, read] = [{ add: { key, amount: 1 } }, { get: { key } }].map((op) => ({
    fence,
    success: [op],
  })) as [object, object];
  const once = { ...write, idempotency_key: 'once' };
  const first = await client.call('Txn', once);
  assert.equal([first.succeeded, first.results[0].add.value], [true, 1]);
  assert.equal(await client.call('Txn', once), first);
  assert.is((await client.call('Txn', read)).results[0].get.count, 1);
  await client.call('Unlock', fence);
  assert.equal(
    [await client.failure('Txn', write), await client.failure('Txn', read)],
    [fenced, fenced],
  );
  assert.is(await client.failure('Add', { key, amount: 1, fence }), fenced);
  assert.is(await valueAt('fenced'), '1');
});

test('an operation with a field that would be ignored fails its transaction', async () => {
  const [key, fence] = [bytes('inner'), { key: bytes('k'), token: 1 }];
  const consumer = { stream: 's', group: 'g', lease: 1 };
  const rows = [
    {},
    { put: { key, fence } },
    { put: { key, expect_mod_revision: 0 } },
    { delete: { key, expect_mod_revision: 1 } },
    { add: { key, idempotency_key: 'a' } },
    { append: { records: [key], idempotency_key: 'a' } },
    { get: { key, prefix: true, after: key } },
    { txn: { fence } },
    { txn: { compares: [{ key }] } },
    { txn: { compares: [{ key, version: 1, relation: '==' }] } },
    { acknowledge: { ...consumer, seqs: [1, 2] } },
  ];
  for (const op of rows) {
    const txn = { success: [{ put: { key: bytes('outer') } }], failure: [op] };
    assert.is(await client.failure('Txn', txn), invalid, JSON.stringify(op));
  }
  assert.is((await client.call('Get', { key: bytes('outer') })).count, 0);
});

test('a page is not counted if its reader does not need that', async () => {
  for (const key of ['page/1', 'page/2']) await client.call('Put', { key: bytes(key) });
  for (const [no_count, count] of [
    [false, 2],
    [true, 0],
  ] as const) {
    const page = await client.call('Get', {
      key: bytes('page/'),
      prefix: true,
      limit: 1,
      no_count,
    });
    assert.equal([page.keys.length, page.more, page.count], [1, true, count]);
  }
});

test('transactions that are nested too deep are rejected, at every depth', async () => {
  await using line = await openBatch(address, undefined);
  let request: Uint8Array = new Uint8Array(0);
  for (let depth = 1; depth <= 6000; depth++) {
    const op = new BinaryWriter().uint32(0x3a).bytes(request).finish();
    request = new BinaryWriter().uint32(0x12).bytes(op).finish();
    if (depth % 500 !== 0 && depth !== 40) continue;
    const { error } = await line.ask({ method: 'Txn', request });
    assert.is(error?.code, depth === 40 ? undefined : 'BAD_REQUEST', `depth ${depth}`);
  }
});

test('the response to the deepest transaction fits JSON', async () => {
  let txn: object = { success: [{ get: { key: 'ready' } }] };
  let answered = 0;
  for (let depth = 1; depth <= 52; depth++) {
    if ((await post('txn', txn)).succeeded) answered = depth;
    txn = { success: [{ txn }] };
  }
  assert.is(answered, 49);
});

test('a number is added once for each idempotency key, and only to a number', async () => {
  const add = { key: 'sum', amount: '-3', idempotency_key: 'a' };
  assert.equal(
    [await post('add', add), await post('add', add)],
    [{ value: '-3' }, { value: '-3' }],
  );
  assert.is((await client.call('Add', { key: bytes('sum'), amount: 10 })).value, 7);
  await post('put', { key: 'word', value: 'a' });
  for (const key of ['sum', 'word']) {
    assert.is.not(
      await client.failure('Add', { key: bytes(key), amount: 2 ** 53 - 1 }),
      'no error',
    );
  }
  assert.equal([await valueAt('sum'), await valueAt('word')], ['7', 'a']);
});

test('a semaphore has as many holders as all agree on', async () => {
  const ask = async (more: object) => ({
    name: 'two',
    holders: 2,
    lease: await newLease(),
    ...more,
  });
  const first = await client.call('Lock', await ask({}));
  const second = await client.call('Lock', await ask({}));
  assert.is(await client.failure('Lock', await ask({ wait_millis: 0 })), 'ABORTED LOCKED');
  for (const holders of [1, 3]) {
    assert.is(await client.failure('Lock', await ask({ holders })), 'ABORTED CONFLICT');
  }
  const third = client.call('Lock', await ask({ wait_millis: 30_000 }));
  await client.call('Unlock', first);
  assert.ok((await third).token > second.token);
});

test('an election has one leader after the other, and observers see each value', async () => {
  const name = 'president';
  const valueIn = ({ leader }: Message) => leader && String(leader.value);
  await using observer = listen('Observe', { name });
  assert.is(valueIn(await observer.next()), null);
  const fence = await client.call('Campaign', { name, lease: await newLease(), value: bytes('a') });
  const next = client.call('Campaign', { name, lease: await newLease(), value: bytes('c') });
  const elected = await observer.next();
  assert.equal([valueIn(elected), elected.leader.create_revision], ['a', fence.token]);
  await client.call('Proclaim', { fence, value: bytes('b') });
  assert.is(valueIn(await observer.next()), 'b');
  assert.is((await post('get-leader', { name })).leader.value, 'b');
  await client.call('Unlock', fence);
  assert.ok((await next).token > fence.token);
  assert.is(valueIn(await observer.next()), 'c');
  assert.is(await client.failure('Proclaim', { fence, value: bytes('d') }), fenced);
  await using resumed = listen('Observe', { name, revision: elected.revision });
  assert.equal([await resumed.next(), await resumed.next()].map(valueIn), ['a', 'b']);
});

test('a consumer waits, takes a record, and acknowledges it together with its result', async () => {
  const group = { stream: 'jobs', group: 'g' };
  const consumer = { ...group, lease: await newLease() };
  await client.call('SetRetention', { stream: 'jobs' });
  assert.equal((await client.call('Consume', { ...consumer, create_at: 1, limit: 1 })).seqs, []);
  let isAwake = false;
  const woken = client.call('AwaitGroup', group).then(() => {
    isAwake = true;
  });
  await client.call('ListGroups', group);
  assert.not.ok(isAwake);
  await client.call('Append', { stream: 'jobs', records: [bytes('a'), bytes('b')] });
  await within(30_000, 'AwaitGroup', woken);
  assert.equal((await post('consume', { ...consumer, limit: 2 })).seqs, ['1', '2']);
  const append = { stream: 'results', records: [bytes('A')] };
  const finish = { success: [{ append }, { acknowledge: { ...consumer, seqs: [1] } }] };
  assert.is((await client.call('Txn', finish)).results[0].append.first_seq, 1);
  assert.is(await client.failure('Txn', finish), fenced);
  assert.is((await client.call('GetStream', append)).next_seq, 2);
  const again = await client.call('Consume', { ...consumer, retries: [{ seq: 2 }], limit: 1 });
  assert.equal([again.seqs, again.deliveries], [[2], 2]);
});

test('streams with a prefix are followed in the order of the log, from any position', async () => {
  const append = (stream: string) => client.call('Append', { stream, records: [bytes('r')] });
  const placesOf = ({ records }: Message) =>
    records.map((one: Message) => `${one.stream} ${one.seq}`);
  for (const stream of ['p/b', 'other', 'p/a']) await append(stream);
  await client.call('GetStream', { stream: 'p/a' });
  await using follow = listen('FollowPrefix', { prefix: 'p/' });
  const first = await follow.next();
  assert.equal(placesOf(first), ['p/b 1', 'p/a 1']);
  await append('p/b');
  assert.equal(placesOf(await follow.next()), ['p/b 2']);
  const after = { ...first.records[0], began_at: first.began_at };
  await using resumed = listen('FollowPrefix', { prefix: 'p/', after });
  assert.equal(placesOf(await resumed.next()), ['p/a 1', 'p/b 2']);
  const { streams, more } = await post('list-streams', { prefix: 'p/', limit: 1 });
  assert.equal([streams[0].name, more], ['p/a', true]);
});

test('a stream is sealed, opened again and limited', async () => {
  const append = { stream: 'views', records: [bytes('a'), bytes('b')] };
  await client.call('Append', append);
  const { state } = await client.call('Seal', append);
  assert.match(await client.failure('Append', append), 'SEALED');
  await client.call('OpenView', { ...append, view: state.views.at(-1).view });
  await client.call('Append', append);
  const limited = await post('set-retention', { stream: 'views', retention: { records_max: 1 } });
  assert.equal([limited.state.retention, limited.state.first_seq], [{ records_max: '1' }, '4']);
});

test('a lease with any id is granted, renewed, listed and revoked', async () => {
  for (const lease of ['9223372036854775807', '-5']) {
    assert.equal(await post('grant-lease', { lease }), { lease, ttl_millis: '10000' });
    assert.match(JSON.stringify(await post('grant-lease', { lease })), 'CONFLICT');
    await post('put', { key: 'leased', lease });
    assert.is((await post('get', { key: 'leased' })).keys[0].lease, lease);
    assert.equal(await post('keep-alive', { lease }), { lease, ttl_millis: '10000' });
    assert.equal((await post('renew-leases', { leases: ['7', lease] })).ttl_millis.slice(1), [
      '10000',
    ]);
    const { keys, remaining_millis: left } = await post('get-lease', { lease, with_keys: true });
    assert.equal([keys, left > 0], [['leased'], true]);
    assert.ok((await post('list-leases')).leases.includes(lease), lease);
    assert.is((await post('revoke-lease', { lease })).keys, '1');
    assert.is(await client.failure('KeepAlive', { lease }), 'NOT_FOUND LEASE_NOT_FOUND');
  }
});

test('each method that would keep a text or pass it on rejects one that is too long', async () => {
  await using line = await openBatch(address, undefined);
  const long = 'k'.repeat(300_000);
  const named = ['why', 'leave', 'transferLeader', 'removeMember', 'authenticate'] as const;
  const ofStream = ['read', 'follow', 'getStream', 'listGroups', 'awaitGroup'] as const;
  for (const one of [
    ...named.map((name) => call(0, name, { name: long })),
    ...ofStream.map((name) => call(0, name, { stream: long })),
    call(0, 'drain', { name: long }),
    call(0, 'undrain', { name: long }),
    call(0, 'canStop', { names: ['s1', long] }),
    call(0, 'canStop', { zone: long }),
    call(0, 'setPolicy', { text: `voters=3${' '.repeat(300_000)}` }),
    call(0, 'read', { key: long }),
    call(0, 'follow', { key: long }),
    call(0, 'awaitGroup', { stream: 's', group: long }),
    call(0, 'listStreams', { prefix: long }),
    call(0, 'listStreams', { after: long }),
    call(0, 'followPrefix', { prefix: long }),
    call(0, 'followPrefix', { after: { stream: long } }),
  ]) {
    const { error } = await line.ask(one);
    assert.is(error?.code, 'BAD_REQUEST', one.method);
    assert.match(error?.message ?? '', /^[\w ]+ (has at most|1 to) \d+ bytes$/, one.method);
  }
});

test('a batch that its client has ended still answers, and then ends', async () => {
  const login = { user: { name: 'ann' } };
  const put = call(1, 'put', { key: bytes('last') });
  const rows = [
    [{}, 0],
    [login, 0],
    [{ calls: [put] }, 1],
    [{ ...login, calls: [put] }, 1],
  ] as const;
  for (const [message, count] of rows) {
    const batch = client.pipeline('Batch');
    batch.end(message);
    const [first, ...rest] = await within(30_000, 'the end', batch.toArray());
    assert.match(first.hello.server, /^s\d$/);
    assert.is(rest.flatMap(({ results }) => results).length, count);
  }
});

test('each server answers which members can stop, and rejects odd questions', async () => {
  const { members } = await client.call('Status');
  const names: string[] = members.map(({ name }: Message) => name);
  const rows: readonly (readonly [{ names?: string[]; zone?: string }, string])[] = [
    [{}, 'BAD_REQUEST'],
    [{ names: [''] }, 'BAD_REQUEST'],
    [{ names: ['a\nb'] }, 'BAD_REQUEST'],
    [{ zone: '\u0000' }, 'BAD_REQUEST'],
    [{ names: Array(100_000).fill('s1') }, 'BAD_REQUEST'],
    [{ names: Array(256).fill('ä'.repeat(64)) }, 'NOT_FOUND'],
    [{ zone: 'ä'.repeat(64) }, 'NOT_FOUND'],
    [{ names: [...names, '__proto__'] }, 'NOT_FOUND'],
  ];
  // Followers pass the question on, so it must fit a message between servers.
  for (const { addresses } of members) {
    await using line = await openBatch(addresses[0], undefined);
    for (const [at, [request, code]] of rows.entries()) {
      assert.is((await line.ask(call(0, 'canStop', request))).error?.code, code, `row ${at}`);
    }
  }
  const { can_stop, message } = await post('can-stop', { names: [...names, ...names] });
  assert.not.ok(can_stop);
  assert.match(message, /^s\d, s\d, s\d cannot stop now: only 0 of 3 voters would be left/);
});

test('operators see the cluster, and change its policy and its leader', async () => {
  const { self, leader, members } = await client.call('Status');
  assert.equal([members.length, (await post('members')).members.length], [3, 3]);
  assert.is((await post('status')).self.name, self.name);
  assert.is((await client.call('Plan')).now.voters.length, 3);
  assert.is((await post('plan')).leader, leader.name);
  assert.is((await post('why', { name: self.name })).state, 'voter');
  assert.is((await post('history')).rows.at(-1).voters.length, 3);
  await client.call('SetPolicy', { text: 'dead-after=77s' });
  const { settings } = await post('get-policy');
  assert.is(settings.find(({ name }: Message) => name === 'dead-after').from, 'log');
  assert.is(await client.failure('SetPolicy', { text: 'nonsense' }), invalid);
  assert.ok((await client.call('Backup', { backup: 1 })).frame.length > 0);
  assert.not.match((await client.call('ConsoleLink')).message, 'token');
  for (const name of ['Leave', 'RemoveMember', 'TransferLeader', 'Drain', 'Undrain']) {
    for (const member of ['nobody', 'a\nb', '\u0000'.repeat(128)]) {
      assert.match(await client.failure(name, { name: member }), /NOT_FOUND|BAD_REQUEST/, name);
    }
  }
  await post('transfer-leader', { name: self.name });
  assert.is((await client.call('Plan')).leader, self.name);
  assert.match(await client.failure('RemoveMember', leader), /^FAILED_PRECONDITION/);
  await client.call('RemoveMember', { name: leader.name, force: true });
  const { rows } = await client.call('History');
  assert.ok(rows.some(({ voters }: Message) => !voters.includes(leader.name)));
});

test('a plain password is hashed by the server, and never shown', async () => {
  const [user, password] = ['root', 'a-password'];
  await client.call('ChangeAuth', { add_user: { user, password: 'old' } });
  await post('change-auth', { set_password: { user, password } });
  await post('change-auth', { grant_role: { user, role: 'root' } });
  for (const wrong of [{ password: 'k'.repeat(73) }, { hash: 'plain' }, { user, password }]) {
    assert.is(await client.failure('ChangeAuth', { add_user: { user: 'ann', ...wrong } }), invalid);
  }
  await using line = await openBatch(address, undefined);
  const { session } = (await line.ask(call(0, 'openSession'))).response;
  const change = { $case: 'addUser', value: { user: 'ann', password } } as const;
  const { error } = await line.ask(call(0, 'changeAuth', { change }, { session, sequence: 1 }));
  assert.match(error?.message ?? '', 'give the hash');
  await client.call('ChangeAuth', { enable: {} });
  assert.match(await client.failure('GetAuth', {}), /^UNAUTHENTICATED/);
  assert.match(await client.failure('Authenticate', { name: user, password: 'old' }), /^UNAUTH/);
  const { token } = await client.call('Authenticate', { name: user, password });
  client.metadata.set('authorization', token);
  const { is_enabled: isEnabled, users } = await client.call('GetAuth');
  assert.equal([isEnabled, users.length, users[0].has_password], [true, 1, true]);
  assert.not.match(JSON.stringify(users), /a-password|\$2/);
});

test.run();
