/**
 * What only real sockets show: families and names, memory under a fast sender.
 */

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createTransport } from '../../../../src/core/transport/libp2p/connections/libp2p-transport.ts';
import { generatePeerKey } from '../../../../src/core/transport/libp2p/peer-key.ts';
import type { ClientStream, Transport } from '../../../../src/core/transport/transport.ts';
import { createClientDialer } from '../../../../src/service/client/connection/client-dialer.ts';
import { ipv6, testWith } from '../../../requirements.ts';
import { rejectionOf } from '../../../support/caught-errors.ts';
import {
  CollectedLog,
  Owner,
  realClock,
  within,
} from '../../../support/transport/transport-world.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

async function start(
  host: string,
  log = new CollectedLog(),
): Promise<{ transport: Transport; owner: Owner }> {
  const owner = new Owner(host);
  const transport = createTransport(
    { privateKey: await generatePeerKey(), host, port: 0, mdns: false, clusterName: 'test' },
    { clock: realClock, log, seed: 1, http: owner.http },
  );
  await within(transport.start(owner), 'start');
  return { transport, owner };
}

/** @param rows a host to listen on, and the names that must lead to it */
async function assertReached(rows: readonly [string, readonly string[]][]): Promise<void> {
  const prober = await start('127.0.0.1');
  for (const [host, ways] of rows) {
    const { transport } = await start(host);
    const port = transport.addresses()[0]?.split(':').at(-1);
    for (const way of [...ways.map((name) => `${name}:${port}`), ...transport.addresses()]) {
      const found = await within(prober.transport.probe(way, AbortSignal.timeout(4000)), way);
      assert.is(found.peer, transport.self, `${host} by ${way}`);
    }
    await within(transport.stop(), 'stop');
  }
  await within(prober.transport.stop(), 'stop');
}

test('every kind of listener is reached by the addresses that lead to it', () =>
  assertReached([
    ['127.0.0.1', ['127.0.0.1', 'localhost']],
    ['0.0.0.0', ['127.0.0.1', 'localhost']],
    ['localhost', ['localhost']],
  ]));

testWith(ipv6)('so is every kind of listener on IPv6', () =>
  assertReached([
    ['::1', ['[::1]']],
    ['::', ['[::1]', '127.0.0.1']],
  ]),
);

test('of two connections that were dialled at once, one is left after a while', async () => {
  const log = new CollectedLog();
  const [a, b] = [await start('127.0.0.1', log), await start('127.0.0.1')];
  a.transport.keep(b.transport.self, b.transport.addresses());
  b.transport.keep(a.transport.self, a.transport.addresses());
  const count = (event: string): number => log.lines.filter((line) => line.event === event).length;
  await a.owner.until(() => a.transport.isLinked(b.transport.self), 'the link');
  await new Promise((resolve) => setTimeout(resolve, 2500));
  assert.is(count('connection opened') - count('connection ended'), 1);
  assert.ok(a.transport.isLinked(b.transport.self) && b.transport.isLinked(a.transport.self));
  await within(Promise.all([a.transport.stop(), b.transport.stop()]), 'stop');
});

test('a name that does not resolve and a host that is not ours are said in one line', async () => {
  const { transport } = await start('127.0.0.1');
  for (const address of ['does-not-exist.invalid:1', 'nonsense']) {
    const error = await rejectionOf(transport.probe(address, AbortSignal.timeout(4000)));
    assert.match(error.message, /does not resolve|bad address|no answer/);
    assert.not.match(error.message, /\n/);
  }
  await within(transport.stop(), 'stop');
  const error = await rejectionOf(start('192.0.2.200'));
  assert.match(error.message, /no such address/);
});

/** Bytes in buffers that someone still holds: what waits for the collector is not held. */
function heldBytes(): number {
  collectGarbage();
  return process.memoryUsage().arrayBuffers;
}

test('a fast sender holds its queue and little more, drain after drain', async () => {
  const { transport, owner } = await start('127.0.0.1');
  const dialer = createClientDialer({}, { clock: realClock });
  const address = transport.addresses()[0] as string;
  const client = await within(dialer.dial(address, AbortSignal.timeout(4000)), 'dial');
  await owner.until(() => owner.clients.length === 1, 'the client');
  let received = 0;
  (owner.clients[0] as ClientStream).onFrames((frames) => {
    for (const frame of frames) received += frame.length;
  });
  const frame = new Uint8Array(10_000);
  let sent = 0;
  let mostHeld = 0;
  const before = heldBytes();
  for (let round = 0; round < 4; round++) {
    const drained = new Promise<void>((resolve) => client.onDrain(resolve));
    while (client.send([frame])) sent += frame.length;
    mostHeld = Math.max(mostHeld, heldBytes() - before);
    await within(drained, `drain ${round}`);
  }
  const receiving = (async () => {
    while (received < sent) await new Promise((resolve) => setTimeout(resolve, 10));
  })();
  await within(receiving, 'all received');
  await within(Promise.all([dialer.stop(), transport.stop()]), 'stop');
  assert.ok(sent > 20_000_000, `only ${sent} bytes were taken`);
  assert.is(received, sent);
  assert.ok(mostHeld < 60_000_000, `${mostHeld} bytes held`);
});

test.run();
