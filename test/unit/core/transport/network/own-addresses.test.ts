/**
 * Which of its addresses a server tells others: rows of interfaces and of what has been used.
 */

import type { NetworkInterfaceInfo } from 'node:os';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { addressesMax } from '../../../../../src/core/base/encoding/address-list.ts';
import { OwnAddresses } from '../../../../../src/core/transport/network/own-addresses.ts';

type Interfaces = Record<string, readonly string[]>;

/** Interfaces as Node lists them. */
function listed(interfaces: Interfaces): NodeJS.Dict<NetworkInterfaceInfo[]> {
  const info = (name: string, address: string) =>
    ({
      address,
      family: address.includes(':') ? 'IPv6' : 'IPv4',
      internal: name === 'lo',
    }) as NetworkInterfaceInfo;
  const rows = Object.entries(interfaces);
  return Object.fromEntries(rows.map(([name, all]) => [name, all.map((one) => info(name, one))]));
}

function own(host: string, interfaces: Interfaces, advertise: readonly string[] = []) {
  const world = { interfaces, millis: 0, routed: [] as string[] };
  const addresses = new OwnAddresses({
    listener: { host, port: 5 },
    advertise,
    interfaces: () => listed(world.interfaces),
    routed: async () => world.routed,
    monotonicMillis: () => world.millis,
  });
  return { addresses, world };
}

const lo = ['127.0.0.1', '::1'];
const many = (count: number, address: (i: number) => string): string[] =>
  Array.from({ length: count }, (_, i) => address(i));

/** Seventeen bridges, and then the interface that matters. */
const bridges: Interfaces = {
  lo: ['127.0.0.1'],
  ...Object.fromEntries(many(17, (i) => `172.${17 + i}.0.1`).map((one, i) => [`br${i}`, [one]])),
  eth0: ['10.0.0.7'],
};

// [what, where it listens, its interfaces, what it tells]
const rows: [string, string, Interfaces, string[]][] = [
  ['one address', '192.0.2.7', { lo, eth0: ['10.0.0.7'] }, ['192.0.2.7:5']],
  ['one of IPv6', '::1', {}, ['[::1]:5']],
  ['loopback comes last', '0.0.0.0', { lo, eth0: ['10.0.0.7'] }, ['10.0.0.7:5', '127.0.0.1:5']],
  [
    'both families, but no link-local address',
    '::',
    { lo, eth0: ['10.0.0.7', 'fe80::1', '2001:db8::7'] },
    ['10.0.0.7:5', '[2001:db8::7]:5', '127.0.0.1:5', '[::1]:5'],
  ],
  [
    'hundreds of service addresses leave space for every interface',
    '0.0.0.0',
    { lo, ipvs: many(500, (i) => `10.96.${i >> 8}.${i & 255}`), eth0: ['10.0.0.7'] },
    ['10.96.0.0:5', '10.0.0.7:5', ...many(4, (i) => `10.96.0.${i + 1}:5`), '127.0.0.1:5'],
  ],
  [
    'service addresses on the loopback interface come behind the others',
    '0.0.0.0',
    { lo: ['127.0.0.1', '10.9.1.1'], eth0: ['10.0.0.7'] },
    ['10.0.0.7:5', '10.9.1.1:5', '127.0.0.1:5'],
  ],
];

test('a wildcard listener tells the addresses of its interfaces', () => {
  for (const [what, host, interfaces, expected] of rows) {
    assert.equal(own(host, interfaces).addresses.list(), expected, what);
  }
});

test('what is used comes first, though it is the last of all interfaces', () => {
  const { addresses } = own('0.0.0.0', bridges);
  assert.not.ok(addresses.list().includes('10.0.0.7:5'));
  addresses.used('10.0.0.7');
  assert.is(addresses.list()[0], '10.0.0.7:5');
  assert.is(addresses.list().at(-1), '127.0.0.1:5');
  // A connection over loopback proves nothing to others.
  addresses.used('127.0.0.1');
  assert.is(addresses.list()[0], '10.0.0.7:5');
});

test('before anything was used, the interface with a route comes first', async () => {
  const { addresses, world } = own('0.0.0.0', bridges);
  // The others are what a missing route and IPv6 give.
  world.routed = ['0.0.0.0', '2001:db8::7', '10.0.0.7'];
  await addresses.findRoutes();
  assert.equal(addresses.list().slice(0, 2), ['10.0.0.7:5', '172.17.0.1:5']);
  addresses.used('172.20.0.1');
  assert.equal(addresses.list().slice(0, 2), ['172.20.0.1:5', '10.0.0.7:5']);
});

test('the word of members comes before all, and pushes out nothing that works', () => {
  const { addresses } = own('0.0.0.0', bridges);
  addresses.used('10.0.0.7');
  assert.is(addresses.reachedAt(['198.51.100.1:80', '198.51.100.2:80', '198.51.100.3:80']), true);
  const reported = addresses.list();
  assert.equal(reported.slice(0, 3), ['198.51.100.1:80', '198.51.100.2:80', '10.0.0.7:5']);
  assert.is(reported.at(-1), '127.0.0.1:5');
  assert.ok(reported.length <= addressesMax);
  assert.is(addresses.reachedAt(['198.51.100.1:80', '198.51.100.2:80']), false, 'no news');
  assert.is(addresses.reachedAt(['10.0.0.7:5']), true);
  assert.equal(addresses.list().filter((one) => one === '10.0.0.7:5').length, 1);
});

test('what the operator advertises replaces everything', () => {
  const { addresses } = own('0.0.0.0', bridges, ['db1.example.com:15555', 'db1.example.com:0']);
  addresses.used('10.0.0.7');
  assert.is(addresses.reachedAt(['198.51.100.1:80']), false);
  assert.equal(addresses.list(), ['db1.example.com:15555', 'db1.example.com:5']);
  // mDNS knows by itself where an announcement comes from, and needs the real port.
  assert.ok(addresses.found().includes('10.0.0.7:5'));
});

test('a machine that changes its network is found at its new address', () => {
  const { addresses, world } = own('0.0.0.0', { lo, wlan0: ['192.168.1.7'] });
  addresses.used('192.168.1.7');
  assert.is(addresses.list()[0], '192.168.1.7:5');
  world.interfaces = { lo, wlan0: ['10.3.0.9'] };
  world.millis = 10_000;
  assert.equal(addresses.list(), ['10.3.0.9:5', '127.0.0.1:5']);
});

test.run();
