/**
 * What servers tell others of their addresses: a published port that only others know, what the
 * operator advertises, and loopback addresses among servers of one machine.
 */

import * as fs from 'node:fs';
import { type AddressInfo, connect as connectSocket, createServer as listen } from 'node:net';
import * as os from 'node:os';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ServerOptions } from '../../../src/service/server/embed.ts';
import type { Server } from '../../../src/service/server/server.ts';
import { testWith } from '../../requirements.ts';
import { eventually } from '../../support/process/eventually.ts';
import { createTestServer } from '../../support/server/test-server.ts';

const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-addresses-'));
test.after(() => fs.rmSync(directory, { recursive: true, force: true }));

function serve(id: string, more: ServerOptions = {}): Promise<Server> {
  const place = { id, listen: '127.0.0.1:0', data: path.join(directory, id), mdns: false };
  return createTestServer({ ...place, ...more });
}

function addressesOf(name: string, server: Server): readonly string[] {
  return server.status().members.find((member) => member.name === name)?.addresses ?? [];
}

/** An address of this machine that others may reach; undefined: it has none. */
const outside = Object.values(os.networkInterfaces())
  .flatMap((entries) => entries ?? [])
  .find(({ family, internal }) => family === 'IPv4' && !internal)?.address;
const testWithNetwork = testWith({
  name: 'a network',
  advice: 'give the machine an IPv4 address besides loopback',
  isMet: () => outside !== undefined,
});

/** Passes connections on, as a published port of a container does. */
async function publish(port: number): Promise<{ port: number; [Symbol.dispose](): void }> {
  const proxy = listen((socket) => {
    const inner = connectSocket(port, '127.0.0.1');
    for (const [one, other] of [
      [socket, inner],
      [inner, socket],
    ] as const) {
      one.on('error', () => other.destroy()).on('close', () => other.destroy());
      one.pipe(other);
    }
  });
  await new Promise<void>((resolve) => proxy.listen(0, resolve));
  return {
    port: (proxy.address() as AddressInfo).port,
    [Symbol.dispose]: () => void proxy.close(),
  };
}

testWithNetwork('a server learns its published port from the member that dialled it', async () => {
  await using first = await serve('first', { listen: '0.0.0.0:0', open: true });
  const port = Number(first.addresses[0]?.split(':').at(-1));
  using published = await publish(port);
  const address = `${outside}:${published.port}`;
  await using second = await serve('second', { peers: [address] });
  for (const server of [first, second]) {
    await eventually(
      'the published port',
      () => addressesOf('first', server)[0] === address,
      20_000,
    );
  }
  assert.ok(first.addresses.includes(`127.0.0.1:${port}`), 'its other addresses stay');
});

test('what the operator advertises is all that is told', async () => {
  const advertise = ['db1.example.com', 'db1.example.com:15555'];
  await using first = await serve('known', { advertise });
  const port = first.addresses[0]?.split(':').at(-1);
  assert.equal(first.addresses, [`db1.example.com:${port}`, 'db1.example.com:15555']);
  assert.equal(addressesOf('known', first), first.addresses);
});

test('servers of one machine find one another, whatever they listen on', async () => {
  await using wide = await serve('wide', { listen: '0.0.0.0:0', open: true });
  const peers = [`127.0.0.1:${wide.addresses[0]?.split(':').at(-1)}`];
  await using near = await serve('near', { peers });
  // It knows of `near` only what `wide` tells it.
  await using nearToo = await serve('near-too', { peers });
  const all = [wide, near, nearToo];
  const isLinked = (server: Server): boolean => {
    const { members } = server.status();
    return members.length === 3 && members.every(({ silentMillis }) => silentMillis === 0);
  };
  await eventually('links between all', () => all.every(isLinked), 20_000);
  for (const server of all) assert.equal(addressesOf('near', server), near.addresses);
});

test.run();
