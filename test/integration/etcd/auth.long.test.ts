/**
 * Nobody gets around users and roles: not by another method or protocol, an open call, or an old
 * token.
 */

import { once } from 'node:events';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { connect } from '../../../src/service/client/connect.ts';
import type { ServerOptions } from '../../../src/service/server/embed.ts';
import { failureText, GrpcClient } from '../../support/api/grpc-client.ts';
import { changeAuth } from '../../support/client/auth-changes.ts';
import { AuthClient, bytes, methods } from '../../support/etcd/auth-client.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';

/** Runs a test with a server that has the users root and ann, before authentication is on. */
function withServer(
  options: ServerOptions,
  run: (root: AuthClient, address: string) => Promise<void>,
): Promise<void> {
  return withDirectory(async (data) => {
    const own = { listen: '127.0.0.1:0', data, mdns: false, bcryptCost: 4 };
    await using server = await createTestServer({ ...own, ...options });
    const [address = ''] = server.addresses;
    using root = new AuthClient(address);
    await run(root, address);
  });
}

test('a token with the signature of another is rejected', () =>
  withServer({}, async (root, address) => {
    await root.enable('ann');
    using forger = await new AuthClient(address).logIn('ann');
    forger.token = [...(root.token?.split('.', 2) ?? []), forger.token?.split('.')[2]].join('.');
    assert.is(await forger.outcome('Auth/UserList'), 'invalid auth token');
  }));

test('a watch ends when its permission is revoked, and gets no later change', () =>
  withServer({}, async (root, address) => {
    const watch = async (client: AuthClient, ...keys: string[]) => {
      const call = client.open('Watch/Watch', methods['Watch/Watch']);
      for (const key of keys) call.send({ create_request: { key: bytes(key) } });
      return async (): Promise<string> => {
        const { watch_id, created, cancel_reason, events = [] } = (await call.next()) ?? {};
        const reason = cancel_reason?.replace(/.*etcdserver: /, '');
        return `${watch_id} ${reason || (created ? 'created' : `${events.length} events`)}`;
      };
    };
    using early = new AuthClient(address);
    const before = await watch(early, 'ann/a');
    assert.is(await before(), '0 created');
    await root.enable('ann', 'bob');
    await root.must('KV/Put', { key: bytes('ann/a') });
    assert.is(await before(), '0 user name is empty');
    await root.must('Auth/UserGrantRole', { user: 'ann', role: 'bob' });
    using ann = await new AuthClient(address).logIn('ann');
    const next = await watch(ann, 'bob/a', 'root/a', 'ann/a');
    const created = [await next(), await next(), await next()];
    assert.equal(created, ['0 created', '-1 permission denied', '1 created']);
    await root.must('Auth/UserRevokeRole', { name: 'ann', role: 'bob' });
    for (const key of ['bob/a', 'ann/a']) await root.must('KV/Put', { key: bytes(key) });
    assert.equal([await next(), await next()], ['0 permission denied', '1 1 events']);
    await root.must('Auth/UserChangePassword', { name: 'ann', password: 'new' });
    await root.must('KV/Put', { key: bytes('ann/a') });
    assert.is(await next(), '1 invalid auth token');
  }));

test('a stream of a range counts as a watch, and ends when its permission is revoked', () =>
  withServer({}, async (root, address) => {
    await root.enable('ann');
    const value = new Uint8Array(1_000_000);
    for (const name of 'abcdef') await root.must('KV/Put', { key: bytes(`ann/${name}`), value });
    await using operator = await connect({ targets: [address], user: 'root', password: "root's" });
    const limits = { requestsPerSecond: 0, storedBytes: 0, watches: 1 };
    await changeAuth(operator, { kind: 'setLimits', user: 'ann', limits });
    using ann = await new AuthClient(address).logIn('ann');
    const all = { key: bytes('ann/'), range_end: bytes('ann0') };
    const stream = ann.open('KV/RangeStream', methods['KV/RangeStream'], { isUnary: true });
    stream.send(all);
    await stream.next();
    stream.setPaused(true);
    using again = await new AuthClient(address).logIn('ann');
    assert.is(await again.outcome('KV/RangeStream', all), 'too many requests');
    await root.must('Auth/UserRevokeRole', { name: 'ann', role: 'ann' });
    stream.setPaused(false);
    const { error, messages } = await stream.answer;
    assert.equal([error, messages.length < 6], ['etcdserver: permission denied', true]);
  }));

test("Quorate's own service has the same users, and its long calls end too", () =>
  withServer({}, async (root, address) => {
    await root.enable('ann');
    const client = new GrpcClient(address);
    try {
      const wrong = await client.failure('Authenticate', { name: 'ann', password: 'x' });
      assert.is(wrong, 'UNAUTHENTICATED UNAUTHENTICATED');
      const { token } = await client.call('Authenticate', { name: 'ann', password: "ann's" });
      client.metadata.set('authorization', `Bearer ${token}`);
      const key = Buffer.from('ann/a');
      await client.call('Put', { key, value: key });
      assert.is((await client.call('Get', { key })).keys.length, 1);
      const fence = { key: Buffer.from('root/a'), token: 1 };
      assert.match(await client.failure('Put', { key, fence }), /^PERMISSION_DENIED/);
      const watch = client.listen('Watch', { key });
      await once(watch, 'data');
      const ended = once(watch, 'error');
      await root.must('Auth/RoleDelete', { role: 'ann' });
      assert.match(failureText((await ended)[0]), /^PERMISSION_DENIED/);
    } finally {
      client.close();
    }
  }));

test('JSON takes the token from the header Authorization', () =>
  withServer({}, async (root, address) => {
    await root.enable('ann');
    const post = async (path: string, body: object, authorization?: string) => {
      const headers = authorization === undefined ? {} : { authorization };
      const init = { method: 'POST', headers, body: JSON.stringify(body) };
      const response = await fetch(`http://${address}${path}?text`, init);
      return { status: response.status, body: (await response.json()) as Record<string, string> };
    };
    const { body } = await post('/v3/auth/authenticate', { name: 'ann', password: "ann's" });
    const statuses: number[] = [];
    for (const path of ['/v3/kv/put', '/v1/get']) {
      for (const token of [undefined, 'x', body['token']]) {
        statuses.push((await post(path, { key: 'ann/a' }, token)).status);
      }
      statuses.push((await post(path, { key: 'root/a' }, body['token'])).status);
    }
    assert.equal(statuses, [400, 401, 200, 403, 401, 401, 200, 403]);
    const renewal = await post('/v3/lease/keepalive', { ID: '1' }, body['token']);
    assert.equal(Object.keys(renewal.body), ['result']);
  }));

test('a token ends with its password, its user, or when authentication is turned off', () =>
  withServer({}, async (root, address) => {
    await root.enable('ann');
    const changes: readonly (() => Promise<unknown>)[] = [
      () => root.must('Auth/UserChangePassword', { name: 'ann', password: "ann's" }),
      async () => {
        await root.must('Auth/UserDelete', { name: 'ann' });
        await root.must('Auth/UserAdd', { name: 'ann', password: "ann's" });
      },
      async () => {
        await root.must('Auth/AuthDisable');
        await root.must('Auth/AuthEnable');
      },
    ];
    for (const change of changes) {
      using used = await new AuthClient(address).logIn('ann');
      await used.must('Lease/LeaseGrant', { TTL: 60 });
      // The server has never seen this one.
      using unused = await new AuthClient(address).logIn('ann');
      await change();
      for (const client of [used, unused]) {
        assert.is(await client.outcome('Lease/LeaseLeases'), 'invalid auth token');
      }
    }
  }));

test('a server that joins later accepts the same token, and enforces changes at once', () =>
  withServer({}, (root, address) =>
    withDirectory(async (data) => {
      await root.enable('ann');
      using first = await new AuthClient(address).logIn('ann');
      const options = { id: 'second', listen: '127.0.0.1:0', data, mdns: false, peers: [address] };
      await using server = await createTestServer(options);
      // It answers a read when it has joined.
      await using own = await connect({ server, timeoutMillis: 60_000 });
      await own.get('a');
      using ann = new AuthClient(server.addresses[0] as string);
      ann.token = first.token;
      const key = { key: bytes('ann/a') };
      for (let round = 0; round < 10; round++) {
        const method = round % 2 === 0 ? 'KV/Put' : 'KV/Range';
        assert.is(await ann.outcome(method, key), 'ok');
        await root.must('Auth/UserRevokeRole', { name: 'ann', role: 'ann' });
        assert.is(await ann.outcome(method, key), 'permission denied');
        await root.must('Auth/UserGrantRole', { user: 'ann', role: 'ann' });
      }
    }),
  ));

test('without a login, the library only gets the status', async () => {
  await withServer({}, async (root, address) => {
    await using library = await connect({ targets: [address] });
    await library.put('a', '1');
    const watched = (async () => {
      for await (const _ of library.watch({ key: 'a', revision: 3 })) return 'a change';
      return 'the end';
    })().catch((error) => error.code);
    await root.enable();
    await root.must('KV/Put', { key: bytes('a') });
    assert.is(await watched, 'UNAUTHENTICATED');
    await using later = await connect({ targets: [address] });
    for (const client of [library, later]) {
      for (const call of [() => client.get('a'), () => client.put('a', '2')]) {
        assert.is(await call().then(String, (error) => error.code), 'UNAUTHENTICATED');
      }
      assert.is((await client.status()).members.length, 1);
    }
  });
});

test('with the secret, the library is root', async () => {
  const secret = `/key/swarm/psk/1.0.0/\n/base16/\n${'ab'.repeat(32)}\n`;
  await withServer({ secret }, async (root, address) => {
    await root.enable();
    await using library = await connect({ targets: [address], secret });
    assert.is((await library.put('a', '1')).revision, 2);
  });
});

test.run();
