/**
 * The handshake: each field within and outside its limits.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { addressesMax } from '../../../../../src/core/base/encoding/address-list.ts';
import type { Handshake } from '../../../../../src/core/transport/messages/handshake.ts';
import {
  decodeHandshake,
  encodeHandshake,
  handshakeBytesMax,
} from '../../../../../src/core/transport/messages/handshake-codec.ts';
import { encode } from '../../../../../src/core/wire/protobuf.ts';
import * as proto from '../../../../../src/proto/generated/core/quorate/peer/v1/peer.ts';
import { handshake } from '../../../../support/codecs/arbitraries.ts';
import { codecSuite, isWireError } from '../../../../support/codecs/codec-suite.ts';

codecSuite(test, {
  name: 'handshake',
  values: handshake,
  encode: encodeHandshake,
  decode: decodeHandshake,
  extraByte: 8,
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

/** Encodes without the checks of a writer. */
const unchecked = (value: object) => encode(proto.Handshake, value);

const faults: [string, object][] = [
  ['no cluster name', { clusterName: '' }],
  ['a long cluster name', { clusterName: 'x'.repeat(129) }],
  ['a cluster name of two lines', { clusterName: 'a\nb' }],
  ['a cluster id that is not hex', { clusterId: `${'ab'.repeat(31)}zz` }],
  ['a short cluster id', { clusterId: 'ab' }],
  ['a cluster id too long', { clusterId: 'ab'.repeat(33) }],
  ['member 0', { memberId: 0 }],
  ['no incarnation', { incarnation: null }],
  ['an upper-case incarnation', { incarnation: '0123456789ABCDEF' }],
  ['a long name', { name: 'ä'.repeat(65) }],
  ['a name with an escape', { name: 'a\u001b[0m' }],
  ['too many addresses', { addresses: Array(addressesMax + 1).fill('a:1') }],
  ['a dialled address too long', { reachedYouAt: 'a'.repeat(263) }],
  ['an address too long', { addresses: ['a'.repeat(263)] }],
  ['a life without its id', { run: { wasLinked: true } }],
  ['a short id', { run: { id: 'ab'.repeat(7), wasLinked: true } }],
  ['a long id', { run: { id: 'ab'.repeat(9), wasLinked: true } }],
];

for (const [name, change] of faults) {
  test(`rejected: ${name}`, () => {
    const bytes = unchecked({ ...good, ...change });
    assert.throws(() => decodeHandshake(bytes), isWireError);
  });
}

test('what stands next to the fault is fine', () => {
  assert.equal(decodeHandshake(unchecked(good)), good);
});

test('a server from before lives were told sends its handshake as before', () => {
  assert.not.ok('life' in decodeHandshake(encodeHandshake(good)));
  const run = { id: 'ab'.repeat(8), wasLinked: false };
  assert.equal(decodeHandshake(encodeHandshake({ ...good, run })), { ...good, run });
});

test('a field that a newer version added is skipped', () => {
  const field99 = Buffer.from('980601', 'hex');
  assert.equal(decodeHandshake(Buffer.concat([unchecked(good), field99])), good);
});

test('addresses that do not fit are left out, the last first', () => {
  const forty = Array.from({ length: 40 }, (_, i) => `10.0.0.${i}:4000`);
  assert.equal(
    decodeHandshake(encodeHandshake({ ...good, addresses: forty })).addresses,
    forty.slice(0, addressesMax),
  );
  const longest = Array.from({ length: addressesMax }, (_, i) => `${i}`.padEnd(262, 'x'));
  const read = decodeHandshake(encodeHandshake({ ...good, addresses: longest }));
  assert.equal(read.addresses, longest);
});

test('a handshake that the other side would reject is not sent', () => {
  assert.throws(() => encodeHandshake({ ...good, name: '' }), isWireError);
  assert.throws(() => encodeHandshake({ ...good, clusterName: 'x'.repeat(9000) }), isWireError);
});

test('a handshake over its limit is rejected unread', () => {
  const withGroup = (count: number) => {
    const restored = { clusterId: good.clusterId, group: Array(count).fill('n') };
    return unchecked({ ...good, restored });
  };
  // Each name takes three bytes.
  const count = Math.floor((handshakeBytesMax - withGroup(1000).length) / 3) + 1000;
  decodeHandshake(withGroup(count));
  assert.throws(() => decodeHandshake(withGroup(count + 1)), isWireError);
});

test.run();
