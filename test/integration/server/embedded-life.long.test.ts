/**
 * The life of a server inside a program: its name, its warnings, when it is ready, what it reports
 * after its end, its ports in workers of `node:cluster`, and the session of its client.
 */

// time limit: 240 s

import { execFile } from 'node:child_process';
import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { promisify } from 'node:util';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  type Identity,
  loadIdentity,
  saveIdentity,
} from '../../../src/core/storage/directory/directory-files.ts';
import { promised } from '../../../src/core/storage/disk/disk-errors.ts';
import { connect } from '../../../src/service/client/connect.ts';
import { directoryAt } from '../../../src/service/server/data-directory/directory-access.ts';
import type { ServerOptions } from '../../../src/service/server/embed.ts';
import type { Server } from '../../../src/service/server/server.ts';
import { AuthClient } from '../../support/etcd/auth-client.ts';
import { eventually } from '../../support/process/eventually.ts';
import { freePort } from '../../support/process/free-port.ts';
import { createTestServer } from '../../support/server/test-server.ts';

const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-life-'));
test.after(() => fs.rmSync(directory, { recursive: true, force: true }));

const soon = () => ({ signal: AbortSignal.timeout(60_000) });
const nameOf = (server: Server): string => server.status().self.name;

function serve(data: string, more: ServerOptions = {}): Promise<Server> {
  return createTestServer({ data: path.join(directory, data), ...more });
}

/** Runs a program that has `createServer`, and the options `place(name)` for a test server. */
function program(name: string, body: string) {
  const file = path.join(directory, `${name}.mjs`);
  const head = `
    import { createServer } from ${JSON.stringify(path.resolve('src/service/server/embed.ts'))};
    const place = (name) => ({ listen: '127.0.0.1:0', mdns: false, segmentBytesMax: 4 << 20,
      data: ${JSON.stringify(directory)} + '/' + name });`;
  fs.writeFileSync(file, head + body);
  return promisify(execFile)(process.execPath, [file], { timeout: 90_000 });
}

test('servers without an id form one cluster, and keep their names', async () => {
  await using first = await serve('twin-1');
  const second = await serve('twin-2', { peers: first.addresses, role: 'replica' });
  await second.ready(soon());
  const names = [nameOf(first), nameOf(second)];
  assert.is.not(names[0], names[1]);
  assert.equal(
    second.status().members.map(({ name }) => name),
    names,
  );
  await second.stop();
  await using again = await serve('twin-2', { peers: first.addresses, role: 'replica' });
  assert.is(nameOf(again), names[1]);
});

test('a directory keeps its name without an id, also if only its log has the name', async () => {
  await (await serve('named', { id: 'orders-1' })).stop();
  const nameAtStart = async (): Promise<string> => {
    await using server = await serve('named');
    return nameOf(server);
  };
  assert.is(await nameAtStart(), 'orders-1');
  const files = directoryAt(path.join(directory, 'named'));
  const { serverName, ...older } = await promised<Identity>((done) => loadIdentity(files, done));
  assert.is(serverName, 'orders-1');
  await promised((done) => saveIdentity(files, older, done));
  assert.is(await nameAtStart(), 'orders-1');
});

test('a restore into an empty directory needs an id', async () => {
  const error = await serve('nameless', { restoreFrom: directory }).catch((reason) => reason);
  assert.match(error.message, /^restoreFrom needs id/);
});

test('warnings reach standard error, unless the program gives a log', async () => {
  const { stdout, stderr } = await program(
    'warnings',
    `const log = { error() {}, warn: (_, event) => console.log(event), info() {}, debug() {} };
    for (const [id, more] of [['loud', {}], ['quiet', { log }]]) {
      await (await createServer({ ...place(id), id })).stop();
      const { appendFileSync } = await import('node:fs');
      appendFileSync(place(id).data + '/peers.json', 'damage');
      await (await createServer({ ...place(id), id, ...more })).stop();
    }`,
  );
  assert.match(stderr, /^quorate loud: warn: address book unreadable, starting over \{.*\}\n$/);
  assert.is(stdout, 'address book unreadable, starting over\n');
});

test('a server is ready once it is a member, has all data, and has a leader', async () => {
  const listen = `127.0.0.1:${await freePort()}`;
  let first = await serve('ready-1', { listen, leader: true });
  await using writer = await connect({ server: first });
  for (let at = 0; at < 20; at++) await writer.put(`key ${at}`, new Uint8Array(200_000));
  const { index } = await writer.put('last', 'x');
  await first.stop();
  await using second = await serve('ready-2', { peers: [listen], role: 'replica' });
  const early = () => second.ready({ signal: AbortSignal.timeout(500) }).catch(({ name }) => name);
  assert.is(await early(), 'TimeoutError', 'it is no member');
  const ready = second.ready(soon());
  first = await serve('ready-1', { listen });
  await ready;
  const { leader, appliedIndex, members, self } = second.status();
  assert.is(leader?.name, nameOf(first));
  assert.ok(appliedIndex > index);
  assert.ok(members.some(({ memberId }) => memberId === self.memberId));
  await first.stop();
  assert.is(await early(), 'TimeoutError', 'it has no leader');
  const waiting = second.ready().catch(({ code }) => code);
  await second.stop();
  assert.is(await waiting, 'STOPPING');
  assert.is(await second.ready().catch(({ code }) => code), 'STOPPING');
});

test('a server that has stopped names no leader, and no member as alive', async () => {
  const server = await serve('ended');
  await server.ready(soon());
  assert.is(server.status().self.role, 'leader');
  await server.stop();
  const { self, leader, members } = server.status();
  assert.equal(
    [self.role, leader, members.map(({ health }) => health)],
    ['stopped', null, ['left']],
  );
});

test('workers of node:cluster share no port', async () => {
  const fixed = async () => `127.0.0.1:${await freePort()}`;
  const rows = [
    {},
    { listen: await fixed() },
    { metricsListen: await fixed() },
    { etcdListen: [await fixed()] },
  ];
  const { stdout } = await program(
    'workers',
    `const { default: cluster } = await import('node:cluster');
    if (cluster.isPrimary) {
      const workers = [cluster.fork(), cluster.fork()];
      const answer = (worker) => new Promise((done) => worker.once('message', done));
      await Promise.all(workers.map(answer));
      for (const row of ${JSON.stringify(rows)}) {
        const answers = [];
        for (const worker of workers) answers.push(await (worker.send(row), answer(worker)));
        console.log(JSON.stringify(answers));
      }
      for (const worker of workers) worker.process.kill('SIGKILL');
    } else {
      let count = 0;
      process.on('message', (row) => {
        createServer({ ...place('worker-' + process.pid + '-' + count++), leader: true, ...row })
          .then(({ addresses }) => addresses[0], ({ message }) => message)
          .then((answer) => process.send(answer));
      });
      process.send('started');
    }`,
  );
  const [any = [], ...others] = stdout
    .trim()
    .split('\n')
    .map((line): string[] => JSON.parse(line));
  for (const address of any) assert.match(address, /^127\.0\.0\.1:\d+$/);
  assert.is.not(any[0], any[1]);
  assert.is(others.length, 3);
  for (const [first = '', second = ''] of others) {
    assert.match(first, /^127\.0\.0\.1:\d+$/);
    assert.match(second, /taken|in use/);
  }
});

test('the writes of a local client continue at another server, each applied once', async () => {
  await using voter = await serve('session-1');
  const own = await serve('session-2', { peers: voter.addresses, role: 'replica' });
  await own.ready(soon());
  await using client = await connect({ server: own, preferLeader: false, timeoutMillis: 60_000 });
  await client.add('sum', 1);
  let isStopped = false;
  let count = 1;
  const writers = Array.from({ length: 8 }, async () => {
    for (; !isStopped; count++) await client.add('sum', 1);
  });
  await client.get('sum');
  await own.stop();
  isStopped = true;
  await Promise.all(writers);
  assert.is(await client.add('sum', 0), count);
  assert.is(client.address, voter.addresses[0]);
});

test("a local client's shards end with its server, and it closes if that was removed", async () => {
  await using voter = await serve('shards-1');
  await using stays = await connect({ server: voter });
  const rooms = stays.shards('rooms', { count: 2, value: 'stays' }, () => {});
  const owns = (count: number) =>
    eventually(`the first client owns ${count} shards`, async () => {
      const owners = rooms.owners();
      return owners.every(Boolean) && owners.filter((one) => one?.isMine).length === count;
    });
  for (const end of ['stopped', 'removed']) {
    await using own = await serve(end, { id: end, peers: voter.addresses, role: 'replica' });
    await own.ready(soon());
    await using client = await connect({ server: own });
    client.shards('rooms', { count: 2, value: end, ttlMillis: 600_000 }, () => {});
    await owns(1);
    await (end === 'stopped' ? own.stop() : stays.leave(end));
    assert.is((await own.ended).reason, end);
    await owns(2);
    const outcome = await client.get('none', { timeoutMillis: 60_000 }).catch(({ code }) => code);
    assert.is(outcome, end === 'stopped' ? null : 'STOPPING');
  }
});

test('a local client remains root when authentication is turned on', async () => {
  await using voter = await serve('root-1');
  await using own = await serve('root-2', { peers: voter.addresses, role: 'replica' });
  await own.ready(soon());
  await using client = await connect({ server: own, preferLeader: false });
  await client.add('sum', 1);
  using admin = new AuthClient(voter.addresses[0] as string);
  await admin.enable();
  await Promise.all([1, 2, 3].map(() => client.add('sum', 1)));
  assert.is(await client.add('sum', 0), 4);
});

test.run();
