/**
 * Attacks on the console's HTTP interface. docs/design/threats.md lists them.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { calls } from '../../../src/addons/console/backend/console-front.ts';
import { EventStreams, type Reader } from '../../../src/addons/console/backend/event-streams.ts';
import { Tickets } from '../../../src/addons/console/backend/tickets.ts';
import { silentLog } from '../../../src/core/base/log.ts';
import { nodeClock } from '../../../src/core/base/node-clock.ts';
import { newSecretText } from '../../../src/core/transport/network/network-secret.ts';
import { Slices } from '../../../src/service/api/quorate/methods/slices.ts';
import { scan } from '../../../src/service/api/quorate/methods/tree-methods.ts';
import type { Walk } from '../../../src/service/api/quorate/methods/znode-methods.ts';
import { connect } from '../../../src/service/client/connect.ts';
import { childrenSpan } from '../../../src/service/state/zookeeper/znode.ts';
import { zkError } from '../../../src/service/state/zookeeper/znode-commands.ts';
import { ConsoleStage } from '../../support/console/console-stage.ts';
import { AuthClient } from '../../support/etcd/auth-client.ts';
import { freePort } from '../../support/process/free-port.ts';
import { ZkClient } from '../../support/zookeeper/zk-client.ts';

type Hit = { readonly key: string; readonly excerpt: string };

const root = { list_directory: { stale: true } };
const write = { success: [{ put: { key: 'YQ==', value: 'YQ==' } }] };

/** The statuses of a stream about servers, a read of keys, a stream about keys and a write. */
function tryAll(stage: ConsoleStage, headers: Record<string, string> = {}) {
  return Promise.all([
    stage.status('/console/Subscribe', { queries: [{ get_overview: {} }] }, headers),
    stage.status('/console/Search', {}, headers),
    stage.status('/console/Subscribe', { queries: [root] }, headers),
    stage.status('/console/Txn', write, headers),
  ]);
}

const all = (status: number): number[] => [status, status, status, status];

test('other pages and other host names get nothing, and change nothing', async () => {
  await using stage = await ConsoleStage.start({ console: 'write' });
  const port = stage.address.split(':')[1];
  for (const headers of [
    { host: `evil.example:${port}` },
    { host: `evil.example:${port}`, origin: `http://evil.example:${port}` },
    { host: 'localhost.evil.example' },
    { origin: 'http://evil.example' },
    { origin: 'http://127.0.0.1:1' },
    { origin: 'null' },
    { 'sec-fetch-site': 'cross-site' },
    { 'sec-fetch-site': 'same-site' },
  ]) {
    assert.equal(await tryAll(stage, headers), all(403), JSON.stringify(headers));
    // The gateway does not see this request.
    assert.is(await stage.status('/console/download/a', undefined, headers), 403);
  }
  assert.is(await stage.status('/console/Txn', write, { 'content-type': 'text/plain' }), 400);
  assert.is(await stage.status('/console/SaveBackup'), 400);
  assert.is((await stage.client.range({ prefix: '' })).count, 0);
  assert.equal(await tryAll(stage, { origin: `http://${stage.address}` }), all(200));
});

test('malformed and large requests fail alone, and streams are limited', async () => {
  await using stage = await ConsoleStage.start({ console: 'write' });
  for (const [path, body, status] of [
    ['constructor', {}, 404],
    ['__proto__', {}, 404],
    ['Put', { key: 'YQ==' }, 404],
    ['download/..%2f..%2fidentity', undefined, 404],
    ['Search', null, 400],
    ['Search', { prefix: { length: 1 } }, 400],
    ['Search', { text: 'a'.repeat(400) }, 400],
    ['Get', { key: '\u0100' }, 400],
    ['Subscribe', { queries: [{ get_leases: { lease: '9'.repeat(20) } }] }, 400],
    ['Subscribe', { queries: [{ get_load: { minutes: 1e10 } }] }, 400],
    ['Txn', { success: [{ put: { key: '' } }] }, 400],
    ['TransferLeader', { name: 'x'.repeat(1000) }, 400],
    ['RemoveMember', { name: '\0\n\ud800' }, 400],
    ['Drain', { name: '' }, 400],
    ['SetPolicy', { text: '\0=\ud800' }, 400],
    ['Subscribe', { queries: [{ search: {} }] }, 400],
    ['Subscribe', { queries: [{ txn: write }] }, 400],
    ['Subscribe', { queries: [{}] }, 400],
    ['Subscribe', { queries: Array(101).fill({ get_overview: {} }) }, 400],
    ['Search', { prefix: 'a'.repeat(5_000_000) }, 429],
  ] as const) {
    assert.is(await stage.status(`/console/${path}`, body), status, path);
  }
  for (let count = 0; count < 32; count++) await stage.follow({ get_policy: {} });
  assert.is(await stage.status('/console/Subscribe', {}), 429);
  await stage.client.put('still', 'served');
});

test('the console is read-only unless it is set to write, and can be turned off', async () => {
  await using stage = await ConsoleStage.start();
  assert.equal(await tryAll(stage), [200, 200, 200, 403]);
  for (const name of calls.write) assert.is(await stage.status(`/console/${name}`, {}), 403, name);
  assert.equal(calls.read, ['Subscribe', 'Get', 'GetZnode', 'Search', 'GetDecoded']);
  assert.is(await stage.status('/v1/save-backup', {}), 404, 'only the console has its methods');
  await using off = await ConsoleStage.start({ console: 'off' });
  assert.equal([await off.status('/'), ...(await tryAll(off))], [404, ...all(404)]);
});

test('with a secret it needs a link, which works once', async () => {
  const secret = newSecretText();
  await using stage = await ConsoleStage.start({ console: 'write', secret });
  await using client = await connect({ targets: [stage.address], secret });
  const [url, token = ''] = (await client.consoleLink()).split('#token=');
  assert.is(url, `http://${stage.address}/`);
  for (const guess of ['', 'x', token]) {
    assert.equal(await tryAll(stage, { 'x-console-session': guess }), all(401));
  }
  assert.is(await stage.status('/console/SignIn', { ticket: 'x' }), 401);
  await stage.signIn(token);
  assert.is(await stage.status('/console/SignIn', { ticket: token }), 401);
  assert.equal(await tryAll(stage), all(200));
  const read = await stage.follow(root);
  await stage.json('/console/SignOut', { ticket: stage.headers['x-console-session'] });
  await client.put('later', '');
  assert.not.match(await read(null), 'later');
  assert.equal(await tryAll(stage), all(401));
});

test('a ticket ends with its time', () => {
  let now = 0;
  const tickets = new Tickets<string>({ ...nodeClock, monotonicMillis: () => now }, 1000);
  const ticket = tickets.issue('value');
  now = 999;
  assert.is(tickets.find(ticket), 'value');
  now = 1000;
  assert.is(tickets.redeem(ticket), undefined);
});

test('with authentication only root gets in, and open pages end with their access', async () => {
  await using stage = await ConsoleStage.start({ console: 'write' });
  assert.not.match(await stage.client.consoleLink(), 'token', 'anyone could have asked for it');
  const before = await stage.follow(root);
  using admin = await new AuthClient(stage.address).enable('ann');
  await stage.client.put('hidden', '');
  assert.not.match(await before(null), 'hidden');
  assert.equal(await tryAll(stage), all(401));
  using ann = await new AuthClient(stage.address).logIn('ann');
  assert.equal(await tryAll(stage, { authorization: String(ann.token) }), all(401));
  stage.headers = { authorization: String(admin.token) };
  assert.equal(await tryAll(stage), all(200));
  const asRoot = await stage.follow(root);
  assert.match(await asRoot('hidden'), 'hidden');
  await admin.must('Auth/UserChangePassword', { name: 'root', password: 'new' });
  await stage.client.put('later', '');
  assert.not.match(await asRoot(null), 'later');
});

test('the session of a password ends with its sign-out, or with the next sign-in', async () => {
  await using stage = await ConsoleStage.start({ console: 'write' });
  using _admin = await new AuthClient(stage.address).enable('ann');
  const logIn = (name: string) => stage.json('/console/LogIn', { name, password: `${name}'s` });
  assert.is((await logIn('ann')).error, 'PERMISSION_DENIED');
  const first = { 'x-console-session': (await logIn('root')).ticket };
  stage.headers = first;
  assert.equal(await tryAll(stage), all(200));
  const { ticket } = await logIn('root');
  stage.headers = { 'x-console-session': ticket };
  assert.equal(await tryAll(stage, first), all(401));
  const read = await stage.follow({ get_overview: {} });
  await stage.json('/console/SignOut', { ticket });
  await read(null);
  assert.equal(await tryAll(stage), all(401));
});

test('a server that has not caught up shows itself, but no data', async () => {
  await using stage = await ConsoleStage.start({ peers: ['127.0.0.1:9'] });
  assert.is((await stage.ask('get_overview')).status.self.role, 'joining');
  const { error } = await stage.update('list_directory', { stale: true });
  assert.match(error.code, /NO_LEADER|NOT_MEMBER/);
  assert.is(await stage.status('/console/Search', { stale: true }), 503);
});

test('the ACL of a znode hides its data and its children', async () => {
  await using stage = await ConsoleStage.start({ console: 'write' });
  const zk = await ZkClient.connect(stage.address);
  const acl = [{ perms: 30, scheme: 'world', id: 'anyone' }];
  await zk.call({ op: 'create', path: '/open', data: 'needle' });
  await zk.call({ op: 'create', path: '/closed', data: 'needle', acl });
  await zk.call({ op: 'create', path: '/closed/needle' });
  await zk.call({ op: 'create', path: '/closed/needle/below' });
  zk.close();
  const search = (more: object) => stage.json('/console/Search?text', { znodes: true, ...more });
  const { hits } = await search({ text: 'needle' });
  assert.equal(
    hits.map(({ key, excerpt }: Hit) => [key, excerpt]),
    [['/open', 'needle']],
  );
  const { from } = childrenSpan('/closed');
  const below = await search({ from });
  assert.equal([below.hits.length, below.scanned], [2, '2'], 'only the children of /zookeeper');
  const exported = await search({ prefix: '/', from, with_values: true });
  assert.is(exported.hits.length, 2, 'the same two');
  const edit = (one: object) => stage.json('/console/EditZnodes?text', { edits: [one] });
  // A wrong guess of the zxid gets the same answer as the right one.
  assert.is((await edit({ path: '/closed', expect_zxid: 999 })).error, 'PERMISSION_DENIED');
  assert.is((await edit({ path: '/open', data: 'x'.repeat(1_000_001) })).error, 'TOO_LARGE');
  for (const path of ['/console/GetZnode?text', '/v1/get-znode?text']) {
    assert.is(await stage.status(path, { path: '/closed' }), 403);
  }
  const { error } = await stage.update('list_directory', { znodes: true, prefix: '/closed/' });
  assert.is(error.code, 'PERMISSION_DENIED');
});

test('ACLs protect znodes from changes by all but a signed-in operator', async () => {
  const secret = newSecretText();
  for (const [options, status] of [
    [{}, 403],
    [{ secret }, 200],
  ] as const) {
    await using stage = await ConsoleStage.start({ console: 'write', ...options });
    if (status === 200) {
      const [, token] = (await stage.client.consoleLink()).split('#token=');
      await stage.signIn(token);
    }
    const zk = await ZkClient.connect(stage.address);
    const acl = [{ perms: 1, scheme: 'world', id: 'anyone' }];
    await zk.call({ op: 'create', path: '/fixed', acl });
    for (const path of ['/fixed', '/fixed/child']) {
      const edits = [{ path, data: 'v' }];
      assert.is(await stage.status('/console/EditZnodes?text', { edits }), status);
    }
    const { error } = await zk.call({ op: 'setData', path: '/fixed/child', data: '' });
    assert.is(error, status === 200 ? zkError.noAuth : zkError.noNode, 'the ACL of its parent');
    zk.close();
  }
});

test('a search that is out of time does not name a hidden znode as its next place', async () => {
  let now = 0;
  const clock = { ...nodeClock, monotonicMillis: () => (now += 60) };
  const places = [...Array.from({ length: 999 }, (_, at) => `hidden/${1000 + at}`), 'open', 'z'];
  const visit: Walk['visit'] = (from, take) => {
    const shown = (key: string) =>
      key.startsWith('hidden') ? null : { key, value: new Uint8Array(0), revision: 0, lease: 0 };
    places.every((place) => place < from || take(place, shown(place)));
  };
  assert.is(await scan(new Slices(clock), visit, '', () => true), 'open\0');
});

test('a user lists and searches only its own prefix, whatever position it gives', async () => {
  await using stage = await ConsoleStage.start();
  for (const key of ['a', 'ann/1', 'b']) await stage.client.put(key, '');
  using _admin = await new AuthClient(stage.address).enable('ann');
  using ann = await new AuthClient(stage.address).logIn('ann');
  stage.headers = { authorization: String(ann.token) };
  for (const path of ['/v1/list-directory?text', '/v1/search?text']) {
    const { entries, hits } = await stage.json(path, { prefix: 'ann/', from: 'a' });
    assert.equal(
      (entries ?? hits).map(({ key }: Hit) => key),
      ['ann/1'],
    );
    assert.is(await stage.status(path, { prefix: 'a' }), 403);
    assert.is(await stage.status(path, { prefix: 'ann/', znodes: true }), 403);
  }
});

test('readers that read nothing hold a limited number of bytes', async () => {
  const streams = new EventStreams({ clock: nodeClock, log: silentLog, stamp: () => '' });
  const queries = Array(100).fill({ query: { $case: 'getZnode', value: {} } });
  /** The bytes that wait after a reader has asked for a hundred large responses. */
  const queuedAfter = async (isMemoryShort: (queuedBytes: number) => boolean): Promise<number> => {
    const data = new Uint8Array(600_000);
    const call = {
      queuedBytes: 0,
      mustWait: (): boolean => isMemoryShort(call.queuedBytes),
      send: ({ result }: { result?: object }) => (call.queuedBytes += result ? data.length : 0),
      onCancelled: () => {},
      end: () => {},
    };
    const handle = (_: unknown, { reply }: { reply(value: object): void }) => reply({ data });
    const reader = { call, isAdmitted: () => true, methodOf: () => ({ handle }) };
    streams.add(reader as unknown as Reader, queries);
    for (const _ of queries) await new Promise(setImmediate);
    return call.queuedBytes;
  };
  const queued = [await queuedAfter(() => false), await queuedAfter((bytes) => bytes > 0)];
  streams.stop();
  assert.equal(queued, [1_200_000, 600_000]);
});

test("etcd's whitelist opens JSON to other names, except for pages and the console", async () => {
  const range = ['/v3/kv/range', { key: 'YQ==' }] as const;
  const host = 'store.example:2379';
  await using any = await ConsoleStage.start({ hostWhitelist: ['*'] });
  assert.is(await any.status(...range, { host }), 200);
  for (const path of ['/version', '/metrics']) {
    assert.is(await any.status(path, undefined, { host }), 200, path);
  }
  assert.is(await any.status(...range, { host, origin: `http://${host}` }), 403);
  assert.is(await any.status('/', undefined, { host }), 403);
  assert.is(await any.status('/console/Search', {}, { host }), 403);

  const metricsListen = `127.0.0.1:${await freePort()}`;
  await using one = await ConsoleStage.start({ hostWhitelist: ['Store.example'], metricsListen });
  assert.is(await one.status(...range, { host }), 200);
  assert.is(await one.status(...range, { host: 'other.example' }), 421);
  assert.is(await one.status(...range), 421, 'as in etcd, addresses must be listed too');
  assert.is(await one.status('/metrics'), 421);
  const probe = await fetch(`http://${metricsListen}/livez`, { headers: { connection: 'close' } });
  assert.is(probe.status, 200);
});

test.run();
