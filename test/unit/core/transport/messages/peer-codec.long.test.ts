/**
 * What servers say beside Raft: round trips, hostile messages, limits.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { addressesMax } from '../../../../../src/core/base/encoding/address-list.ts';
import { commandBytesMax } from '../../../../../src/core/base/limits.ts';
import {
  controlBytesMax,
  decodeControl,
  encodeControl,
} from '../../../../../src/core/transport/messages/control-codec.ts';
import {
  decodeRequest,
  encodeRequest,
} from '../../../../../src/core/transport/messages/operator-codec.ts';
import type { ControlMessage } from '../../../../../src/core/transport/messages/peer-messages.ts';
import { peersMax } from '../../../../../src/core/transport/messages/peer-messages.ts';
import type {
  LeaderMethod,
  OperatorRequest,
} from '../../../../../src/core/wire/operator-methods.ts';
import { encode, type Writable } from '../../../../../src/core/wire/protobuf.ts';
import { Control } from '../../../../../src/proto/generated/core/quorate/peer/v1/peer.ts';
import { control, forward } from '../../../../support/codecs/arbitraries.ts';
import { codecSuite, hex, isWireError } from '../../../../support/codecs/codec-suite.ts';
import { decodeForward, encodeForward } from '../../../../support/transport/whole-frames.ts';

codecSuite(test, {
  name: 'forward',
  values: forward,
  encode: encodeForward,
  decode: decodeForward,
  canonical: true,
});

codecSuite(test, {
  name: 'control',
  values: control,
  encode: encodeControl,
  decode: decodeControl,
  extraByte: 8,
  canonical: false,
});

/** Encodes without the checks of a writer. */
const unchecked = (body: Writable<Control>['body']) => encode(Control, { ref: 1, body });

test('golden bytes: execute and executed', () => {
  assert.is(
    hex(encodeForward({ type: 'execute', ref: 5, command: new Uint8Array([1, 1]) })),
    '0105000000000000000101',
  );
  assert.is(
    hex(
      encodeForward({
        type: 'executed',
        ref: 5,
        index: 3,
        term: 2,
        reply: { kind: 'closed', index: 1, term: 2 },
      }),
    ),
    '02050000000000000003000000000000000200000000000000' + '0201000000000000000200000000000000',
  );
});

test('a forwarded command over the limit is rejected on both sides', () => {
  const command = new Uint8Array(commandBytesMax + 1);
  assert.throws(() => encodeForward({ type: 'execute', ref: 1, command }), isWireError);
  const bytes = new Uint8Array(9 + commandBytesMax + 1);
  bytes[0] = 1;
  assert.throws(() => decodeForward(bytes), isWireError);
});

test('groups nested 60,000 deep are rejected without a stack overflow', () => {
  // The start and the end of a group with the field number 99.
  const nested = Buffer.from(`${'9b06'.repeat(60_000)}${'9c06'.repeat(60_000)}`, 'hex');
  assert.throws(() => decodeControl(nested), isWireError);
});

test('a field that a newer version added is skipped', () => {
  const peers: ControlMessage = { type: 'peers', peers: [] };
  const field99 = Buffer.from('980601', 'hex');
  assert.equal(decodeControl(Buffer.concat([encodeControl(peers), field99])), peers);
});

const incarnation = '0123456789abcdef';
const malformed: Readonly<Record<string, Uint8Array>> = {
  'no bytes': new Uint8Array(0),
  'no body': unchecked(null),
  JSON: Buffer.from('{"type":"peers","peers":[]}'),
  'a peer without an id': unchecked({ $case: 'peers', value: { peers: [{}] } }),
  'an address of two lines': unchecked({
    $case: 'peers',
    value: { peers: [{ peerId: 'p', addresses: ['a\n'] }] },
  }),
  'member 0': unchecked({ $case: 'removed', value: { memberId: 0, index: 1 } }),
  'member 2^53': unchecked({ $case: 'removed', value: { memberId: 2 ** 53, index: 1 } }),
  'a join without a server': unchecked({ $case: 'join', value: { machineVersion: 1 } }),
  'an incarnation that is not hexadecimal': unchecked({
    $case: 'join',
    value: { member: { peerId: 'p', incarnation: 'XYZ', name: 'n' }, machineVersion: 1 },
  }),
  'a method that is not for the leader': unchecked({
    $case: 'leaderRequest',
    value: { method: 'setPolicy' },
  }),
  'an unknown error': unchecked({ $case: 'rejected', value: { error: { code: 'toString' } } }),
  'a text that is not UTF-8': Buffer.from('52050a03eda080', 'hex'),
  'an admission without a log': unchecked({
    $case: 'joined',
    value: { clusterId: incarnation, memberId: 1, base: '{}' },
  }),
};

for (const [name, bytes] of Object.entries(malformed)) {
  test(`rejected: ${name}`, () => assert.throws(() => decodeControl(bytes), isWireError));
}

const malformedRequests: Readonly<Record<string, OperatorRequest<LeaderMethod>>> = {
  'a drain of nobody': { type: 'drain', name: '' },
  'a name of two lines': { type: 'canStop', names: ['a', 'b\n'], zone: '' },
  'a zone of two lines': { type: 'canStop', names: [], zone: 'a\nb' },
  'too many names': { type: 'canStop', names: Array(257).fill('a'), zone: '' },
};

for (const [name, request] of Object.entries(malformedRequests)) {
  test(`rejected: ${name}`, () => {
    assert.throws(() => decodeRequest(request.type, encodeRequest(request)), isWireError);
  });
}

test('rejected: a request for the leader that is cut off', () => {
  const bytes = encodeRequest({ type: 'drain', name: 's2' });
  assert.throws(() => decodeRequest('drain', bytes.subarray(0, -1)), isWireError);
});

test('a list of too many peers is cut when written and rejected when read', () => {
  const peers = Array.from({ length: peersMax + 1 }, (_, i) => {
    return { peerId: `p${i}`, addresses: Array<string>(40).fill('a:1') };
  });
  const read = decodeControl(encodeControl({ type: 'peers', peers }));
  assert.ok(read.type === 'peers' && read.peers.length === peersMax);
  assert.ok(read.type === 'peers' && read.peers[0]?.addresses.length === addressesMax);
  const bytes = unchecked({
    $case: 'peers',
    value: { peers: peers.map(({ peerId }) => ({ peerId })) },
  });
  assert.throws(() => decodeControl(bytes), isWireError);
});

test('an error for people is made to fit', () => {
  const message: ControlMessage = {
    type: 'rejected',
    ref: 1,
    error: {
      code: 'OVERLOADED',
      message: `a\nb${'x'.repeat(5000)}`,
      retryAfterMillis: 1.2,
      leader: { name: 'n', addresses: Array<string>(50).fill('a:1') },
    },
  };
  const read = decodeControl(encodeControl(message));
  assert.ok(read.type === 'rejected');
  assert.is(read.error.message.length, 1024);
  assert.is(read.error.retryAfterMillis, 2);
  assert.is(read.error.leader?.addresses.length, addressesMax);
});

test('a control message over its limit is rejected before it is parsed', () => {
  const bytes = Buffer.alloc(controlBytesMax + 1, 0x20);
  assert.throws(() => decodeControl(bytes), isWireError);
});

test.run();
