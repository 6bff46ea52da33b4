/**
 * Transports in processes of their own: that a dead and a stopped process are noticed, and that a
 * process whose transport is stopped ends by itself.
 */

import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { createTransport } from '../../../src/core/transport/libp2p/connections/libp2p-transport.ts';
import { generatePeerKey } from '../../../src/core/transport/libp2p/peer-key.ts';
import type { Transport } from '../../../src/core/transport/transport.ts';
import { createClientDialer } from '../../../src/service/client/connection/client-dialer.ts';
import { nextText } from '../../support/transport/batch-server.ts';
import {
  bytes,
  CollectedLog,
  Owner,
  realClock,
  within,
} from '../../support/transport/transport-world.ts';

const test = suite('transports in processes');

interface Child {
  readonly process: ChildProcess;
  readonly self: string;
  readonly addresses: readonly string[];
  readonly lines: string[];
}

async function startChild(...options: string[]): Promise<Child> {
  const script = fileURLToPath(new URL('./transport-child.ts', import.meta.url));
  const child = spawn(process.execPath, [script, ...options], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const lines: string[] = [];
  const reader = createInterface({ input: child.stdout as NodeJS.ReadableStream });
  reader.on('line', (line) => lines.push(line));
  await within(once(reader, 'line'), 'the first line of the child', 15_000);
  return { process: child, lines, ...JSON.parse(lines[0] as string) };
}

async function end(child: Child): Promise<void> {
  if (child.process.exitCode !== null || child.process.signalCode !== null) return;
  child.process.kill('SIGKILL');
  await once(child.process, 'exit');
}

async function here(electionTimeoutMillis = 0): Promise<{ transport: Transport; owner: Owner }> {
  const privateKey = await generatePeerKey();
  const options = { privateKey, host: '127.0.0.1', port: 0, mdns: false, clusterName: 'test' };
  const deps = { clock: realClock, log: new CollectedLog(), seed: 2 };
  const transport = createTransport({ ...options, electionTimeoutMillis }, deps);
  const owner = new Owner('here');
  await transport.start(owner);
  return { transport, owner };
}

test('a killed process is noticed without waiting for its silence', async () => {
  const { transport, owner } = await here(600_000);
  const child = await startChild();
  try {
    transport.keep(child.self, child.addresses);
    await owner.until(() => transport.isLinked(child.self), 'the link');
    child.process.kill('SIGKILL');
    await owner.until(() => owner.count(`down ${child.self}`) === 1, 'link down');
    assert.is(transport.send(child.self, 'consensus', [bytes('x')]), false);
  } finally {
    await end(child);
    await within(transport.stop(), 'stop');
  }
});

test('a stopped process is noticed by its silence, and linked again when it goes on', async () => {
  const { transport, owner } = await here();
  const child = await startChild();
  try {
    transport.keep(child.self, child.addresses);
    await owner.until(() => transport.isLinked(child.self), 'the link');
    const begin = performance.now();
    child.process.kill('SIGSTOP');
    await owner.until(() => owner.count(`down ${child.self}`) === 1, 'link down');
    const took = performance.now() - begin;
    assert.ok(took > 700, `${took} ms`);
    child.process.kill('SIGCONT');
    await owner.until(() => owner.count(`up ${child.self}`) === 2, 'link up again', 10_000);
  } finally {
    child.process.kill('SIGCONT');
    await end(child);
    await within(transport.stop(), 'stop');
  }
});

test('a stall of our own is not taken for the silence of others', async () => {
  const { transport, owner } = await here();
  const child = await startChild();
  try {
    transport.keep(child.self, child.addresses);
    await owner.until(() => transport.isLinked(child.self), 'the link');
    // 600 ms, less than the child's own patience of a second.
    for (let round = 0; round < 3; round++) {
      const until = performance.now() + 600;
      while (performance.now() < until);
      await new Promise((resolve) => setTimeout(resolve, 300));
    }
    assert.is(owner.count(`down ${child.self}`), 0);
  } finally {
    await end(child);
    await within(transport.stop(), 'stop');
  }
});

test('a client keeps its stream to a server that is stalled for three seconds', async () => {
  const dialer = createClientDialer({}, { clock: realClock });
  const child = await startChild();
  try {
    const stream = await dialer.dial(child.addresses[0] as string, AbortSignal.timeout(5000));
    const closes: string[] = [];
    stream.onClose((reason) => closes.push(reason));
    child.process.kill('SIGSTOP');
    await new Promise((resolve) => setTimeout(resolve, 3000));
    const { silentMillis } = stream;
    assert.ok(silentMillis > 2900, `silent for ${silentMillis} ms`);
    child.process.kill('SIGCONT');
    const echoed = nextText(stream);
    stream.send([bytes('handshake')]);
    assert.is(await within(echoed, 'the echo'), 'handshake');
    assert.equal(closes, []);
    // The link of the client leaves a server by this figure.
    assert.ok(stream.silentMillis < silentMillis, `silent for ${stream.silentMillis} ms`);
  } finally {
    child.process.kill('SIGCONT');
    await end(child);
    await within(dialer.stop(), 'stop');
  }
});

test('a process ends by itself once its transport is stopped', async () => {
  const { transport, owner } = await here();
  const address = transport.addresses()[0] as string;
  const child = await startChild('--keep', transport.self, address);
  try {
    await owner.until(() => transport.isLinked(child.self), 'the link');
    child.process.stdin?.end();
    // Two timers of libp2p run for about a second after a stop.
    const [code] = await within(once(child.process, 'exit'), 'its exit', 4000);
    assert.is(code, 0);
    assert.is(child.lines.at(-1), 'stopped');
  } finally {
    await end(child);
    await within(transport.stop(), 'stop');
  }
});

test('mDNS off: its code is not loaded; a client loads no libp2p before a dial', async () => {
  const rows: [string, string][] = [
    ['core/transport/libp2p/connections/libp2p-transport.ts', '@libp2p/mdns'],
    ['service/client/connection/client-dialer.ts', '/libp2p/'],
  ];
  for (const [file, absent] of rows) {
    const source = fileURLToPath(new URL(`../../../src/${file}`, import.meta.url));
    // The loader of the child lists what is imported.
    const main = `import { registerHooks } from 'node:module';
      registerHooks({ resolve(name, context, next) {
        const found = next(name, context); console.log(found.url); return found; } });
      await import(${JSON.stringify(source)});`;
    const { stdout } = await new Promise<{ stdout: string }>((resolve, reject) => {
      const options = ['--input-type=module', '-e', main];
      execFile(process.execPath, options, { timeout: 15_000 }, (error, out) =>
        error === null ? resolve({ stdout: out }) : reject(error),
      );
    });
    assert.ok(stdout.includes(file), 'nothing was listed');
    assert.not.ok(stdout.includes(absent), `${file} loads ${absent}`);
  }
});

test.run();
