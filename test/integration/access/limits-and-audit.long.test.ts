/**
 * The limits of a user and the audit log, on every interface of a real server.
 */

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { nodeClock } from '../../../src/core/base/node-clock.ts';
import { newSecretText } from '../../../src/core/transport/network/network-secret.ts';
import { UserLimits } from '../../../src/service/api/auth/user-limits.ts';
import type { Client } from '../../../src/service/client/client.ts';
import { connect } from '../../../src/service/client/connect.ts';
import type { Server } from '../../../src/service/server/server.ts';
import type { ReplicaApi } from '../../../src/service/serving/api.ts';
import type { Limits } from '../../../src/service/state/commands/auth-commands.ts';
import { aclOf } from '../../../src/service/state/zookeeper/znode.ts';
import { openBatch } from '../../support/access/callers.ts';
import { call } from '../../support/api/batch-line.ts';
import { changeAuth } from '../../support/client/auth-changes.ts';
import { AuthClient, bytes, methods } from '../../support/etcd/auth-client.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { ZkClient } from '../../support/zookeeper/zk-client.ts';
import { encodeRequest } from '../../support/zookeeper/zk-codec.ts';

const directory = fs.mkdtempSync(`${tmpdir()}/quorate-audit-`);
const auditLog = `${directory}/audit.log`;
const [password, value] = ['a-password', 'a-value'];
const patiently = { timeoutMillis: 60_000, signal: undefined };

let server: Server;
let address = '';
let operator: Client;
/** Clients of the user ann. */
let library: Client;
let etcd: AuthClient;
let zk: ZkClient;

const limit = (limits: Partial<Limits>): Promise<void> => {
  const none = { requestsPerSecond: 0, storedBytes: 0, watches: 0 };
  const change = { kind: 'setLimits', user: 'ann', limits: { ...none, ...limits } } as const;
  return changeAuth(operator, change);
};

function post(path: string, body: object, token = etcd.token, signal?: AbortSignal) {
  const headers = { 'content-type': 'application/json', authorization: token ?? '' };
  const request = { method: 'POST', headers, body: JSON.stringify(body), signal: signal ?? null };
  return fetch(`http://${address}${path}`, request);
}

const codeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'ok',
    ({ code }) => code,
  );

test.before(async () => {
  const place = { listen: '127.0.0.1:0', data: `${directory}/data`, mdns: false, auditLog };
  server = await createTestServer({
    ...place,
    secret: newSecretText(),
    bcryptCost: 4,
    console: 'write',
  });
  [address = ''] = server.addresses;
  operator = await connect({ server, timeoutMillis: 60_000 });
  etcd = new AuthClient(address);
  for (const name of ['root', 'ann']) {
    await etcd.ask('Auth/UserAdd', { name, password });
    await etcd.ask('Auth/RoleAdd', { name });
    await etcd.ask('Auth/UserGrantRole', { user: name, role: name });
  }
  for (const names of [{ key: bytes('a') }, { key: bytes('/a'), space: 'znodes' as const }]) {
    const end = names.key.with(-1, 'b'.charCodeAt(0));
    const permission = { access: 'readWrite', ...names, end } as const;
    await changeAuth(operator, { kind: 'grantPermission', role: 'ann', permission });
  }
  await etcd.ask('Auth/AuthEnable');
  await etcd.logIn('ann', password);
  library = await connect({ targets: [address], user: 'ann', password, timeoutMillis: 60_000 });
  zk = await ZkClient.connect(address);
  await zk.call({ op: 'auth', scheme: 'digest', data: `ann:${password}` });
});

test.after(async () => {
  etcd.close();
  zk.close();
  await Promise.all([library.close(), operator.close()]);
  await server.stop();
  fs.rmSync(directory, { recursive: true });
});

test('the rate of a user allows one second at once, and never stops a renewal', () => {
  let now = 0;
  const state = { tokenKey: bytes('k'), limits: new Map([['ann', { requestsPerSecond: 3 }]]) };
  const clock = { monotonicMillis: () => now } as typeof nodeClock;
  const limits = new UserLimits({ auth: { state } } as unknown as ReplicaApi, clock);
  const as = (name: string, isRoot = false) => ({ caller: { name, passwordIndex: 0 }, isRoot });
  const admitted = (sender = as('ann'), operation = 'Put'): number =>
    Array.from({ length: 9 }, () => limits.admit(sender, operation)).filter((no) => !no).length;
  assert.equal([admitted(), admitted(as('bob')), admitted(as('ann', true))], [3, 9, 9]);
  assert.is(admitted(as('ann'), 'LeaseKeepAlive'), 9);
  now += 700;
  assert.is(admitted(), 2);
  now += 60_000;
  const delays = Array.from({ length: 9 }, () => Math.round(limits.delay(as('ann'))));
  assert.equal(delays, [0, 0, 0, 333, 667, 1000, 1000, 1000, 1000]);
});

test('too many requests are rejected, repeated or delayed', async () => {
  await limit({ requestsPerSecond: 20 });
  const many = <T>(call: () => Promise<T>, length = 100) =>
    Promise.all(Array.from({ length }, call));
  const outcomes = await many(() => etcd.outcome('KV/Range', { key: bytes('a') }));
  assert.equal([...new Set(outcomes)], ['ok', 'too many requests']);
  // Each of these gets through in the end, but not faster than the limit allows.
  for (const call of [() => zk.call({ op: 'exists', path: '/a' }), () => library.put('a', '1')]) {
    const start = performance.now();
    await many<unknown>(call, 30);
    assert.ok(performance.now() - start > 400);
  }
  assert.is(zk.isClosed, false);
});

test('the stored bytes of a user limit every protocol', async () => {
  const aclBytes = aclOf([{ permissions: 31, scheme: 'world', id: 'anyone' }]).length;
  // Each has its name, its value, and a fixed cost. The znode also has an ACL.
  const [keyBytes, znodeBytes] = [1 + 7 + 64, 2 + 7 + 100 + aclBytes];
  await limit({ storedBytes: keyBytes + 1 });
  await library.put('a', value);
  assert.is((await zk.call({ op: 'create', path: '/a', data: value })).error, 0);
  const tries = async () => [
    await codeOf(library.put('a', value)),
    await etcd.outcome('KV/Put', { key: bytes('a'), value: bytes(value) }),
    (await post('/v1/put?text', { key: 'a', value })).status,
    (await zk.call({ op: 'create', path: '/a/b' })).error,
  ];
  assert.equal(await tries(), ['STATE_FULL', 'mvcc: database space exceeded', 429, -125]);
  assert.is((await operator.auth(patiently)).users[0]?.storedBytes, keyBytes + znodeBytes);
  assert.is((await zk.call({ op: 'delete', path: '/a' })).error, 0);
  assert.equal(await tries(), ['ok', 'ok', 200, -101]);
});

test('the watches of all protocols count together, until they end', async () => {
  await limit({ watches: 3 });
  const stream = etcd.open('Watch/Watch', methods['Watch/Watch']);
  const ofEtcd = async () => {
    stream.send({ create_request: { key: bytes('a') } } as never);
    return (await stream.next())?.cancel_reason;
  };
  const ofZk = async (path: string) => (await zk.call({ op: 'exists', path, watch: true })).error;
  const ended = new AbortController();
  const ofJson = () => post('/v1/watch?text', { key: 'a' }, etcd.token, ended.signal);
  const open = await ofJson();
  assert.equal([open.status, await ofEtcd(), await ofZk('/a')], [200, '', -101]);
  assert.match(String(await ofEtcd()), 'this user has 3 open watches');
  assert.equal([await ofZk('/a'), await ofZk('/a1'), (await ofJson()).status], [-101, -125, 429]);
  const watch = library.watch({ key: 'a' })[Symbol.asyncIterator]();
  assert.is(await codeOf(watch.next()), 'OVERLOADED');
  await zk.call({ op: 'removeWatches', path: '/a', type: 3 });
  assert.is(await ofEtcd(), '');
  ended.abort();
  stream.close();
});

test('the watches of a batch count together, and no longer than they last', async () => {
  await limit({ watches: 1000 });
  await using line = await openBatch(address, etcd.token);
  const watch = call(0, 'watch', { key: bytes('a') });
  const results = await Promise.all(Array.from({ length: 1100 }, () => line.ask(watch)));
  const open = results.filter(({ error }) => error === null);
  // Those of the last test may not have ended yet.
  assert.ok(open.length > 990 && open.length <= 1000, `${open.length} are open`);
  line.say(...open.map(({ id }) => ({ id, cancel: true })));
  const { id, error } = await line.ask(watch);
  line.say({ id, cancel: true });
  assert.is(error, null);
});

test('the audit log has each change, rejection and failed login, and no value', async () => {
  await limit({});
  await library.put('a1', value);
  await codeOf(library.put('b1', value));
  await etcd.ask('KV/Put', { key: bytes('a2'), value: bytes(value) });
  await etcd.ask('KV/Put', { key: Uint8Array.of(0xff), value: bytes(value) });
  await etcd.ask('Auth/Authenticate', { name: 'ann', password: `${password}?` });
  await post('/v1/delete?text', { key: 'a3', prefix: true });
  await zk.call({ op: 'create', path: '/a4', data: value });
  await zk.call({ op: 'create', path: '/b4', data: value });
  await zk.call({ op: 'getData', path: '/a4' });
  using root = await new AuthClient(address).logIn('root', password);
  const txn = { success: [{ put: { key: 'c', value } }] };
  await post('/console/Txn?text', txn, root.token);
  await post('/console/Txn?text', txn);
  await post('/console/SetPolicy', { text: 'voters=3' }, root.token);
  await post('/v1/drain', { name: 'n'.repeat(5000) }, root.token);
  await codeOf(operator.removeMember('nobody'));
  await codeOf(operator.drain('nobody'));
  await codeOf(operator.undrain('nobody'));
  await codeOf(operator.pauseGroup('g'));
  await post('/console/ResumeGroup', { stream: 'log', group: 'g' }, root.token);
  await post('/console/ReleaseLock?text', { key: 'lock/l//7', token: 7 }, root.token);
  // Questions leave no line.
  await codeOf(operator.canStop(['nobody']));
  await operator.why('nobody');
  // The clients of these writes do not wait for their results. The first has not logged in.
  const stranger = await ZkClient.connect(address);
  const ops = [...'123456'].map((name) => ({ op: 'delete', path: `/${name}` }) as const);
  stranger.socket.write(
    Buffer.concat([encodeRequest(1, { op: 'multi', ops }), Buffer.of(1, 0, 0, 0)]),
  );
  await stranger.call({ op: 'ping' });
  zk.send({ op: 'delete', path: '/a4' }, () => undefined);
  zk.socket.write(Buffer.alloc(8, 0xff));
  await zk.call({ op: 'ping' });
  await server.stop();
  const text = fs.readFileSync(auditLog, 'utf8');
  assert.not.match(text, new RegExp(`${value}|${password}|\\$2[aby]\\$|tokenKey`));
  const all = text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  const lines = all.slice(all.findLastIndex(({ operation }) => operation === 'setLimits'));
  const brief = lines.map(({ user, secret, protocol, operation, targets, result }) => {
    const names = targets.flatMap(Object.entries).flat();
    return [secret ? 'secret' : user, protocol, operation, ...names, result].join(' ');
  });
  assert.equal(brief, [
    'secret quorate.v1 setLimits user ann requestsPerSecond 0 storedBytes 0 watches 0 ok',
    'ann quorate.v1 put key a1 ok',
    'ann quorate.v1 Put key b1 PERMISSION_DENIED',
    'ann etcd put key a2 ok',
    'ann etcd Put keyHex ff PERMISSION_DENIED',
    'ann  logIn UNAUTHENTICATED',
    'ann quorate.v1 deleteRange key a3 end a4 ok',
    'ann zookeeper create znode /a4 ok',
    'ann zookeeper create znode /b4 noAuth',
    'root console txn key c ok',
    'ann console Txn UNAUTHENTICATED',
    'root console setPolicy policy voters=3 ok',
    `root quorate.v1 drain member ${'n'.repeat(1024)} BAD_REQUEST`,
    'secret quorate.v1 removeMember member nobody NOT_FOUND',
    'secret quorate.v1 drain member nobody NOT_FOUND',
    'secret quorate.v1 undrain member nobody NOT_FOUND',
    'secret quorate.v1 pauseGroup group g NOT_FOUND',
    'root console resumeGroup group g NOT_FOUND',
    'root console txn key lock/l//7 ok',
    ' zookeeper multi znode /1 znode /2 znode /3 znode /4 noAuth',
    'ann zookeeper delete znode /a4 unknown',
  ]);
  // A write that the state machine rejects has a log entry too, whichever way it has come.
  const ofGroups = lines.filter(({ operation }) => operation.endsWith('Group'));
  assert.is(ofGroups.filter(({ index }) => index > 0).length, 2);
  const remote = lines.filter(({ secret }) => !secret).map(({ from }) => from);
  assert.equal([...new Set(remote)], ['127.0.0.1']);
});

test.run();
