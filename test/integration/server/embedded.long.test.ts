/**
 * Servers and clients inside one program: the same client without a socket, its way to the other
 * servers when its own stops, and processes that end when their work is done.
 */

// time limit: 180 s

import { spawn } from 'node:child_process';
import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { newSecretText } from '../../../src/core/transport/network/network-secret.ts';
import type { Client } from '../../../src/service/client/client.ts';
import { connect } from '../../../src/service/client/connect.ts';
import type { Consistency } from '../../../src/service/proto/client/client-messages.ts';
import {
  createServer,
  createServerBy,
  type ServerOptions,
} from '../../../src/service/server/embed.ts';
import { type Server, startServer } from '../../../src/service/server/server.ts';
import { freePort } from '../../support/process/free-port.ts';

const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-embedded-'));
test.after(() => fs.rmSync(directory, { recursive: true, force: true }));

function serve(id: string, more: ServerOptions = {}): Promise<Server> {
  return createServerBy(startServer, { ...placeOf(id), ...more });
}

/** Starts a server as programs do. Its thread loads the source again, which takes a second. */
function serveInThread(id: string, more: ServerOptions = {}): Promise<Server> {
  return createServer({ ...placeOf(id), ...more });
}

function placeOf(id: string): ServerOptions {
  return { id, listen: '127.0.0.1:0', data: path.join(directory, id), mdns: false };
}

async function texts(client: Client, consistency: Consistency): Promise<readonly string[]> {
  return (await client.read({ consistency })).records.map(({ data }) =>
    Buffer.from(data).toString(),
  );
}

/** Runs a program of these lines; gives its exit code and what it printed. */
async function script(...lines: readonly string[]): Promise<readonly [number | null, string]> {
  const words = ['--input-type=module', '-e', lines.join('\n')];
  const child = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'inherit'] });
  let out = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    out += text;
  });
  const late = setTimeout(() => child.kill('SIGKILL'), 30_000);
  const code = await new Promise<number | null>((done) => child.once('close', done));
  clearTimeout(late);
  return [code, out];
}

test('a client of a server of its own process is a client like any other', async () => {
  await using server = await serveInThread('alone');
  await using client = await connect({ server });
  await using other = await connect({ targets: server.addresses });
  assert.is((await client.append('by hand')).seq, 1);
  assert.is((await other.append('by wire')).seq, 2);
  assert.equal(await texts(client, 'linearizable'), ['by hand', 'by wire']);
  await client.put('colour', 'blue', { expectedModRevision: 0 });
  const again = client.put('colour', 'red', { expectedModRevision: 0 });
  assert.is(await again.catch((error) => error.code), 'CONFLICT');
  const follow = client.follow({ from: 3 });
  const next = follow.next();
  await other.appendBatch([new Uint8Array(900_000), 'small']);
  assert.is((await next).value?.data.length, 900_000);
  assert.is((await follow.next()).value?.seq, 4);
  await follow.return();
  assert.is((await client.status()).self.clients, 2);
  assert.is(server.status().self.clients, 2);
  assert.is(client.address, server.addresses[0]);
});

test('small and large values have the same class, so that toString is the same', async () => {
  await using server = await serve('classes');
  for (const options of [{ server }, { targets: server.addresses }]) {
    await using client = await connect(options);
    for (const value of ['x', 'x'.repeat(300_000)]) {
      await client.put('k', value);
      assert.ok(String((await client.get('k'))?.value) === value, `${value.length} bytes`);
    }
  }
});

test('a server is not begun with options that say nothing', async () => {
  const rows: readonly (readonly [unknown, RegExp])[] = [
    [null, /^options must be an object of settings, not null$/],
    [{ peer: ['a:1'] }, /^there is no option "peer"; did you mean "peers"\?$/],
    [{ peers: [undefined] }, /^peers: each address must be text, such as 10\.0\.0\.4:5555$/],
    [{ log: console.log }, /^log must be an object of the functions error, .*, not a function$/],
    [
      { onFatal: 'exit', secret: 5 },
      /^onFatal must be a function, .*; secret must be text, not 5$/,
    ],
    [{ signal: new AbortController() }, /^signal must be an AbortSignal, not an AbortController$/],
  ];
  for (const [options, expected] of rows) {
    const message = await createServer(options as ServerOptions).then(
      () => 'it was begun',
      (error: Error) => error.message,
    );
    assert.match(message, expected);
  }
});

test('a program may do what it likes with the memory of its values', async () => {
  await using server = await serve('apart');
  await using client = await connect({ server });
  for (const key of ['a', 'b', 'c']) await client.put(key, `value of ${key}`);
  const { value = new Uint8Array(0) } = (await client.get('a')) ?? {};
  // All of it: what lies beside the value, too.
  new Uint8Array(value.buffer).fill(0);
  structuredClone(value, { transfer: [value.buffer] });
  const { keys } = await client.range({ prefix: '' });
  assert.equal(
    keys.map((pair) => Buffer.from(pair.value).toString()),
    ['value of a', 'value of b', 'value of c'],
  );
});

test('when its server stops it goes on with the others, and knows their secret', async () => {
  const secret = newSecretText();
  const first = await serveInThread('first', { secret });
  await using second = await serve('second', { secret, peers: first.addresses });
  await using client = await connect({ server: first });
  const { index } = await client.append('kept');
  while (second.status().appliedIndex < index) await new Promise((go) => setTimeout(go, 20));
  const unknownPeer = connect({ targets: second.addresses, timeoutMillis: 500 });
  assert.match(await unknownPeer.catch((error) => error.message), /secret/);
  await first.stop();
  // One voter of two has gone: what is left can tell, not decide.
  assert.equal(await texts(client, 'stale'), ['kept']);
  assert.is(client.address, second.addresses[0]);
});

test('a server that has stopped reports it to its local client', async () => {
  const server = await serveInThread('stopped');
  await using client = await connect({ server });
  await client.append('x');
  await server.stop();
  const error = await client.append('y', { timeoutMillis: 300 }).catch((reason) => reason);
  assert.is(error.code, 'UNREACHABLE');
  assert.match(error.message, /nothing was written.*the server of this process has stopped/);
  const late = connect({ server, timeoutMillis: 300 });
  assert.match(await late.catch((reason) => reason.message), /has stopped/);
});

test('a program names an option that there is none of', async () => {
  const wrong = serve('wrong', { ide: 'x', heartbeatInterval: 0 } as ServerOptions);
  const error = await wrong.catch((reason) => reason);
  assert.is(error.code, 'BAD_REQUEST');
  assert.match(error.message, /heartbeatInterval: "0" is not a time.*no option "ide"/);
});

test('a program ends when its work is done, closed or not, and not before', async () => {
  await using server = await serve('outlived');
  const targets = JSON.stringify(server.addresses);
  const head = [
    `import { connect } from './src/service/client/connect.ts';`,
    // Compiling on the way takes longer than a connection may.
    `const client = await connect({ targets: ${targets}, timeoutMillis: 30_000 });`,
  ];
  const forgotten = [`console.log((await client.append('from a script')).seq);`];
  assert.equal(await script(...head, ...forgotten), [0, '1\n'], 'a client that is not closed');
  const following = [
    `for await (const { seq } of client.follow({ from: 2 })) {`,
    `  console.log(seq);`,
    `  break;`,
    `}`,
    `await client.close();`,
  ];
  const waiting = script(...head, ...following);
  await using client = await connect({ server });
  // It waits for a record that does not come for a while.
  while ((server.status().self.clients ?? 0) < 2) await new Promise((go) => setTimeout(go, 20));
  await new Promise((go) => setTimeout(go, 500));
  await client.append('at last');
  assert.equal(await waiting, [0, '2\n'], 'a follow is waited for');
});

test('nothing of a server keeps a program from ending once it has stopped', async () => {
  const place = { id: 'brief', listen: '127.0.0.1:0', data: path.join(directory, 'brief') };
  const lines = [
    `import { createServer } from './src/service/server/embed.ts';`,
    `const server = await createServer(${JSON.stringify({ ...place, mdns: false })});`,
    `await server.stop();`,
    // Runs only if something else keeps the program alive for so long. Two timers of libp2p
    // run for up to 1.25 s after a stop.
    `setTimeout(() => console.log('still here'), 2500).unref();`,
  ];
  assert.equal(await script(...lines), [0, '']);
});

test('a stop waits until the first log is created, by a founder and by a joiner', async () => {
  const first = await serve('inviting');
  const cases = {
    founder: { listen: `127.0.0.1:${await freePort()}` },
    joiner: { peers: [...first.addresses] },
  };
  try {
    for (const [id, options] of Object.entries(cases)) {
      const data = path.join(directory, id);
      fs.mkdirSync(data);
      const watcher = fs.watch(data);
      const begun = new Promise((go) => watcher.on('change', (_, name) => name === 'log' && go(0)));
      const [server] = await Promise.all([serve(id, options), begun]);
      watcher.close();
      await server.stop();
      assert.match(fs.readFileSync(`${data}/identity.json`, 'utf8'), 'clusterId', id);
      await (await serve(id, options)).stop();
    }
  } finally {
    await first.stop();
  }
});

test.run();
