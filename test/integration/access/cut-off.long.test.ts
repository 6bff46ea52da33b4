/**
 * A server that has had no leader for ten seconds: it shows users no data, and their clients go on
 * when it has a leader again.
 */

import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { type Client, connect } from '../../../src/service/client/connect.ts';
import { rangeOfNames } from '../../../src/service/state/commands/permission-names.ts';
import { password, Stage, secret } from '../../support/access/stage.ts';
import { AuthClient, methods } from '../../support/etcd/auth-client.ts';
import { eventually } from '../../support/process/eventually.ts';
import { freePort } from '../../support/process/free-port.ts';
import { useShortTimeouts } from '../../support/server/election-timeouts.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';
import { text } from '../../support/state/fixtures.ts';
import { ZkClient } from '../../support/zookeeper/zk-client.ts';

useShortTimeouts();

const everything = (['keys', 'streams', 'znodes'] as const).map(
  (on) =>
    ({ access: 'readWrite', ...rangeOfNames({ on, name: text(''), isPrefix: true }) }) as const,
);

/** What a user gets from the local state on each interface: `data`, or the error. */
async function answersTo(address: string, user: string, token: string) {
  await using client = await connect({ targets: [address], user, password, timeoutMillis: 30_000 });
  using etcd = Object.assign(new AuthClient(address), { token });
  const post = async (path: string, body: object): Promise<string> => {
    const headers = { authorization: token, 'content-type': 'application/json' };
    const init = { method: 'POST', headers, body: JSON.stringify(body) };
    const response = await fetch(`http://${address}${path}`, init);
    return response.ok ? 'data' : String(response.status);
  };
  const ofLibrary = (read: Promise<unknown>) =>
    read.then(
      () => 'data',
      ({ message }) => (/cannot check permissions/.test(message) ? 'no leader' : message),
    );
  const stale = { consistency: 'stale', timeoutMillis: 2000 } as const;
  const zooKeeper = await ZkClient.connect(address, { isReadOnly: true });
  await zooKeeper.call({ op: 'auth', scheme: 'digest', data: `${user}:${password}` });
  const [keys, records, json, ofEtcd, { error }] = await Promise.all([
    ofLibrary(client.get('k', stale)),
    ofLibrary(client.tail(stale)),
    post('/v1/get?text', { key: 'k', stale: true }),
    etcd.outcome('KV/Range', { key: text('k'), serializable: true }),
    zooKeeper.call({ op: 'getChildren', path: '/' }),
  ]);
  zooKeeper.close();
  assert.is(await post('/v1/status', {}), 'data', 'the status is no data');
  return [keys, records, json, ofEtcd, error];
}

async function untilLeaderless(operator: Client, millis: number): Promise<void> {
  await eventually(`${millis} ms without a leader`, async () => {
    return ((await operator.status()).self.leaderless?.millis ?? 0) >= millis;
  });
}

test('after ten seconds without a leader only root gets data, and clients survive that', () =>
  withDirectory(async (directory) => {
    const free = async () => `127.0.0.1:${await freePort()}`;
    const peers = [await free(), await free(), await free()];
    const address = peers[0] as string;
    const start = (at: number) => {
      const own = { id: `s${at}`, listen: peers[at] as string, data: join(directory, `s${at}`) };
      return createTestServer({ ...own, peers, secret, expect: 3, mdns: false, bcryptCost: 4 });
    };
    const servers = await Promise.all([start(0), start(1), start(2)]);
    await using _ = {
      [Symbol.asyncDispose]: async () => void (await Promise.all(servers.map((one) => one.stop()))),
    };
    await using operator = await connect({ server: servers[0], timeoutMillis: 60_000 });
    using stage = new Stage(address, operator);
    for (const user of ['root', 'admin']) await stage.addUser(user, 'root');
    await stage.addUser('ann', everything);
    await stage.change({ kind: 'enable' });
    const users = ['ann', 'admin', 'root'];
    const tokens = await Promise.all(users.map((user) => stage.token(user)));
    const answers = () =>
      Promise.all(users.map((user, at) => answersTo(address, user, tokens[at] as string)));

    const login = { user: 'ann', password, preferLeader: false, timeoutMillis: 60_000 };
    await using ann = await connect({ targets: [address], ...login });
    const { revision } = await ann.put('k', '1');
    await ann.append('1');
    const lock = await ann.lock('l', { ttlMillis: 120_000 });
    const watch = ann.watch({ key: 'k', revision });
    await watch.next();
    using etcd = Object.assign(new AuthClient(address), { token: tokens[0] });
    const etcdWatch = etcd.open('Watch/Watch', methods['Watch/Watch']);
    etcdWatch.send({ create_request: { key: text('k') } });
    await etcdWatch.next();
    const { session } = await stage.zooKeeper(`ann:${password}`);

    await Promise.all([servers[1].stop(), servers[2].stop()]);
    await untilLeaderless(operator, 1000);
    const served = ['data', 'data', 'data', 'ok', 0];
    assert.equal(await answers(), [served, served, served], 'in a short outage');
    await untilLeaderless(operator, 10_000);
    const refused = ['no leader', 'no leader', '503', 'no leader', -4];
    assert.equal(await answers(), [refused, refused, served]);
    assert.ok(await operator.get('k', { consistency: 'stale' }), 'the secret still works');
    const history = ann.watch({ key: 'k', revision }).next();
    assert.is(await Promise.race([history, pause(500, 'nothing')]), 'nothing');

    [servers[1], servers[2]] = await Promise.all([start(1), start(2)]);
    const written = await ann.put('k', '2');
    assert.is((await history).value?.revision, revision);
    assert.is((await watch.next()).value?.revision, written.revision);
    assert.is((await etcdWatch.next())?.events[0]?.kv?.mod_revision, written.revision);
    assert.not(lock.signal.aborted);
    await lock.release();
    const again = await ZkClient.connect(address, { session });
    again.close();
    assert.is(again.session?.id, session?.id);
  }));

test.run();
