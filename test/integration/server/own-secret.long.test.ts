/**
 * Embedded servers that listen beyond loopback, and were given no secret. Each account is a pair of
 * directories, which the environment names while that account acts.
 */

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { keptSecrets, secretsDirectory } from '../../../src/core/transport/network/kept-secrets.ts';
import { type ConnectOptions, connect } from '../../../src/index.ts';
import type { ServerOptions } from '../../../src/service/server/embed.ts';
import type { Server } from '../../../src/service/server/server.ts';
import { eventually } from '../../support/process/eventually.ts';
import { freePort } from '../../support/process/free-port.ts';
import { createTestServer } from '../../support/server/test-server.ts';

let directory = '';
const servers: Server[] = [];

function become(account: string): void {
  process.env['XDG_CONFIG_HOME'] = join(directory, account, 'config');
  process.env['XDG_STATE_HOME'] = join(directory, account, 'state');
}

async function start(id: string, options: ServerOptions = {}): Promise<Server> {
  const data = join(directory, id);
  const server = await createTestServer({ id, data, listen: '0.0.0.0:0', ...options });
  servers.push(server);
  return server;
}

function addressOf(server: Server): string {
  return `127.0.0.1:${server.addresses[0]?.split(':').at(-1)}`;
}

/** Adds 1 to a key. @returns its new value, or the code of the error */
async function count(server: Server, options: ConnectOptions = {}): Promise<string> {
  try {
    const targets = [addressOf(server)];
    await using client = await connect({ targets, timeoutMillis: 20_000, ...options });
    await client.add('count', 1);
    return Buffer.from((await client.get('count'))?.value ?? []).toString();
  } catch (error) {
    return (error as { code: string }).code;
  }
}

const refusal = (starting: Promise<Server>) => starting.then(() => 'it started', String);
const files = (): string[] => keptSecrets().kept.map(({ file }) => file);

test.before.each(() => {
  directory = fs.mkdtempSync(join(tmpdir(), 'quorate-own-secret-'));
  become('ann');
});

test.after.each(async () => {
  await Promise.all(servers.splice(0).map((server) => server.stop()));
  fs.rmSync(directory, { recursive: true });
});

test('each cluster makes a secret of its own, which only its account finds', async () => {
  const [one, other] = [await start('a'), await start('b')];
  assert.equal([await count(one), await count(other), await count(one)], ['1', '1', '2']);
  const [first = '', second = ''] = files();
  assert.equal(
    [secretsDirectory(), first, second].map((path) => fs.statSync(path).mode & 0o777),
    [0o700, 0o600, 0o600],
  );
  const secret = fs.readFileSync(join(secretsDirectory(), 'quorate.key'), 'utf8');
  become('bob');
  assert.is(await count(one), 'UNAUTHENTICATED');
  assert.is(await count(other, { secret }), 'UNAUTHENTICATED');
  assert.is(await count(one, { secret: secret.trim().slice(-64) }), '3');
  process.env['QUORATE_SECRET_FILE'] = join(directory, 'ann/config/quorate/secrets/quorate.key');
  const byVariable = [await count(one), await start('c', { peers: [addressOf(one)] })] as const;
  process.env['QUORATE_SECRET_FILE'] = '';
  assert.equal([byVariable[0], await count(byVariable[1], { secret }), files()], ['4', '5', []]);
});

test('a server on loopback makes a secret too if a further port is reachable', async () => {
  const etcdListen = [`0.0.0.0:${await freePort()}`];
  const server = await start('a', { listen: '127.0.0.1:0', etcdListen });
  assert.is(await count(server), '1');
  become('bob');
  assert.is(await count(server), 'UNAUTHENTICATED');
});

test('a new cluster in the place of an old one does not take over its secret', async () => {
  await (await start('a')).stop();
  const secret = fs.readFileSync(files()[0] as string, 'utf8');
  fs.rmSync(join(directory, 'a'), { recursive: true });
  const next = await start('a');
  assert.equal([await count(next), await count(next, { secret })], ['1', 'UNAUTHENTICATED']);
});

test('further servers of the account join, also from loopback and before the first', async () => {
  const port = await freePort();
  const peers = [`127.0.0.1:${port}`];
  const early = [await start('b', { peers }), await start('c', { peers, listen: '127.0.0.1:0' })];
  const inside = await connect({ server: early[0] as Server, timeoutMillis: 30_000 });
  assert.equal(files(), []);
  await start('a', { listen: `0.0.0.0:${port}` });
  for (const server of early) await server.ready();
  assert.is((await inside.status()).members.length, 3);
  await inside.close();
  assert.is(files().length, 1);
});

test('a client that connects before the secret is made goes on with it', async () => {
  const server = await start('a', { listen: `0.0.0.0:${await freePort()}` });
  assert.equal(files(), []);
  assert.is(await count(server), '1');
});

test('servers of one machine that create a cluster together need no step', async () => {
  for (const expect of [3, null]) {
    become(`with-${expect}`);
    const ports = [await freePort(), await freePort(), await freePort()];
    const peers = ports.map((port) => `127.0.0.1:${port}`);
    const three: Server[] = [];
    for (const port of ports) {
      three.push(await start(`s${port}`, { listen: `0.0.0.0:${port}`, peers, expect }));
    }
    for (const server of three) await server.ready();
    assert.is(new Set(three.map((server) => server.status().clusterId)).size, 1);
    assert.is(files().length, 1);
  }
});

test('a server that cannot get in names the step and the file, and invents nothing', async () => {
  const first = await start('a');
  const secret = fs.readFileSync(files()[0] as string, 'utf8');
  become('bob');
  const second = await start('b', { peers: [addressOf(first)], leader: true });
  const step = (): string => second.status().self.waitingFor ?? '';
  await eventually('it names the step', () => step().includes('quorate secret show'));
  const [, file = ''] = / here as (\S+)/.exec(step()) ?? [];
  // With `leader`, a server creates a cluster after three seconds without an answer.
  await new Promise((resolve) => setTimeout(resolve, 4500));
  assert.equal([second.status().clusterId, files()], [null, []]);
  fs.writeFileSync(file, `\ufeff${secret.trim().slice(-64)}\r\n`, { mode: 0o644 });
  await second.ready();
  assert.is(second.status().clusterId, first.status().clusterId);
  assert.is(fs.statSync(file).mode & 0o777, 0o600);
});

test('a secret that was saved for a common start is taken after a restart too', async () => {
  const options = { expect: 2, peers: [`127.0.0.1:${await freePort()}`] };
  const server = await start('a', options);
  const step = (): string => server.status().self.waitingFor ?? '';
  await eventually('it names the step', () => step().includes('quorate secret new'));
  const file = step().split(' ').at(-1) as string;
  await server.stop();
  fs.writeFileSync(file, 'ab'.repeat(32));
  const again = await start('a', options);
  await using client = await connect({ targets: [addressOf(again)], secret: 'ab'.repeat(32) });
  assert.is((await client.status()).self.name, 'a');
});

test('a closed directory never starts open by accident, and outlives its secret', async () => {
  const [old, next] = ['ab'.repeat(32), 'cd'.repeat(32)];
  const server = await start('a', { secret: old });
  assert.is(await count(server, { secret: old }), '1');
  await server.stop();
  for (const listen of ['0.0.0.0:0', '127.0.0.1:0']) {
    assert.match(await refusal(start('a', { listen })), /is closed, .* "quorate secret new"/);
  }
  fs.writeFileSync(join(directory, 'a/closed.json'), '{"keys":');
  assert.match(await refusal(start('a')), /is closed/);
  const renewed = await start('a', { secret: next });
  assert.is(await count(renewed, { secret: next }), '2');
  await renewed.stop();
  const open = await start('a', { open: true });
  assert.is(await count(open, { secret: next }), 'UNAUTHENTICATED');
  assert.is(await count(open), '3');
});

test('a restart uses the secret of its directory, also on loopback', async () => {
  await start('other');
  await (await start('a')).stop();
  const again = await start('a', { listen: '127.0.0.1:0' });
  assert.equal([await count(again), files().length], ['1', 2]);
  become('bob');
  assert.is(await count(again), 'UNAUTHENTICATED');
});

test('a first server with a new disk returns to its cluster, without peers or mDNS', async () => {
  const listen = `0.0.0.0:${await freePort()}`;
  const first = await start('a', { listen, stabilisation: 200 });
  const peers = [addressOf(first)];
  const second = await start('b', { peers, stabilisation: 200 });
  await start('c', { peers, stabilisation: 200 });
  const voters = () => second.status().members.filter(({ role }) => role === 'voter');
  await eventually('three vote', () => voters().length === 3);
  await first.stop();
  fs.rmSync(join(directory, 'a'), { recursive: true });
  const again = await start('a', { listen });
  await again.ready();
  assert.is(again.status().clusterId, second.status().clusterId);
});

test('an open directory with other members does not make a secret of its own', async () => {
  const first = await start('a', { open: true });
  const second = await start('b', { open: true, peers: [addressOf(first)] });
  await second.ready();
  await Promise.all([first.stop(), second.stop()]);
  for (const id of ['a', 'b']) assert.match(await refusal(start(id)), /has other members.*OPEN=1/);
  assert.equal(files(), []);
});

test('a server whose account can keep no secret says so at its start', async () => {
  fs.writeFileSync(join(directory, 'ann'), '');
  assert.match(await refusal(start('a')), /cannot be kept in .*XDG_CONFIG_HOME.*--secret-file/);
});

test.run();
