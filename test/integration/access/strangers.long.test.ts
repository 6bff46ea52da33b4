/**
 * What a client gets whose account a server does not admit. With `local-accounts: none` this
 * process is such a client, so the tests need no root. process/security/accounts.long.test.ts has
 * real accounts.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { RangeRequest, RangeResponse } from '../../../src/proto/generated/etcdserverpb/kv.ts';
import { connect } from '../../../src/service/client/connect.ts';
import type { ServerOptions } from '../../../src/service/server/embed.ts';
import {
  clientDoors,
  consoleServes,
  libraryResult,
  openDoors,
  pageStatus,
  sendWord,
} from '../../support/access/doors.ts';
import { password, Stage, secret } from '../../support/access/stage.ts';
import { rejectionOf } from '../../support/caught-errors.ts';
import { ConsoleStage } from '../../support/console/console-stage.ts';
import { EtcdClient } from '../../support/etcd/etcd-client.ts';
import { eventually } from '../../support/process/eventually.ts';
import { freePort } from '../../support/process/free-port.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';
import { ZkClient } from '../../support/zookeeper/zk-client.ts';

const nobody = { localAccounts: ['none'] };

/** Starts a server with all its ports, and lists what they serve. */
async function served(options: ServerOptions) {
  const next = async () => `127.0.0.1:${await freePort()}`;
  const [etcd, zooKeeper, metricsListen] = [await next(), await next(), await next()];
  const ports = { etcdListen: [etcd], zookeeperListen: [zooKeeper], metricsListen };
  await using stage = await ConsoleStage.start({ ...ports, ...options });
  await eventually('it is ready', async () => (await pageStatus(metricsListen, '/ready')) === 200);
  const pages = ['/metrics', '/livez', '/health', '/ready', '/status'];
  return {
    doors: await Promise.all([stage.address, etcd, zooKeeper].map(openDoors)),
    console: await consoleServes(stage.address),
    library: await libraryResult(stage.address),
    pages: await Promise.all(pages.map((path) => pageStatus(metricsListen, path))),
  };
}

test('the own account gets in at every door', async () => {
  const doors = [clientDoors, clientDoors, clientDoors];
  const pages = [200, 200, 200, 200, 200];
  assert.equal(await served({}), { doors, console: true, library: 'served', pages });
  const closed = await served({ secret });
  assert.equal([closed.doors, closed.pages], [doors, pages]);
});

test('a stranger gets only the metrics and probes of metrics-listen', async () => {
  for (const [options, advice] of [
    [nobody, /does not serve your account .* local-accounts/],
    [{ ...nobody, secret }, /needs its secret/],
  ] as const) {
    const { library, ...rest } = await served(options);
    assert.equal(rest, { doors: [[], [], []], console: false, pages: [200, 200, 200, 200, 403] });
    assert.match(library, advice);
  }
});

test('a request that a proxy has passed on gets no trust for its account', async () => {
  const serves = async (options: ServerOptions, headers: Record<string, string>) => {
    const metricsListen = `127.0.0.1:${await freePort()}`;
    await using stage = await ConsoleStage.start({ ...options, metricsListen });
    const ok = async (url: string, body?: string): Promise<boolean> => {
      const all = { ...headers, 'content-type': 'application/json' };
      return (await fetch(`http://${url}`, { headers: all, ...(body && { method: 'POST', body }) }))
        .ok;
    };
    const etcd = Object.assign(new EtcdClient(stage.address), { headers });
    const range = await etcd.call('KV/Range', [RangeRequest, RangeResponse], {
      key: Uint8Array.of(1),
    });
    etcd.close();
    const posts = ['/v1/get', '/v3/kv/range'].map((path) =>
      ok(stage.address + path, '{"key":"YQ=="}'),
    );
    const pages = ['/metrics', '/commands/stats'].map((path) => ok(stage.address + path));
    const more = [ok(`${stage.address}/console/Search`, '{}'), ok(`${metricsListen}/status`)];
    assert.ok(await ok(`${stage.address}/health`));
    return [...new Set([range.code === 0, ...(await Promise.all([...posts, ...pages, ...more]))])];
  };
  assert.equal(await serves({}, {}), [true]);
  assert.equal(await serves({}, { 'x-forwarded-for': '192.0.2.1' }), [false]);
  assert.equal(await serves({ secret }, { forwarded: 'for=192.0.2.1' }), [false]);
  assert.equal(await serves({ localAccounts: ['all'] }, { 'x-real-ip': '192.0.2.1' }), [false]);
  assert.equal(await serves({ open: true }, { via: '1.1 proxy' }), [true]);
});

test('a client waits for the secret that a new server is about to make', () =>
  withDirectory(async (directory) => {
    process.env['XDG_CONFIG_HOME'] = process.env['XDG_STATE_HOME'] = directory;
    const port = await freePort();
    const options = { ...nobody, listen: `0.0.0.0:${port}`, data: `${directory}/data` };
    await using _server = await createTestServer(options);
    assert.is(await libraryResult(`127.0.0.1:${port}`), 'served');
  }));

test('a stranger gets in with the secret, or with a link to the console', async () => {
  await using stage = await ConsoleStage.start({ ...nobody, secret });
  await using client = await connect({ targets: [stage.address], secret });
  const [, token = ''] = (await client.consoleLink()).split('#token=');
  assert.is(await stage.status('/'), 200);
  await stage.signIn(token);
  assert.is(await stage.status('/console/Search', {}), 200);
  assert.is(await stage.status('/v1/get', { key: 'YQ==' }), 403);
});

test('a stranger gets in with a login, and gets no data and no status before it', async () => {
  for (const options of [nobody, { ...nobody, secret }]) {
    await using stage = await ConsoleStage.start({ ...options });
    const { address } = stage;
    const login = { user: 'root', password };
    const users = new Stage(address, stage.client);
    await users.addUser('root', 'root');
    const harmless = ['health', 'reflection', 'version'];
    assert.equal(
      (await openDoors(address)).filter((door) => !harmless.includes(door)),
      [],
    );
    await users.change({ kind: 'enable' });
    assert.equal(await openDoors(address), harmless);
    assert.is(await consoleServes(address), false);
    assert.is(await libraryResult(address, login), 'served');
    const status = connect({ targets: [address] }).then((client) =>
      client.status().finally(() => client.close()),
    );
    assert.match((await rejectionOf(status)).message, /log in/);
    const zk = await ZkClient.connect(address);
    await zk.call({ op: 'auth', scheme: 'digest', data: `root:${login.password}` });
    assert.is((await zk.call({ op: 'exists', path: '/', watch: false })).error, 0);
    zk.close();
  }
});

test('zookeeper-open serves a stranger, but shows no paths that ACLs may protect', async () => {
  await using stage = await ConsoleStage.start({ ...nobody, zookeeperOpen: true });
  assert.equal(await openDoors(stage.address), ['zookeeper']);
  assert.is(await sendWord(stage.address, 'ruok'), 'imok');
});

for (const [side, ofFirst, ofSecond, reason] of [
  ['a stranger that dials it', nobody, {}, 'the server does not admit this account'],
  ['a stranger that it has dialled', {}, nobody, 'an account that this server does not admit'],
] as const) {
  test(`a server without a secret does not talk to ${side}`, async () => {
    await using first = await ConsoleStage.start(ofFirst);
    await using second = await ConsoleStage.start({ ...ofSecond, peers: [first.address] });
    const saysWhy = () => String(second.server.status().self.waitingFor).includes(reason);
    const members = () => first.server.status().members.length;
    await eventually('it joins, or says why not', () => saysWhy() || members() > 1);
    assert.is(members(), 1);
  });
}

for (const [who, options] of [
  ['any machine', { open: true }],
  ['another account', { localAccounts: ['all'] }],
] as const) {
  test(`with authentication on, ${who} joins only when announced`, async () => {
    await using first = await ConsoleStage.start(options);
    const users = new Stage(first.address, first.client);
    await users.addUser('root', 'root');
    await users.change({ kind: 'enable' });
    const announce = async (address: string): Promise<void> => {
      const headers = { authorization: await users.token('root') };
      const init = {
        method: 'POST',
        headers,
        body: JSON.stringify({ peerURLs: [`http://${address}`] }),
      };
      assert.ok((await fetch(`http://${first.address}/v3/cluster/member/add`, init)).ok);
    };
    await announce('127.0.0.1:1');
    await using second = await ConsoleStage.start({
      open: true,
      id: 'two',
      peers: [first.address],
    });
    const advice = `member add NAME --peer-urls http://${second.address}`;
    const saysWhy = () => String(second.server.status().self.waitingFor).includes(advice);
    const members = () => first.server.status().members.length;
    await eventually('it joins, or says why not', () => saysWhy() || members() > 1);
    assert.is(members(), 1);
    await announce(second.address);
    await second.server.ready();
    assert.is(members(), 2);
  });
}

test.run();
