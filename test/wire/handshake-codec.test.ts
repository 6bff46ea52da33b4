/**
 * The handshake: each field within and outside its limits.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { addressesMax } from '../../src/wire/bytes/address-list.js';
import type { Handshake } from '../../src/wire/peer/handshake.js';
import {
  decodeHandshake,
  encodeHandshake,
  handshakeBytesMax,
} from '../../src/wire/peer/handshake-codec.js';
import { handshake } from './arbitraries.js';
import { codecSuite, isWireError } from './codec-suite.js';

codecSuite(test, {
  name: 'handshake',
  values: handshake,
  encode: encodeHandshake,
  decode: decodeHandshake,
  canonical: false,
});

const good: Handshake = {
  clusterName: 'c',
  clusterId: 'ab'.repeat(32),
  memberId: 3,
  incarnation: '0123456789abcdef',
  name: 'n',
  version: '0.1.0',
  protocol: 1,
  addresses: ['10.0.0.1:4000'],
};

const faults: [string, object][] = [
  ['no cluster name', { clusterName: '' }],
  ['a long cluster name', { clusterName: 'x'.repeat(129) }],
  ['a cluster name of two lines', { clusterName: 'a\nb' }],
  ['a cluster id that is not hex', { clusterId: `${'ab'.repeat(31)}zz` }],
  ['a short cluster id', { clusterId: 'ab' }],
  ['a cluster id too long', { clusterId: 'ab'.repeat(33) }],
  ['a cluster id left out', { clusterId: undefined }],
  ['member 0', { memberId: 0 }],
  ['half a member', { memberId: 1.5 }],
  ['no incarnation', { incarnation: null }],
  ['an upper-case incarnation', { incarnation: '0123456789ABCDEF' }],
  ['a long name', { name: 'ä'.repeat(65) }],
  ['a name with an escape', { name: 'a\u001b[0m' }],
  ['a protocol that is no number', { protocol: '1' }],
  ['too many addresses', { addresses: Array(addressesMax + 1).fill('a:1') }],
  ['a dialled address too long', { reachedYouAt: 'a'.repeat(263) }],
  ['an address too long', { addresses: ['a'.repeat(263)] }],
  ['addresses that are no list', { addresses: 'a:1' }],
  ['a life that is no object', { run: 'ab'.repeat(8) }],
  ['a life without its word', { run: { heard: true } }],
  ['a short word', { run: { word: 'ab'.repeat(7), heard: true } }],
  ['a long word', { run: { word: 'ab'.repeat(9), heard: true } }],
  ['a life that was neither heard nor not', { run: { word: 'ab'.repeat(8) } }],
];

for (const [name, change] of faults) {
  test(`refused: ${name}`, () => {
    const bytes = Buffer.from(JSON.stringify({ ...good, ...change }));
    assert.throws(() => decodeHandshake(bytes), isWireError);
  });
}

test('what stands next to the fault is fine', () => {
  assert.equal(decodeHandshake(Buffer.from(JSON.stringify(good))), good);
});

test('a server from before lives were told sends its handshake as before', () => {
  assert.not.ok('life' in decodeHandshake(encodeHandshake(good)));
  const run = { word: 'ab'.repeat(8), heard: false };
  assert.equal(decodeHandshake(encodeHandshake({ ...good, run })), { ...good, run });
});

test('a field that a newer version added is skipped', () => {
  assert.equal(decodeHandshake(Buffer.from(JSON.stringify({ ...good, colour: 'red' }))), good);
});

test('addresses that do not fit are left out, the last first', () => {
  const forty = Array.from({ length: 40 }, (_, i) => `10.0.0.${i}:4000`);
  assert.equal(
    decodeHandshake(encodeHandshake({ ...good, addresses: forty })).addresses,
    forty.slice(0, addressesMax),
  );
  // Each quote takes two bytes.
  const long = Array.from({ length: addressesMax }, (_, i) => `${i}${'"'.repeat(250)}:1`);
  const bytes = encodeHandshake({ ...good, addresses: long });
  assert.ok(bytes.length <= handshakeBytesMax);
  const read = decodeHandshake(bytes).addresses;
  assert.ok(read.length > 5 && read.length < addressesMax);
  assert.equal(read, long.slice(0, read.length));
});

test('a handshake that the other side would refuse is not sent', () => {
  assert.throws(() => encodeHandshake({ ...good, name: '' }), isWireError);
  assert.throws(() => encodeHandshake({ ...good, clusterName: 'x'.repeat(9000) }), isWireError);
});

test('more than 4 KiB are refused unread', () => {
  const bytes = Buffer.concat([
    Buffer.from(JSON.stringify(good)),
    Buffer.alloc(handshakeBytesMax, 0x20),
  ]);
  assert.throws(() => decodeHandshake(bytes), isWireError);
  decodeHandshake(bytes.subarray(0, handshakeBytesMax));
});

test.run();
