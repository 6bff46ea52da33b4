/**
 * Real Socket.IO clients at three processes, which only Quorate's adapter connects.
 */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { Server } from 'socket.io';
import { io, type Socket } from 'socket.io-client';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createAdapter } from '../../../src/addons/socket-io/adapter.ts';
import type { Fleet } from '../../../src/service/client/types/fleet-shapes.ts';
import { eventually } from '../../support/process/eventually.ts';
import { freePort } from '../../support/process/free-port.ts';
import { Running } from '../../support/process/running.ts';
import { within } from '../../support/process/servers.ts';

const directory = mkdtempSync(join(tmpdir(), 'quorate-socket-io-'));
const places = new Map<string, { readonly port: number; readonly listen: string }>();
const programs = new Map<string, Running>();
const clients: Client[] = [];

class Client {
  readonly socket: Socket;
  readonly said: unknown[] = [];
  readonly counted: Record<string, number[]> = {};

  constructor(name: string, at: string, namespace = '') {
    const url = `http://127.0.0.1:${places.get(at)?.port}${namespace}`;
    this.socket = io(url, { auth: { name }, forceNew: true, reconnection: false });
    this.socket.on('said', (...words) => this.said.push(...words));
    this.socket.on('name', (answer) => answer(name));
    this.socket.on('counted', (from, number, answer) => {
      this.counted[from] = [...(this.counted[from] ?? []), number];
      answer?.();
    });
    clients.push(this);
  }

  async order(...words: readonly unknown[]) {
    const { result, error } = await this.socket.timeout(60_000).emitWithAck('order', words);
    if (error !== undefined) throw new Error(error);
    return Array.isArray(result) ? result.sort() : result;
  }

  /** Waits until it has heard exactly this since the last call. */
  async hears(...words: readonly unknown[]): Promise<void> {
    await eventually('the events', () => this.said.length >= words.length);
    assert.equal(this.said.splice(0), words);
  }
}

async function start(id: string): Promise<void> {
  const peers = [...places.values()].map(({ listen }) => listen);
  const options = { ...places.get(id), id, data: join(directory, id), peers, expect: 3 };
  const words = ['test/integration/fleet/socket-io-main.mjs', JSON.stringify(options)];
  const program = new Running([process.execPath, ...words], '.', process.env);
  programs.set(id, program);
  await program.says('ready');
}

/** A client at each process, once the processes know each other. */
async function connected(namespace = ''): Promise<readonly [Client, Client, Client]> {
  const all = ['a', 'b', 'c'].map((name) => new Client(name, name, namespace));
  for (const one of all) {
    const isKnown = async () => isDeepStrictEqual(await one.order('sockets'), ['a', 'b', 'c']);
    await eventually('all sockets are known', isKnown);
  }
  return all as [Client, Client, Client];
}

test.before(async () => {
  for (const id of ['a', 'b', 'c']) {
    places.set(id, { port: await freePort(), listen: `127.0.0.1:${await freePort()}` });
  }
  await Promise.all([...places.keys()].map(start));
});
test.after.each(() => {
  for (const { socket } of clients.splice(0)) socket.close();
});
test.after(async () => {
  for (const program of programs.values()) program.end('SIGKILL');
  await Promise.all([...programs.values()].map(({ ended }) => ended));
  rmSync(directory, { recursive: true });
});

test('rooms and namespaces span the processes', async () => {
  const [a, b, c] = await connected();
  const [stranger] = await connected('/other');
  await Promise.all([b, stranger].map((one) => one.order('join', 'red')));
  await c.order('say', 'red', 'only b');
  await c.order('sayToOthers', 'not c');
  await Promise.all([a.hears('not c'), b.hears('only b', 'not c')]);
  await a.order('sayOnce', 'all');
  await a.order('sayToOthers', 'end');
  await Promise.all([a.hears('all'), b.hears('all', 'end'), c.hears('all', 'end')]);
  await a.order('disconnect', 'red');
  await eventually('b is disconnected', () => b.socket.disconnected);
  assert.equal([stranger.said, stranger.socket.connected], [[], true]);
});

test('clients of all processes get the same data: bytes, and what toJSON shows', async () => {
  const all = await connected();
  const data = { bytes: Buffer.alloc(500_000, 'ab'), list: ['привет', '\ud83d', null, 1.5, {}] };
  await Promise.all(all.map((one) => one.order('join', 'all')));
  await all[0].order('say', 'all', data);
  await all[0].order('sayAccount');
  for (const one of all) await one.hears(data, [{ name: 'Ada' }, '1970-01-01T00:00:00.000Z']);
});

test("each client gets each sender's events in order", async () => {
  const all = await connected();
  await Promise.all(all.map((one) => one.order('count', 1000)));
  const numbers = Array.from({ length: 1000 }, (_, at) => at + 1);
  for (const { counted } of all) {
    const count = () => Object.values(counted).flat().length;
    const what = () => `${count()} of 3000 events: ${[...programs.values()].map(({ out }) => out)}`;
    await eventually(what, () => count() >= 3000);
    assert.equal(counted, { a: numbers, b: numbers, c: numbers });
  }
});

test('acknowledgements come from all clients, and from all servers', async () => {
  const [a] = await connected();
  assert.equal(await a.order('poll', 30_000), ['a', 'b', 'c']);
  assert.equal(await a.order('servers'), ['b', 'c']);
});

test('while a process is killed, the others go on, and stop waiting for it', async () => {
  const [a, b] = await connected();
  programs.get('c')?.end('SIGKILL');
  await a.order('sayToOthers', 'meanwhile');
  await b.hears('meanwhile');
  // The call's limit is below the ten seconds that Socket.IO's own heartbeats would need.
  assert.equal(await a.order('sockets'), ['a', 'b']);
  assert.equal(await a.order('poll', 30_000), ['a', 'b']);
  await programs.get('c')?.ended;
  await start('c');
  const c = new Client('c', 'c');
  await eventually('c is back', async () => (await a.order('sockets')).length === 3);
  await eventually('c knows all', async () => (await c.order('sockets')).length === 3);
  assert.equal(await c.order('poll', 30_000), ['a', 'b', 'c']);
});

test('a program that closes Socket.IO and its server exits', async () => {
  const program = programs.get('b') as Running;
  // The kill in the test before has made it print that events may be lost.
  const before = program.out.length;
  program.end('SIGTERM');
  assert.is(await within(30_000, 'the exit', program.ended), 0, program.out);
  assert.not.match(program.out.slice(before), 'may be lost');
});

test('what the adapter cannot do is refused', () => {
  assert.throws(() => createAdapter({} as Fleet), /what createServer or connect returns/);
  const fleet = { handle() {} } as unknown as Fleet;
  assert.throws(() => createAdapter(fleet, { key: 'a' } as object), /no option "key"/);
  const adapter = createAdapter(fleet);
  assert.throws(() => new Server({ adapter, connectionStateRecovery: {} }), /stores no events/);
});

test.run();
