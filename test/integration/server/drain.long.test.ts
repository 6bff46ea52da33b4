/**
 * A drained server among three in this process: what load balancers and clients of HTTP see, and
 * how an undrain ends that.
 */

import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { Agent, get, type IncomingMessage } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { nodeClock as clock } from '../../../src/core/base/node-clock.ts';
import { Rng } from '../../../src/core/base/rng.ts';
import type { ClientDialer } from '../../../src/core/transport/transport.ts';
import { type Client, connectWith } from '../../../src/service/client/connect.ts';
import { createClientDialer } from '../../../src/service/client/connection/client-dialer.ts';
import { resolveOptions } from '../../../src/service/client/options.ts';
import type { Server } from '../../../src/service/server/server.ts';
import { errorOf } from '../../support/caught-errors.ts';
import { eventually } from '../../support/process/eventually.ts';
import { freePort } from '../../support/process/free-port.ts';
import { within } from '../../support/process/servers.ts';
import { failingChecks } from '../../support/server/health-checks.ts';
import { createTestServer } from '../../support/server/test-server.ts';

const directory = mkdtempSync(join(tmpdir(), 'quorate-drain-'));
let servers: readonly Server[] = [];
let operator: Client;
let dials = 0;
/** Two followers, and the address and the pages of the first. */
let [name, otherName, address, pages] = ['', '', '', ''];

test.before(async () => {
  const places: Record<'id' | 'listen' | 'metricsListen' | 'data', string>[] = [];
  for (const id of ['a', 'b', 'c']) {
    const [listen, metricsListen] = [`127.0.0.1:${await freePort()}`, `:${await freePort()}`];
    places.push({ id, listen, metricsListen, data: join(directory, id) });
  }
  // The leader stays new, so a drain that is not safe waits.
  const shared = { peers: places.map(({ listen }) => listen), expect: 3, stabilisation: 60_000 };
  servers = await Promise.all(
    places.map((one) => createTestServer({ ...one, ...shared, mdns: false })),
  );
  await eventually(
    'a leader',
    () => servers.every((server) => server.status().leader !== null),
    30_000,
  );
  const [first, second] = places.filter(({ id }) => id !== servers[0]?.status().leader?.name);
  assert.ok(first && second);
  [name, otherName, address] = [first.id, second.id, first.listen];
  pages = `127.0.0.1${first.metricsListen}`;
  const network = createClientDialer({}, { clock });
  const dialer: ClientDialer = {
    dial: (...words) => {
      dials += 1;
      return network.dial(...words);
    },
    stop: () => network.stop(),
  };
  const patience = { timeoutMillis: 15_000, attemptTimeoutMillis: 15_000 };
  const settings = resolveOptions({ targets: [address], preferLeader: false, ...patience });
  operator = await connectWith(settings, { dialer, clock, rng: new Rng(1) });
});

test.after(async () => {
  await operator?.close();
  await Promise.all(servers.map((server) => server.stop()));
  rmSync(directory, { recursive: true });
});

/** Drains the first follower through itself, or undoes that, and waits until it knows. */
async function setDrained(isDrained: boolean): Promise<void> {
  await (isDrained ? operator.drain(name) : operator.undrain(name));
  const own = servers.find((server) => server.status().self.name === name);
  const mark = () => own?.status().members.find((member) => member.name === name)?.drained;
  await eventually('the mark', () => mark() === isDrained, 30_000);
}

test('a drained server is alive, but not ready until the drain is undone', async () => {
  const checks = () => failingChecks(address, pages);
  await eventually('it has caught up', async () => (await checks()).length === 0);
  await setDrained(true);
  assert.equal(await checks(), ['/ready', '/readyz', 'grpc']);
  assert.is((await fetch(`http://${pages}/metrics`)).status, 200);
  await setDrained(false);
  assert.equal(await checks(), []);
});

test('connections of HTTP from before a drain are ended, and later ones stay', async () => {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const ask = async () => {
    const request = get(`http://${address}/version`, { agent });
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    await response.toArray();
    return response.headers.connection;
  };
  const open = async () => {
    const session = connectHttp2(`http://${address}`);
    await once(session, 'remoteSettings');
    return { session, goAway: once(session, 'goaway') };
  };
  const [early, dialsBefore] = [await open(), dials];
  assert.is(await ask(), 'keep-alive');
  await setDrained(true);
  const late = await open();
  try {
    assert.is((await within(5000, 'GOAWAY', early.goAway))[0], 0);
    assert.equal([await ask(), await ask()], ['close', 'keep-alive']);
    // Connections are checked twice a second.
    assert.is(await Promise.race([late.goAway, setTimeout(1200, 'none')]), 'none');
    await operator.status();
    assert.is(dials, dialsBefore, 'the open call of the library goes on');
  } finally {
    agent.destroy();
    for (const { session } of [early, late]) session.destroy();
    await setDrained(false);
  }
});

test('an undrain ends a drain that still waits', async () => {
  await setDrained(true);
  const waiting = errorOf(operator.drain(otherName));
  await operator.undrain(otherName);
  await setDrained(false);
  assert.match((await waiting).message, 'it was put back into service meanwhile');
  assert.not.ok((await operator.status()).members.some(({ drained }) => drained));
});

test.run();
