/**
 * The thread of an embedded server: it works while its program blocks, keeps the errors of the
 * server, and never ends in silence. The tests use the bundle, which a thread loads much sooner
 * than the source.
 */

// time limit: 240 s

import { execFile, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { promisify } from 'node:util';
import { Worker } from 'node:worker_threads';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { silentLog } from '../../../src/core/base/log.ts';
import type * as library from '../../../src/index.ts';
import { eventually } from '../../support/process/eventually.ts';

const bundle = import.meta.resolve('../../../dist/program/index.js');
const { connect, createServer, QuorateError }: typeof library = await import(bundle);

const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-thread-'));
test.after(() => fs.rmSync(directory, { recursive: true, force: true }));

function place(id: string) {
  const data = path.join(directory, id);
  return { id, data, listen: '127.0.0.1:0', mdns: false, segmentBytesMax: 4 << 20 };
}

function serve(id: string, more: library.ServerOptions = {}): Promise<library.Server> {
  return createServer({ ...place(id), log: silentLog, ...more });
}

/** Blocks this thread until a condition holds. */
function blockUntil(what: string, isDone: () => boolean): void {
  for (let waits = 0; !isDone(); waits++) {
    assert.ok(waits < 6000, what);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
  }
}

/** Runs a program that has `createServer`. Its failure is a result too. */
function program(body: string, from = './index.js'): Promise<{ stderr: string; code?: number }> {
  const text = `import { createRequire } from 'node:module';
    const { createServer } = createRequire(${JSON.stringify(bundle)})(${JSON.stringify(from)});
    ${body}`;
  const words = ['--input-type=module', '--eval', text];
  return promisify(execFile)(process.execPath, words, { timeout: 90_000 }).catch((error) => error);
}

const reasonOf = (work: Promise<unknown>) =>
  work.then(
    () => assert.unreachable('it has succeeded'),
    (error) => error,
  );

test('a leader whose program blocks for 3 s stays the leader, and serves the others', async () => {
  const timeouts = { electionTimeoutMin: 1500, electionTimeoutMax: 2000 };
  await using first = await serve('first', timeouts);
  await using second = await serve('second', { ...timeouts, peers: first.addresses });
  await using third = await serve('third', { ...timeouts, peers: first.addresses });
  const votes = () => first.status().faultTolerance === 1 && !first.status().joint;
  await eventually('three voters', votes);
  const writing = `import(${JSON.stringify(bundle)}).then(async ({ connect }) => {
    const targets = ${JSON.stringify(second.addresses)};
    const client = await connect({ targets, preferLeader: false, timeoutMillis: 60_000 });
    for (;;) await client.add('sum', 1);
  })`;
  await using _writer = new Worker(writing, { eval: true });
  const { term, leader } = first.status();
  assert.is(leader?.name, 'first');
  const begunAt = performance.now();
  // Writes are applied in each second of the block, and a blocked program sees that in its status.
  for (const millis of [1000, 2000, 3000]) {
    const { appliedIndex } = third.status();
    blockUntil('ten writes', () => third.status().appliedIndex >= appliedIndex + 10);
    blockUntil('a second', () => performance.now() > begunAt + millis);
  }
  for (const server of [first, second, third]) {
    const now = server.status();
    assert.equal([now.term, now.leader], [term, leader]);
  }
});

test('errors keep their class, their code and the reason of their signal', async () => {
  const events: string[] = [];
  const log = { ...silentLog, info: (_: unknown, event: string) => events.push(event) };
  const server = await serve('errors', { log, peers: ['127.0.0.1:1'], role: 'replica' });
  const inUse = await reasonOf(serve('errors'));
  assert.instance(inUse, QuorateError);
  assert.equal([inUse.code, inUse.retry], ['CONFLICT', 'never']);
  const isWrong = (error: unknown) => error instanceof QuorateError && error.code === 'BAD_REQUEST';
  for (const tags of [{ '': 'x' }, { a: () => {} }, new Map(), new (class Tags {})()]) {
    assert.throws(() => server.setTags(tags as never), isWrong);
  }
  assert.ok(isWrong(await reasonOf(server.stop({ leave: (() => {}) as never }))));
  const [own, later] = [Symbol('reason'), new AbortController()];
  const aborted = reasonOf(server.ready({ signal: later.signal }));
  later.abort(own);
  assert.is(await aborted, own);
  assert.is(await reasonOf(server.ready({ signal: later.signal })), own);
  const [waiting, { peerId, addresses }] = [reasonOf(server.ready()), server];
  await Promise.all([server.stop(), server.stop()]);
  assert.is(events.at(-1), 'stopped');
  assert.is((await waiting).code, 'STOPPING');
  assert.is((await reasonOf(server.ready())).code, 'STOPPING');
  assert.throws(() => server.setTags({ a: 'b' }), /has stopped/);
  assert.equal([server.peerId, server.addresses], [peerId, addresses]);
  assert.is(server.status().self.role, 'stopped');
  await server.stop();
});

test('a fatal error ends the server at once, although its program blocks', async () => {
  const reasons: string[] = [];
  const server = await serve('fatal', { onFatal: (reason) => reasons.push(reason) });
  const client = await connect({ server });
  await client.put('colour', 'blue');
  fs.rmSync(path.join(place('fatal').data, 'lock'), { recursive: true });
  blockUntil('the end', () => server.status().self.role === 'stopped');
  const { reason, message } = await server.ended;
  assert.equal([reason, reasons], ['failed', [message]]);
  assert.match(message, 'was deleted');
  assert.is((await reasonOf(client.get('colour'))).code, 'STOPPING');
  await using again = await serve('fatal');
  await using reader = await connect({ server: again });
  assert.is(String((await reader.get('colour'))?.value), 'blue');
});

test('a thread that ends without a word is reported, by default as an uncaught error', async () => {
  const started = once(process, 'worker');
  const fatal = Promise.withResolvers<string>();
  const server = await serve('silent', { onFatal: fatal.resolve });
  await (await started)[0].terminate();
  assert.match(await fatal.promise, 'it was terminated');
  assert.is((await server.ended).reason, 'failed');
  assert.equal([server.status().self.role, server.status().leader], ['stopped', null]);
  const { code, stderr } = await program(`let thread;
    process.once('worker', (first) => { thread = first; });
    await createServer(${JSON.stringify(place('uncaught'))});
    thread.terminate();`);
  assert.is(code, 1);
  assert.match(stderr, 'Error: this server cannot continue');
});

test('a program that exits ends the child processes of its server', async () => {
  const file = path.join(directory, 'pid');
  const peersCommand = `echo $$ >${file}.new; mv ${file}.new ${file}; exec sleep 200`;
  const { code } = await program(`const { existsSync } = await import('node:fs');
    createServer(${JSON.stringify({ ...place('exit'), peersCommand })});
    setInterval(() => existsSync('${file}') && process.exit(7), 10);`);
  assert.is(code, 7);
  const words = ['-o', 'stat=', '-p', fs.readFileSync(file, 'utf8').trim()];
  const isGone = () => /^(Z.*)?$/.test(String(spawnSync('ps', words).stdout).trim());
  await eventually('the end of the command', isGone);
});

test('a program that has bundled the library is told what to do', async () => {
  const copy = path.join(directory, 'bundled.cjs');
  fs.copyFileSync(new URL('index.cjs', bundle), copy);
  const body = `await createServer(${JSON.stringify(place('bundled'))});`;
  const { stderr } = await program(body, copy);
  assert.match(stderr, /QuorateError: .*if you bundle your program, keep quorate external/);
});

test.run();
