/**
 * Servers find each other on this machine by mDNS when the machine lets them, and only those of the
 * same cluster name. Where multicast does not work at all, the warning is what is tested.
 */

import { createSocket } from 'node:dgram';
import { networkInterfaces } from 'node:os';
import type { Libp2p, PeerInfo } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import { multiaddr } from '@multiformats/multiaddr';
import { createLibp2p } from 'libp2p';
import { test as testAnywhere } from 'uvu';
import * as assert from 'uvu/assert';
import { createTransport } from '../../../../../src/core/transport/libp2p/connections/libp2p-transport.ts';
import {
  askAgain,
  greetingIn,
  type LocalDiscoveryInit,
  localDiscovery,
  Sightings,
} from '../../../../../src/core/transport/libp2p/mdns.ts';
import { generatePeerKey, peerIdOfKey } from '../../../../../src/core/transport/libp2p/peer-key.ts';
import { completeOptions } from '../../../../../src/core/transport/libp2p/transport-options.ts';
import type { Greeting } from '../../../../../src/core/transport/messages/greeting.ts';
import type { Transport } from '../../../../../src/core/transport/transport.ts';
import { testWith } from '../../../../requirements.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { eventually } from '../../../../support/process/eventually.ts';
import {
  CollectedLog,
  Owner,
  realClock,
  within,
} from '../../../../support/transport/transport-world.ts';

/** A port of our own, so that nobody else's mDNS takes part, not even another run of this file. */
const mdnsPort = 15_000 + 2 * (process.pid % 2000);

interface Server {
  readonly transport: Transport;
  readonly owner: Owner;
  readonly log: CollectedLog;
}

async function start(name: string, clusterName: string, mdnsIntervalMillis = 300): Promise<Server> {
  const log = new CollectedLog();
  const privateKey = await generatePeerKey();
  const where = { privateKey, host: '127.0.0.1', port: 0, mdns: true, clusterName };
  const options = { ...where, mdnsPort, mdnsIntervalMillis };
  const transport = createTransport(options, { clock: realClock, log, seed: 1 });
  const owner = new Owner(name);
  await within(transport.start(owner), 'start');
  return { transport, owner, log };
}

/** A node with nothing but mDNS. */
function startDiscovery(init: LocalDiscoveryInit): Promise<Libp2p> {
  const { service, announceFilter } = localDiscovery(init);
  return createLibp2p({ addresses: { announceFilter }, peerDiscovery: [service] });
}

/** Whether a datagram to the group comes back on this machine. */
async function multicastWorks(): Promise<boolean> {
  const socket = createSocket({ type: 'udp4', reuseAddr: true });
  try {
    const received = new Promise<void>((resolve, reject) => {
      socket.on('error', reject);
      socket.on('message', () => resolve());
      socket.bind(mdnsPort + 1, () => {
        try {
          socket.addMembership('224.0.0.251');
          socket.send('x', mdnsPort + 1, '224.0.0.251', (error) => error && reject(error));
        } catch (error) {
          reject(error);
        }
      });
    });
    await within(received, 'a datagram', 1000);
    return true;
  } catch {
    return false;
  } finally {
    socket.close();
  }
}

const works = await multicastWorks();
const test = testWith({
  name: 'multicast',
  advice: 'give the machine a route for 224.0.0.251',
  isMet: () => works,
});

test('servers of one cluster name find each other, and no others, and not themselves', async () => {
  const [a, b, other] = await Promise.all([
    start('a', 'red'),
    start('b', 'red'),
    start('other', 'blue'),
  ]);
  const found = (from: Server, to: Server): boolean =>
    from.owner.reported.some((line) => line.startsWith(`discovered ${to.transport.self}`));
  try {
    await a.owner.until(() => found(a, b), 'b', 8000);
    await b.owner.until(() => found(b, a), 'a', 8000);
    const expected = `discovered ${b.transport.self} ${b.transport.addresses()[0]}`;
    assert.ok(a.owner.reported.includes(expected), a.owner.reported.join('\n'));
    // Three more rounds of questions and answers.
    await new Promise((resolve) => setTimeout(resolve, 1000));
    assert.not.ok(found(a, other) || found(other, a) || found(other, b), 'another cluster');
    assert.not.ok(found(a, a) || found(b, b), 'itself');
    assert.is(a.owner.reported.length, 1, 'a known peer is not told again and again');
  } finally {
    const all = [a, b, other].map((server) => server.transport.stop());
    await within(Promise.all(all), 'stop');
  }
});

test('three find each other by their first question, long before the second', async () => {
  const servers: Server[] = [];
  for (const name of ['a', 'b', 'c']) servers.push(await start(name, 'green', 60_000));
  const found = (from: Server, to: Server): boolean =>
    from.owner.reported.some((line) => line.startsWith(`discovered ${to.transport.self}`));
  try {
    for (const from of servers) {
      const others = servers.filter((other) => other !== from);
      // Measured: 40 ms; the rest is for a busy machine.
      await from.owner.until(() => others.every((to) => found(from, to)), 'both others', 2000);
    }
  } finally {
    await within(Promise.all(servers.map((server) => server.transport.stop())), 'stop');
  }
});

testAnywhere('a server says so if another program has the port of mDNS', async () => {
  const other = createSocket('udp4');
  // On macOS, a socket on one address would not keep another from binding all addresses.
  await new Promise<void>((bound) => other.bind(mdnsPort, bound));
  const server = await start('a', 'red');
  try {
    const warning = `mDNS finds nobody: UDP port ${mdnsPort} is not available`;
    await eventually('it warns', () => JSON.stringify(server.log.lines).includes(warning));
  } finally {
    other.close();
    await within(server.transport.stop(), 'stop');
  }
});

testAnywhere('a server with another secret is heard, but not dialled', async () => {
  const own = { name: 'a', state: 'searching', keys: ['ab'.repeat(8)], isOpen: false } as Greeting;
  const id = peerIdFromString(peerIdOfKey(await generatePeerKey()));
  const info = { id, multiaddrs: [multiaddr('/ip4/10.0.0.9/tcp/5555')] };
  const rows: [announced: string, isHeard: boolean, isDialled: boolean][] = [
    [JSON.stringify(own), true, true],
    [JSON.stringify({ ...own, keys: ['cd'.repeat(8)] }), true, false],
    [JSON.stringify({ ...own, keys: [], isOpen: true }), true, false],
    [JSON.stringify({ ...own, name: '\u001b[2J' }), false, true],
    ['{"name":', false, true],
  ];
  for (const [announced, isHeard, isDialled] of rows) {
    const seen = { isHeard: false, isDialled: false };
    const heard = () => Object.assign(seen, { isHeard: true });
    new Sightings({
      self: 'me',
      addresses: () => ['10.0.0.4:5555'],
      discovered: () => Object.assign(seen, { isDialled: true }),
      greetings: { own: () => own, heard, hasSecret: Promise.resolve() },
    }).saw(
      info,
      '10.0.0.9',
      greetingIn([{ name: '', type: 'TXT', data: [`quorate=${announced}`] }]),
    );
    assert.equal(seen, { isHeard, isDialled }, announced);
  }
});

testAnywhere('it asks several times in the first seconds, and no more once it is stopped', () => {
  for (const stopMillis of [Number.POSITIVE_INFINITY, 2000]) {
    const clock = new FakeClock();
    const asked: number[] = [];
    const again = askAgain(clock, () => asked.push(clock.monotonicMillis()));
    for (let millis = 0; millis < 20_000; millis += 100) {
      if (millis === stopMillis) again.cancel();
      clock.pass(100);
    }
    // The first question is the package's own.
    assert.equal(
      asked,
      [300, 500, 800, 1000, 3000].filter((millis) => millis <= stopMillis),
    );
  }
});

test('a lost answer costs a second, not an interval', async () => {
  const clock = new FakeClock();
  let asked = 0;
  let isDeaf = true;
  const [old, young] = [peerIdOfKey(await generatePeerKey()), peerIdOfKey(await generatePeerKey())];
  const found: string[] = [];
  let wake = (): void => {};
  const until = async (what: string, isSo: () => boolean): Promise<void> => {
    while (!isSo()) {
      await within(
        new Promise<void>((resolve) => {
          wake = resolve;
        }),
        what,
      );
    }
  };
  const begin = async (self: string, addresses: () => string[]): Promise<Libp2p> => {
    const where = { host: '127.0.0.1', port: 1, mdns: true, clusterName: 'lossy' };
    const privateKey = new Uint8Array(0);
    const options = { ...where, privateKey, mdnsPort, mdnsIntervalMillis: 600_000 };
    return startDiscovery({
      options: completeOptions(options),
      clock,
      log: new CollectedLog(),
      self,
      addresses,
      discovered: (peer) => {
        if (self === young) found.push(peer);
        wake();
      },
    });
  };
  const where = ['127.0.0.1:4001'];
  const answering = await begin(old, () => {
    asked += 1;
    wake();
    return isDeaf ? [] : where;
  });
  try {
    await until('its own question', () => asked > 0);
    const before = asked;
    const asking = await begin(young, () => where);
    try {
      await until('the question', () => asked > before);
      isDeaf = false;
      assert.equal(found, []);
      clock.pass(1000);
      await until('the answer to the second question', () => found.includes(old));
    } finally {
      await within(Promise.resolve(asking.stop()), 'stop');
    }
  } finally {
    await within(Promise.resolve(answering.stop()), 'stop');
  }
  assert.is(clock.waiting, 0, 'questions that would be asked after the end');
});

test('a server is found where its announcement came from, and is not stored', async () => {
  const announced = '203.0.113.5:4001';
  const found = new Map<string, readonly string[]>();
  const done: (() => void)[] = [];
  const begin = async (clusterName: string): Promise<Libp2p> => {
    const privateKey = await generatePeerKey();
    const self = peerIdOfKey(privateKey);
    const where = { privateKey, host: '0.0.0.0', port: 1, mdns: true, clusterName };
    return startDiscovery({
      options: completeOptions({ ...where, mdnsPort, mdnsIntervalMillis: 300 }),
      clock: realClock,
      log: new CollectedLog(),
      self,
      addresses: () => [announced],
      discovered: (_peer, addresses) => {
        found.set(self, addresses);
        for (const look of done) look();
      },
    });
  };
  const running = [await begin('bridges'), await begin('bridges')];
  try {
    const both = new Promise<void>((resolve) => done.push(() => found.size === 2 && resolve()));
    await within(both, 'each other', 8000);
    const own = Object.values(networkInterfaces()).flatMap((entries) => entries ?? []);
    for (const [first = '', ...others] of found.values()) {
      assert.ok(
        own.some(({ address }) => first === `${address}:4001`),
        first,
      );
      assert.equal(others, [announced]);
    }
    // A flood of false announcements would fill the store.
    await new Promise((resolve) => setImmediate(resolve));
    for (const node of running) assert.equal(await node.peerStore.all(), []);
  } finally {
    await within(Promise.all(running.map((each) => each.stop())), 'stop');
  }
});

testAnywhere('a server that listens only on loopback finds only servers of its machine', () => {
  const found = (own: string, sender: string): boolean => {
    let isFound = false;
    const discovered = (): void => {
      isFound = true;
    };
    const info = { id: 'other', multiaddrs: [multiaddr('/ip4/203.0.113.5/tcp/5555')] };
    new Sightings({ self: 'me', addresses: () => [own], discovered }).saw(
      info as unknown as PeerInfo,
      sender,
    );
    return isFound;
  };
  assert.is(found('127.0.0.1:5555', '203.0.113.5'), false);
  assert.is(found('127.0.0.1:5555', '127.0.0.1'), true);
  assert.is(found('203.0.113.4:5555', '203.0.113.5'), true);
});

testAnywhere('without a route for multicast, start succeeds and warns once', async () => {
  const { log, transport } = await start('alone', 'red');
  const warnings = log.lines.filter((line) => line.level === 'warn').length;
  assert.ok(warnings <= 1, `${warnings} warnings`);
  if (works) assert.is(warnings, 0);
  await within(transport.stop(), 'stop');
});

test.run();
