/**
 * Logins in a batch and by ZooKeeper's protocol, and certificates on all interfaces. What is
 * open when a permission ends must end too.
 */

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { get } from 'node:https';
import { connect as connectTls } from 'node:tls';
import { promisify } from 'node:util';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { hostOf, portOf } from '../../../src/core/base/encoding/addresses.ts';
import { parseSecret } from '../../../src/core/transport/network/network-secret.ts';
import { connect } from '../../../src/service/client/connect.ts';
import type { ConnectOptions } from '../../../src/service/client/options.ts';
import { Authority } from '../../../src/service/server/auth/authority.ts';
import { type Names, rangeOfNames } from '../../../src/service/state/commands/permission-names.ts';
import { callHttp, openBatch } from '../../support/access/callers.ts';
import { password, type Stage, secret, withStage } from '../../support/access/stage.ts';
import { call } from '../../support/api/batch-line.ts';
import { failureText, GrpcClient } from '../../support/api/grpc-client.ts';
import { eventually } from '../../support/process/eventually.ts';
import { text } from '../../support/state/fixtures.ts';
import { digestOf } from '../../support/zookeeper/random-requests.ts';
import { askWord, ZkClient } from '../../support/zookeeper/zk-client.ts';

const may = (on: Names['on'], name: string) =>
  ({ access: 'readWrite', ...rangeOfNames({ on, name: text(name), isPrefix: true }) }) as const;

const revoke = (stage: Stage, on: Names['on'], name: string) =>
  stage.change({ kind: 'revokePermission', role: 'ann', range: may(on, name) });

const outcome = (call: Promise<unknown>) =>
  call.then(
    () => 'ok',
    (error) => error.code,
  );

const library = ({ address }: Stage, options: ConnectOptions) =>
  connect({ targets: [address], timeoutMillis: 60_000, ...options });

test('the library logs in without the secret, and with it is only its user', () =>
  withStage({}, async (stage) => {
    await stage.addUser('ann', [
      may('keys', 'a'),
      may('locks', 'l'),
      may('streams', 's'),
      may('groups', 'g'),
    ]);
    const ann = { user: 'ann', password };
    for (const login of [ann, { token: await stage.token('ann') }, { ...ann, secret }]) {
      await using client = await library(stage, login);
      const calls = [client.put('b', '1'), client.put('a', '1'), client.get('b'), client.get('a')];
      assert.is(
        `${await Promise.all(calls.map(outcome))}`,
        'PERMISSION_DENIED,ok,PERMISSION_DENIED,ok',
      );
      await (await client.lock('l')).release();
      assert.not.match(await client.consoleLink(), 'token');
    }
    assert.is(await outcome(library(stage, { ...ann, password: 'x' })), 'UNAUTHENTICATED');
    assert.is(await outcome(library(stage, { token: 'x' })), 'LOGIN_EXPIRED');
    await using client = await library(stage, ann);
    const leases = [await client.lease(), await client.lease()].map(({ id }) => id);
    await stage.operator.put('b', '1', { lease: leases[0] as number });
    const ttls = await client.renewLeases(leases);
    assert.equal(ttls.map(Boolean), [false, true], 'it loses only the lease with a key of another');
    await stage.renewPassword('ann');
    // A write that is sent before the client has seen its connection end would be in doubt.
    await client.get('a');
    assert.is(await outcome(client.put('a', '2')), 'ok', 'it logs in again, with a new session');
    await stage.change({ kind: 'disable' });
    const later = library(stage, { ...ann, timeoutMillis: 2000 });
    assert.is(await outcome(later), 'UNAUTHENTICATED', 'a password lets nobody in any more');
  }));

test('a watch and a follow end with their permission, and the others go on', () =>
  withStage({}, async (stage) => {
    const { operator } = stage;
    await stage.addUser('ann', [may('keys', 'a'), may('keys', 'b'), may('streams', 's')]);
    await using client = await library(stage, { user: 'ann', password });
    const write = () =>
      Promise.all([
        operator.put('a', ''),
        operator.put('b', ''),
        operator.append('', { stream: 's' }),
      ]);
    const readers = [
      client.watch({ key: 'a', revision: 1 }),
      client.watch({ key: 'b', revision: 1 }),
      client.follow({ stream: 's', from: 1 }),
    ];
    const next = async () => `${await Promise.all(readers.map((one) => outcome(one.next())))}`;
    await write();
    assert.is(await next(), 'ok,ok,ok');
    await Promise.all([revoke(stage, 'keys', 'a'), revoke(stage, 'streams', 's'), write()]);
    assert.is(await next(), 'PERMISSION_DENIED,ok,PERMISSION_DENIED');
  }));

test('a user gets nothing from the session or the idempotency key of another', () =>
  withStage({}, async (stage) => {
    await stage.addUser('ann', [may('keys', 'a')]);
    await using root = await openBatch(stage.address, await stage.token('root'));
    await using ann = await openBatch(stage.address, await stage.token('ann'));
    const { session: theirs } = (await root.ask(call(0, 'openSession'))).response;
    const { session: own } = (await ann.ask(call(0, 'openSession'))).response;
    // The idempotency key of a transaction is the same for all keys.
    const write = (session: number, key: string, sequence = 1) => {
      const success = [{ op: { $case: 'put', value: { key: text(key) } } }] as const;
      return call(0, 'txn', { success, idempotencyKey: 'once' }, { session, sequence });
    };
    const first = await root.ask(write(theirs, 'b'));
    const errors = [
      await ann.ask(write(theirs, 'a')),
      await ann.ask({ ...write(theirs, 'a'), skip: true }),
      await ann.ask(call(0, 'closeSession', { session: theirs })),
      await ann.ask(write(0, 'b')),
    ].map(({ error }) => error?.code);
    assert.equal(errors, [...Array(3).fill('SESSION_EXPIRED'), 'PERMISSION_DENIED']);
    assert.is((await ann.ask(write(own, 'a'))).response.revision, first.response.revision + 1);
    assert.equal((await root.ask(write(theirs, 'b'))).response, first.response);
    ann.post({ login: { $case: 'token', value: await stage.token('root') } });
    await ann.closed;
  }));

test('a forbidden write never reaches the log, and a skip lets its session go on', () =>
  withStage({}, async (stage) => {
    await stage.addUser('ann', [may('keys', 'a')]);
    await using ann = await openBatch(stage.address, await stage.token('ann'));
    const { session } = (await ann.ask(call(0, 'openSession'))).response;
    const put = (key: string, more: object) => ann.ask(call(0, 'put', { key: text(key) }, more));
    const entries = async () => (await stage.operator.status()).lastIndex;
    const before = await entries();
    for (let count = 0; count < 20; count++) {
      const { error, isApplied } = await put('b', count % 2 === 0 ? {} : { session, sequence: 1 });
      assert.equal([error?.code, isApplied], ['PERMISSION_DENIED', false]);
    }
    // The leader may write an entry of its own meanwhile.
    assert.ok((await entries()) - before < 5);
    assert.ok((await put('b', { session, sequence: 1, skip: true })).isSkipped);
    assert.is((await put('a', { session, sequence: 2 })).response.version, 1);
    assert.is(await stage.operator.get('b'), null);
  }));

test('a forbidden append of a pipeline fails in its turn, and never reaches the log', () =>
  withStage({}, async (stage) => {
    await stage.addUser('ann', [may('streams', 'a')]);
    const client = new GrpcClient(stage.address);
    const pipeline = client.pipeline('AppendPipeline', await stage.token('ann'));
    const ended = once(pipeline, 'error');
    pipeline.write({ stream: 'a', records: [text('1')] });
    await once(pipeline, 'data');
    const before = (await stage.operator.status()).lastIndex;
    for (let count = 0; count < 20; count++) pipeline.write({ stream: 'b', records: [text('2')] });
    assert.match(failureText((await ended)[0]), 'PERMISSION_DENIED');
    assert.is((await stage.operator.status()).lastIndex, before);
    client.close();
  }));

test('a batch ends with its login, and all calls fail after a wrong one', () =>
  withStage({}, async (stage) => {
    await stage.addUser('ann', [may('keys', 'a')]);
    const get = call(0, 'get', { key: text('a') });
    await using ann = await openBatch(stage.address, await stage.token('ann'));
    await using guess = await openBatch(stage.address, undefined);
    guess.post({ login: { $case: 'user', value: { name: 'ann', password: 'wrong' } } });
    assert.is((await guess.ask(get)).error?.code, 'UNAUTHENTICATED');
    await stage.addUser('bob', []);
    assert.is((await ann.ask(get)).error, null, 'a change of other users does not end it');
    await stage.renewPassword('ann');
    assert.is(await ann.ask(get).catch(() => 'closed'), 'closed');
  }));

test('a consumer ends with its permission, and the empty prefix allows all keys', () =>
  withStage({}, async (stage) => {
    await stage.addUser('ann', [may('keys', ''), may('streams', 's'), may('groups', 'g')]);
    await using client = await library(stage, { user: 'ann', password });
    await client.append('job', { stream: 's' });
    const revoked = client.consume({ stream: 's', group: 'g' }, () => revoke(stage, 'groups', 'g'));
    assert.is(await outcome(revoked), 'PERMISSION_DENIED');
    await (await client.elect('e', 'ann')).proclaim('again');
    assert.is((await client.range({ prefix: '' })).keys.length, 1);
    await client.watch({ prefix: '', initial: true }).next();
  }));

test('a read of a lease that waits shows no key that another user attaches meanwhile', () =>
  withStage({}, async (stage) => {
    const { operator } = stage;
    await stage.addUser('ann', []);
    await using ann = await openBatch(stage.address, await stage.token('ann'));
    const { id: lease } = await operator.lease({ ttlMillis: 600_000 });
    ann.post({ seenIndex: (await operator.status()).appliedIndex + 3 });
    const read = ann.ask(call(0, 'getLease', { lease: `${lease}`, withKeys: true, stale: true }));
    await ann.ask(call(0, 'status'));
    for (const key of ['a', 'b', 'c']) await operator.put(key, '', { lease });
    assert.is((await read).error?.code, 'PERMISSION_DENIED');
  }));

test('a call that waits for a lock ends with its permission, and leaves the queue', () =>
  withStage({}, async (stage) => {
    await stage.addUser('ann', [may('locks', 'l')]);
    await using _ = await stage.operator.lock('l');
    const client = new GrpcClient(stage.address);
    try {
      client.metadata.set('authorization', await stage.token('ann'));
      const { lease } = await client.call('GrantLease', { ttl_millis: 600_000 });
      const changes = stage.operator.watch({ prefix: 'lock/', revision: 3 });
      const waiting = client
        .call('Lock', { name: 'l', lease, wait_millis: 20_000 })
        .catch(failureText);
      await changes.next();
      await revoke(stage, 'locks', 'l');
      assert.match(await waiting, /^PERMISSION_DENIED/);
      assert.is((await changes.next()).value?.events[0]?.type, 'delete');
    } finally {
      client.close();
    }
  }));

test('a digest is a user only with its password, and ACLs still apply', () =>
  withStage({}, async (stage) => {
    await stage.addUser('ann', [may('znodes', '/a'), may('znodes', '/b')]);
    const root = await stage.zooKeeper(`root:${password}`);
    const acl = [{ perms: 31, scheme: 'digest', id: digestOf('ann:wrong') }];
    assert.is((await root.call({ op: 'create', path: '/a', acl })).error, 0);
    const errors = async (...digests: string[]) => {
      const client = await stage.zooKeeper(...digests);
      const calls = [
        client.call({ op: 'getData', path: '/a' }),
        client.call({ op: 'setData', path: '/a' }),
      ];
      return `${(await Promise.all(calls)).map(({ error }) => error)}`;
    };
    for (const digest of ['ann:wrong', `ann:${password}`, `root:${password}`]) {
      assert.is(await errors(digest), '-102,-102', digest);
    }
    assert.is(await errors(`ann:${password}`, 'ann:wrong', 'other:x'), '0,0');
    const ann = await stage.zooKeeper(`ann:${password}`);
    await ann.call({ op: 'addWatch', path: '/b', type: 1 });
    await root.call({ op: 'create', path: '/b' });
    await ann.call({ op: 'getData', path: '/b', watch: true });
    await revoke(stage, 'znodes', '/b');
    await root.call({ op: 'delete', path: '/b' });
    await ann.call({ op: 'sync' });
    assert.is((await ann.call({ op: 'checkWatches', path: '/b', type: 2 })).error, 0);
    assert.equal(ann.events, ['created /b']);
    assert.match(await askWord(stage.address, 'srvr'), 'Mode:');
    for (const word of ['mntr', 'dump']) assert.match(await askWord(stage.address, word), 'log in');
    await stage.change({ kind: 'disable' });
    const early = await stage.zooKeeper(`ann:${password}`);
    await early.call({ op: 'sync' });
    await stage.change({ kind: 'enable' });
    assert.is((await early.call({ op: 'sync' })).error, -4, 'it connects again, to log in');
  }));

test('a program keeps its idempotency keys when authentication is turned off and on', () =>
  withStage({}, async (stage) => {
    await stage.addUser('ann', [may('keys', 'a')]);
    const add = async (idempotencyKey: string): Promise<number> => {
      await using client = await library(stage, { user: 'ann', password, secret });
      return await client.add('a', 1, { idempotencyKey });
    };
    const sums = [await add('while on')];
    await stage.change({ kind: 'disable' });
    sums.push(await add('while on'), await add('while off'));
    await stage.change({ kind: 'enable' });
    sums.push(await add('while on'), await add('while off'), await add('new'));
    assert.equal(sums, [1, 1, 2, 1, 2, 3]);
  }));

test('only root learns from the alarm which group holds a stream back', () =>
  withStage({}, async (stage) => {
    const { operator } = stage;
    const queue = { stream: 'payroll', group: 'clerks' };
    await stage.addUser('ann', []);
    await operator.appendBatch(['1', '2', '3'], { stream: queue.stream });
    const stop = new AbortController();
    await operator.consume({ ...queue, signal: stop.signal }, () => stop.abort());
    await operator.setRetention({ recordsMax: 1 }, { stream: queue.stream });
    const alarm = async (client = operator) => (await client.status()).self.alarm;
    await eventually('the alarm is raised', async () => (await alarm()) !== null);
    assert.match(String(await alarm()), '"clerks" of "payroll"');
    await using ann = await library(stage, { user: 'ann', password });
    assert.match(String(await alarm(ann)), /^a consumer group holds .*: root sees which$/);
    assert.not.match(JSON.stringify(await ann.status()), /clerks|payroll/);
    assert.is(await outcome(operator.trim(4, { stream: queue.stream })), 'CONFLICT');
    const limits = { recordsMax: 1, force: true };
    const { state } = await operator.setRetention(limits, { stream: queue.stream });
    assert.equal([state.firstSeq, state.retention.force], [3, true]);
    await eventually('the alarm ends', async () => (await alarm()) === null);
    assert.is((await operator.trim(4, { stream: queue.stream, force: true })).state.firstSeq, 4);
  }));

test('wrong passwords count together on all interfaces', () =>
  withStage({}, async (stage) => {
    const metrics = `http://${stage.address}/metrics`;
    const basic = (given: string) => `Basic ${btoa(`root:${given}`)}`;
    assert.ok(await callHttp(metrics, basic(password)));
    // Attempts are allowed again as time passes, so each interface goes on until it is rejected.
    const guesses: readonly (() => Promise<boolean>)[] = [
      async () => (await (await stage.zooKeeper('root:x')).call({ op: 'sync' })).error === -4,
      async () => (await fetch(metrics, { headers: { authorization: basic('x') } })).status === 429,
      () =>
        library(stage, { user: 'root', password: 'x', timeoutMillis: 300 }).then(
          () => false,
          ({ message }) => /too many wrong/.test(message),
        ),
    ];
    for (const isRejected of guesses) {
      for (let count = 0; !(await isRejected()); count++) assert.ok(count < 100, `${isRejected}`);
    }
  }));

test('a certificate is the same user on every interface, until it expires', () =>
  withStage({ tls: true }, async (stage) => {
    await stage.addUser('ann', [may('keys', 'a'), may('znodes', '/a'), may('actions', 'metrics')]);
    const authority = new Authority(parseSecret(secret).spoken);
    const [host, port] = [hostOf(stage.address), portOf(stage.address)];
    const allowed = async (name: string, millis: number): Promise<string> => {
      const times = { fromMillis: Date.now(), untilMillis: Date.now() + millis };
      const tls = {
        ...authority.issue({ name, hosts: null, ...times }),
        ca: authority.certificate(),
      };
      const page = async (path: string) => {
        const [response] = await once(get({ host, port, path, ...tls, agent: false }), 'response');
        return response.resume().statusCode === 200;
      };
      const ofLibrary = async () => {
        await using client = await library(stage, {
          tls,
          timeoutMillis: millis > 0 ? 60_000 : 300,
        });
        return (await client.put('a', '1')).revision > 0;
      };
      const zooKeeper = async () => {
        const client = await ZkClient.connect(connectTls({ host, port, ...tls }));
        const { error } = await client.call({ op: 'create', path: '/a', flags: 2 });
        client.close();
        return error === 0;
      };
      const calls = [ofLibrary(), zooKeeper(), page('/metrics'), page('/commands/mntr')];
      return `${await Promise.all(calls.map((call) => call.catch(() => false)))}`;
    };
    assert.is(await allowed('ann', 3_600_000), 'true,true,true,true');
    assert.is(await allowed('bob', 3_600_000), 'false,false,false,false');
    assert.is(await allowed('ann', -60_000), 'false,false,false,false');
    await revoke(stage, 'keys', 'a');
    assert.is(await allowed('ann', 3_600_000), 'false,true,true,true');
    await stage.change({ kind: 'deleteUser', user: 'ann' });
    assert.is(await allowed('ann', 3_600_000), 'false,false,false,false');
    const plain = library(stage, { user: 'root', password, timeoutMillis: 300 });
    assert.is(await outcome(plain), 'UNAUTHENTICATED', 'a password needs a verified server');
  }));

test('a session of ZooKeeper loses its connection and its nodes with its permission', () =>
  withStage({ zookeeperTimeoutMin: 2000 }, async (stage) => {
    await stage.addUser('ann', [may('znodes', '/a')]);
    const root = await stage.zooKeeper(`root:${password}`);
    const hello = { timeoutMillis: 3000 };
    const ann = await ZkClient.connect(stage.address, hello);
    void ann.call({ op: 'auth', scheme: 'digest', data: `ann:${password}` });
    assert.is((await ann.call({ op: 'create', path: '/a', flags: 1 })).error, 0);
    await root.call({ op: 'exists', path: '/a', watch: true });
    const deleted = new Promise((resolve) => {
      root.onEvent = resolve;
    });
    await revoke(stage, 'znodes', '/a');
    assert.is((await ann.call({ op: 'ping' })).error, -4);
    assert.is((await ZkClient.connect(stage.address, { session: ann.session })).session, null);
    assert.equal(await deleted, { type: 'deleted', path: '/a' });
  }));

test('a command under a lock has both its login and its fence', () =>
  withStage({}, async (stage) => {
    const quorate = [process.execPath, 'bin/quorate.js'];
    const login = { QUORATE_TARGETS: stage.address, QUORATE_TOKEN: await stage.token('root') };
    const put = [...quorate, 'put', 'a', '1', '--timeout', '60s'];
    const lock = ['bin/quorate.js', 'lock', 'x', '--timeout', '60s', '--', ...put];
    await promisify(execFile)(process.execPath, lock, { env: { ...process.env, ...login } });
    assert.ok(await stage.operator.get('a'));
  }));

test.run();
