/**
 * More clients or connections than a real server has open files for. It goes on writing its log,
 * tells further clients that it is full, and still answers operators.
 */

// Left to the soak, because client/full-server and storage/node-disk cover the rules.
// runs alone: a thousand clients need all of the machine
// time limit: 600 s

import * as net from 'node:net';
import * as assert from 'uvu/assert';
import { segmentBytesMaxDefault } from '../../../../src/core/storage/log/log-store.ts';
import type { Client } from '../../../../src/service/client/client.ts';
import { linux, testWith, tool } from '../../../requirements.ts';
import { quorate } from '../../../support/process/commands.ts';
import { eventually } from '../../../support/process/eventually.ts';
import { type ServerProcess, Servers } from '../../../support/process/servers.ts';

const test = testWith(linux, tool('prlimit', 'system'));

type Body = (servers: Servers, server: ServerProcess) => Promise<void>;

async function withFileLimit(files: number, body: Body): Promise<void> {
  const servers = new Servers();
  try {
    const words = ['prlimit', `--nofile=${files}`, '--'];
    const server = await servers.place('server1', { ip: '127.0.0.1', words });
    await body(servers, await servers.start(server));
    assert.is(await server.stop(), 0, server.tail());
  } finally {
    await servers.stopAll();
  }
}

/** Appends so much that the log needs new files. @returns the number of records. */
async function growLog(client: Client): Promise<number> {
  const batch = Array.from({ length: 500 }, () => 'x'.repeat(1000));
  let count = 0;
  for (; count * 1000 < 2 * segmentBytesMaxDefault; count += batch.length) {
    await client.appendBatch(batch);
  }
  return count;
}

/** Connects clients that each watch a key, and try to write. @returns the errors of the writes. */
async function addWatchers(servers: Servers, count: number, timeoutMillis: number) {
  const errors: string[] = [];
  const add = async (): Promise<void> => {
    const client = await servers.client({ timeoutMillis });
    // The watch ends with an error when the client is closed.
    client
      .watch({ key: 'watched' })
      .next()
      .catch(() => {});
    await client.put('key', 'value');
  };
  const adding = Array.from({ length: count }, add);
  await Promise.all(adding.map((one) => one.catch(({ message }: Error) => errors.push(message))));
  return errors;
}

/** Adds watchers that the server must accept, some at a time. */
async function fill(servers: Servers, count: number): Promise<void> {
  for (let left = count; left > 0; left -= 50) {
    assert.equal(await addWatchers(servers, Math.min(left, 50), 60_000), [], `${left} are left`);
  }
}

async function assertStatusAnswers({ address, name }: ServerProcess): Promise<void> {
  const words = ['status', '--json', '--timeout', '10s', '-t', address];
  const { code, out, err } = await quorate(words, { millis: 60_000 });
  assert.is(code, 0, err);
  assert.is(JSON.parse(out).leader.name, name);
}

test('a server with 1,100 clients serves them all, and answers an operator', () =>
  withFileLimit(8192, async (servers, server) => {
    await fill(servers, 1100);
    await assertStatusAnswers(server);
  }));

test('with 1,024 files and 1,050 clients, a full server writes and answers an operator', () =>
  withFileLimit(1024, async (servers, server) => {
    // From docs/reference/limits.md.
    const accepted = 755;
    const writer = await servers.client({ timeoutMillis: 60_000 });
    await writer.append('first');
    await fill(servers, accepted - 1);
    const errors = await addWatchers(servers, 1050 - accepted, 20_000);
    assert.is(errors.length, 1050 - accepted);
    assert.match(errors.join('\n'), `this server is full: it has ${accepted} clients`);
    await assertStatusAnswers(server);
    const count = await growLog(writer);
    assert.is((await writer.append('last')).seq, count + 2);
  }));

/** Holds connections that send nothing, and replaces those that are closed. */
function leakConnections(port: number, count: number) {
  const sockets = new Set<net.Socket>();
  let closed = 0;
  let isOver = false;
  const open = (): void => {
    if (isOver) return;
    const socket = net.connect(port, '127.0.0.1').resume();
    sockets.add(socket);
    // The server resets those that it has no room for.
    socket.on('error', () => {});
    socket.on('close', () => {
      sockets.delete(socket);
      closed += 1;
      setTimeout(open, 200);
    });
  };
  for (let at = 0; at < count; at++) open();
  return {
    wasTurnedAway: () => closed > 0,
    [Symbol.dispose]: () => {
      isOver = true;
      for (const socket of sockets) socket.destroy();
    },
  };
}

test('with 128 files, a server writes while connections leak, and takes clients afterwards', () =>
  withFileLimit(128, async (servers, server) => {
    const writer = await servers.client({ timeoutMillis: 60_000 });
    await writer.append('first');
    let count = 0;
    {
      using leak = leakConnections(server.port, 600);
      await eventually('the server has no room', leak.wasTurnedAway);
      count = await growLog(writer);
    }
    assert.is((await (await servers.client()).append('last')).seq, count + 2);
  }));

test.run();
