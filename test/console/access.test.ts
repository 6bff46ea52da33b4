/**
 * Attacks on the console's HTTP interface. docs/security.md lists them.
 */

import { once } from 'node:events';
import { createConnection } from 'node:net';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { connect } from '../../src/client/connect.js';
import { Args } from '../../src/console/backend/args.js';
import type { Context } from '../../src/console/backend/context.js';
import {
  EventStreams,
  type Reader,
  unsentBytesMax,
} from '../../src/console/backend/event-streams.js';
import { type Browsable, keyQueries } from '../../src/console/backend/key-queries.js';
import type { Failure } from '../../src/console/backend/messages.js';
import { Tickets } from '../../src/console/backend/tickets.js';
import { zkError } from '../../src/machine/commands/znode-commands.js';
import { childrenSpan } from '../../src/machine/znodes/znode.js';
import { newSecretText } from '../../src/network/network-secret.js';
import { nodeClock } from '../../src/network/node-clock.js';
import { AuthClient } from '../etcd/auth-client.js';
import { freePort } from '../process/free-port.js';
import { ZkClient } from '../zookeeper/zk-client.js';
import { ConsoleStage } from './console-stage.js';

const root = { space: 'keys', prefix: '', from: '' } as const;
const write = { space: 'keys', changes: [{ key: 'a', value: 'changed', expected: null }] };

/** The statuses of a query about servers, one about keys, an event stream and a write. */
function tryAll(stage: ConsoleStage, headers: Record<string, string> = {}) {
  return Promise.all([
    stage.status('/console/ask/cluster', {}, headers),
    stage.status('/console/ask/directory', root, headers),
    stage.status('/console/events', undefined, headers),
    stage.status('/console/do/write', write, headers),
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
  }
  assert.is(await stage.status('/console/do/write', write, { 'content-type': 'text/plain' }), 400);
  assert.is(await stage.status('/console/do/backup'), 400);
  assert.is((await stage.client.range({ prefix: '' })).count, 0);
  assert.equal(await tryAll(stage, { origin: `http://${stage.address}` }), all(200));
});

test('malformed and large requests fail alone, and streams are limited', async () => {
  await using stage = await ConsoleStage.start({ console: 'write' });
  for (const [path, body, status] of [
    ['ask/constructor', {}, 404],
    ['do/__proto__', {}, 404],
    ['download/..%2f..%2fidentity', undefined, 404],
    ['ask/directory', null, 400],
    ['ask/directory', { ...root, prefix: { length: 1 } }, 400],
    ['ask/key', { space: 'keys', key: '\u0100' }, 400],
    ['ask/leases', { from: '9'.repeat(20) }, 400],
    ['ask/load', { minutes: 1e9 }, 400],
    ['do/write', { space: 'keys', changes: [{ key: '', value: '', expected: null }] }, 400],
    ['do/transfer', { name: 'x'.repeat(1000) }, 400],
    ['do/remove', { name: '\0\n\ud800' }, 400],
    ['do/setPolicy', { text: '\0=\ud800' }, 400],
    ['events', [['search', {}]], 404],
    ['events', Array(101).fill(['cluster', {}]), 400],
  ] as const) {
    assert.is(await stage.status(`/console/${path}`, body), status, path);
  }
  assert.is(await stage.status('/console/ask/cluster', {}, { 'content-length': '9999999' }), 413);
  for (let count = 0; count < 32; count++) await stage.follow(['policy', {}]);
  assert.is(await stage.status('/console/events'), 429);
  await stage.client.put('still', 'served');
});

test('the console is read-only unless it is set to write, and can be turned off', async () => {
  await using stage = await ConsoleStage.start();
  assert.equal(await tryAll(stage), [200, 200, 200, 403]);
  for (const action of ['transfer', 'remove', 'setPolicy', 'changeUsers', 'backup']) {
    assert.is(await stage.status(`/console/do/${action}`, { name: 'a', text: 'voters=3' }), 403);
  }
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
  assert.is(await stage.status('/console/sign-in', { token: 'x' }), 401);
  stage.headers = { 'x-console-session': await stage.json('/console/sign-in', { token }) };
  assert.is(await stage.status('/console/sign-in', { token }), 401);
  assert.equal(await tryAll(stage), all(200));
  const read = await stage.follow(['directory', root]);
  await stage.json('/console/sign-out', {});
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
  const before = await stage.follow(['directory', root]);
  using admin = await new AuthClient(stage.address).enable('ann');
  await stage.client.put('hidden', '');
  assert.not.match(await before(null), 'hidden');
  assert.equal(await tryAll(stage), all(401));
  using ann = await new AuthClient(stage.address).logIn('ann');
  assert.equal(await tryAll(stage, { authorization: String(ann.token) }), all(401));
  stage.headers = { authorization: String(admin.token) };
  assert.equal(await tryAll(stage), all(200));
  const asRoot = await stage.follow(['directory', root]);
  assert.match(await asRoot('hidden'), 'hidden');
  await admin.must('Auth/UserChangePassword', { name: 'root', password: 'new' });
  await stage.client.put('later', '');
  assert.not.match(await asRoot(null), 'later');
});

test('a server that has not caught up shows itself, but no data', async () => {
  await using stage = await ConsoleStage.start({ peers: ['127.0.0.1:9'] });
  assert.is((await stage.ask('cluster', {})).status.self.role, 'joining');
  assert.match((await stage.json('/console/ask/directory', root)).message, /heard from a leader/);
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
  const space = 'znodes';
  const { rows } = await stage.ask('search', { space, text: 'needle', from: '' });
  assert.equal(rows, [{ key: '/open', excerpt: 'needle' }]);
  const { from } = childrenSpan('/closed');
  const below = await stage.ask('search', { space, text: '', from });
  assert.equal([below.rows.length, below.scanned], [2, 2], 'only the children of /zookeeper');
  const exported = await stage.ask('pairs', { space, keys: [], prefix: '/', from });
  assert.is(exported.rows.length, 2, 'the same two');
  // A wrong guess of the zxid gets the same answer as the right one.
  const guess = { space, changes: [{ key: '/closed', value: '', expected: 999 }] };
  assert.is((await stage.json('/console/do/write', guess)).code, 'PERMISSION_DENIED');
  const large = {
    space,
    changes: [{ key: '/open', value: 'x'.repeat(1_000_001), expected: null }],
  };
  assert.is((await stage.json('/console/do/write', large)).code, 'TOO_LARGE');
  assert.is(await stage.status('/console/ask/value', { space, key: '/closed', revision: 0 }), 403);
  assert.is(
    await stage.status('/console/ask/directory', { space, prefix: '/closed/', from: '' }),
    403,
  );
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
      stage.headers = { 'x-console-session': await stage.json('/console/sign-in', { token }) };
    }
    const zk = await ZkClient.connect(stage.address);
    const acl = [{ perms: 1, scheme: 'world', id: 'anyone' }];
    await zk.call({ op: 'create', path: '/fixed', acl });
    for (const key of ['/fixed', '/fixed/child']) {
      const changes = [{ key, value: 'v', expected: null }];
      assert.is(await stage.status('/console/do/write', { space: 'znodes', changes }), status);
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
  const walk: Browsable['walk'] = (_, from, take) => {
    const shown = (place: string): string => (place.startsWith('hidden') ? '' : place);
    places.every((place) => place < from || take(place, shown(place), new Uint8Array(0), 0));
  };
  const { search } = keyQueries({ walk } as Browsable);
  const args = new Args({ space: 'znodes', text: 'x', from: '' });
  assert.is((await search.answer(args, { clock } as Context)).next, 'open\0');
});

test('readers that read nothing hold a limited number of bytes', async () => {
  const streams = new EventStreams(nodeClock, (error) => error as Failure);
  const responses: { writableLength: number }[] = [];
  /** The bytes that wait after more readers have asked for a hundred answers of this size. */
  const unsentAfter = async (readers: number, bytes: number): Promise<number> => {
    const followed = Array(100).fill([{ answer: () => 'x'.repeat(bytes) }]);
    for (let count = 0; count < readers; count++) {
      const response = {
        req: { socket: { once: () => {} } },
        writableLength: 0,
        write: ({ length }: Buffer) => (response.writableLength += length),
        end: () => {},
        destroy: () => (response.writableLength = 0),
      };
      responses.push(response);
      const access = { isAdmitted: () => true, contextFor: () => ({}) };
      streams.add({ response, followed, ...access } as unknown as Reader);
      await new Promise(setImmediate);
    }
    return responses.reduce((sum, { writableLength }) => sum + writableLength, 0);
  };
  const [ofOne, ofMany] = [await unsentAfter(1, 600_000), await unsentAfter(10, 8e6)];
  const { size } = streams;
  streams.stop();
  assert.ok(ofOne > 600_000 && ofOne < 1_300_000, `one reader: ${ofOne}`);
  assert.ok(ofMany > 8e6 && ofMany <= unsentBytesMax, `all readers: ${ofMany}`);
  assert.is(size, 9, 'two of the slowest have lost their streams');
});

test('answers that are not read count as work in progress, until their client leaves', async () => {
  await using stage = await ConsoleStage.start();
  const { revision } = await stage.client.put('large', new Uint8Array(1_000_000));
  const body = JSON.stringify({ space: 'keys', key: 'large', revision });
  const type = 'content-type: application/json';
  const headers = `host: localhost\r\n${type}\r\ncontent-length: ${body.length}`;
  const socket = createConnection(Number(stage.address.split(':')[1]), '127.0.0.1');
  // An answer has 6 MB, which is more than the system's buffers take.
  socket.write(`POST /console/ask/value HTTP/1.1\r\n${headers}\r\n\r\n${body}`.repeat(16));
  await once(socket, 'readable');
  assert.is(await stage.status('/console/ask/policy', {}), 429);
  socket.destroy();
  // All of them are free again.
  await stage.status('/');
  const all = Array.from({ length: 16 }, () => stage.status('/console/ask/policy', {}));
  assert.equal(await Promise.all(all), Array(16).fill(200));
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
  assert.is(await any.status('/console/ask/leases', { from: '' }, { host }), 403);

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
