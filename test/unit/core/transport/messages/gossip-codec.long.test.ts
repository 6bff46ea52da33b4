/**
 * Frames of gossip and signed records: what is written is read, what is damaged is rejected, and
 * every list and field has an end.
 */

import * as fc from 'fast-check';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  backupErrorBytesMax,
  nameBytesMax,
  zoneBytesMax,
} from '../../../../../src/core/base/encoding/text-limits.ts';
import { WireError } from '../../../../../src/core/base/encoding/wire-error.ts';
import {
  decodeGossip,
  digestRowsMax,
  encodeGossip,
  type GossipBody,
  type GossipFrame,
  recordsMax,
} from '../../../../../src/core/transport/messages/gossip-codec.ts';
import {
  type MemberRecord,
  type MembershipUpdate,
  type SignedRecord,
  serverRoles,
  standbysMax,
  unlinkedMax,
} from '../../../../../src/core/transport/messages/member-record.ts';
import {
  decodeRecord,
  decodeSignedRecord,
  encodeRecord,
  encodeSignedRecord,
  recordBytesMax,
  signedBytes,
} from '../../../../../src/core/transport/messages/record-codec.ts';
import { encode } from '../../../../../src/core/wire/protobuf.ts';
import { problems } from '../../../../../src/core/wire/status/problems.ts';
import * as proto from '../../../../../src/proto/generated/core/quorate/peer/v1/peer.ts';
import { handshake } from '../../../../support/codecs/arbitraries.ts';
import { codecSuite } from '../../../../support/codecs/codec-suite.ts';

const counter = fc.oneof(fc.nat(), fc.constantFrom(0, 1, 2 ** 32), fc.maxSafeNat());
const sequence = fc.oneof(fc.integer({ min: 1 }), fc.constantFrom(1, 1_700_000_000_000));
const peerId = fc
  .string({ minLength: 1, maxLength: 52 })
  .map((text) => `p${text.replace(/\p{Cc}/gu, '')}`);
const nonce = fc.nat(0xffff_ffff);

const record: fc.Arbitrary<MemberRecord> = fc
  .record({
    peerHandshake: handshake,
    peerId,
    sequence,
    machineVersion: fc.integer({ min: 1 }),
    zone: fc.option(fc.constantFrom('eu-1', '')),
    host: fc.option(fc.constantFrom('0123456789ab', '')),
    role: fc.constantFrom(...serverRoles),
    startedAt: counter,
    writeMillis: counter,
    majority: fc.record({ majorityMillis: counter }, { requiredKeys: [] }),
    unlinkedVoters: fc.nat(7),
    unlinked: fc.array(fc.integer({ min: 1 }), { maxLength: 4 }),
    leavesOnStop: fc.boolean(),
    unhealthy: fc.array(
      fc.record({ id: fc.integer({ min: 1 }), problem: fc.constantFrom(...problems) }),
      { maxLength: 3 },
    ),
    loopDelayMillis: fc.nat(3_600_000),
    localHealth: fc.nat(8),
    disk: fc.constantFrom('well' as const, 'slow' as const, 'full' as const, 'failed' as const),
    standbys: fc.option(
      fc.record({
        term: fc.integer({ min: 1 }),
        ids: fc.array(fc.integer({ min: 1 }), { maxLength: 4 }),
      }),
    ),
    stateHash: fc.option(
      fc.record({ index: fc.nat(), hash: fc.constantFrom('0'.repeat(32), 'ab'.repeat(16)) }),
    ),
    freeableBytes: counter,
    isStranded: fc.boolean(),
    phase: fc.constantFrom('running', 'stopping', 'leaving'),
    stateBytes: counter,
    backupAt: fc.nat(),
    backupError: fc.constantFrom('s3://bucket: Access Denied', 'größer'),
    settings: fc.constantFrom('', 'backup-to=0123abcd tls'),
    leaving: fc.boolean(),
  })
  .map(
    ({
      peerHandshake: { protocol: _, run: __, reachedYouAt: ___, ...who },
      majority,
      ...rest
    }) => ({
      ...who,
      ...majority,
      ...rest,
    }),
  );

const signed: fc.Arbitrary<SignedRecord> = fc
  .record({ record, signature: fc.uint8Array({ minLength: 64, maxLength: 64 }) })
  .map((given) => ({ ...given, payload: encodeRecord(given.record) }));

const update: fc.Arbitrary<MembershipUpdate> = fc.record({
  kind: fc.constantFrom('suspect' as const, 'dead' as const),
  subject: peerId,
  sequence: counter,
  reporter: peerId,
});

const body: fc.Arbitrary<GossipBody> = fc.oneof(
  fc.record({ type: fc.constant('ping' as const), nonce, sequence: counter }),
  fc.record({
    type: fc.constant('ack' as const),
    nonce,
    sequence: counter,
    wallMillis: counter,
  }),
  fc.record({ type: fc.constant('ask' as const), nonce, target: peerId }),
  fc.record({ type: fc.constant('nack' as const), nonce }),
  fc.constant({ type: 'report' as const }),
  fc.record({ type: fc.constant('summary' as const), hash: nonce }),
  fc.record({
    type: fc.constant('digest' as const),
    rows: fc.array(fc.record({ peerId, sequence: counter, dead: fc.boolean() }), { maxLength: 5 }),
  }),
  fc.record({ type: fc.constant('want' as const), peerIds: fc.array(peerId, { maxLength: 5 }) }),
);

const frame: fc.Arbitrary<GossipFrame> = fc.record({
  body,
  updates: fc.array(update, { maxLength: 4 }),
  records: fc.array(signed, { maxLength: 2 }),
});

codecSuite(test, {
  name: 'gossip',
  values: frame,
  encode: encodeGossip,
  decode: decodeGossip,
  canonical: true,
});

codecSuite(test, {
  name: 'published record',
  values: signed,
  encode: encodeSignedRecord,
  decode: decodeSignedRecord,
  canonical: true,
});

const sample = (await fc.sample(record, { numRuns: 1, seed: 1 }))[0] as MemberRecord;
const isWireError = (error: unknown): boolean => error instanceof WireError;

test('a list over its limit is neither written nor read', () => {
  const rows = Array.from({ length: digestRowsMax + 1 }, (_, i) => `p${i}`);
  const want: GossipFrame = { body: { type: 'want', peerIds: rows }, updates: [], records: [] };
  assert.throws(() => encodeGossip(want), isWireError);
  const long = Buffer.from([8, 0xff, 0xff, 0, 0]);
  assert.throws(() => decodeGossip(long), isWireError);
  const payload = encodeRecord(sample);
  const one = { record: sample, payload, signature: new Uint8Array(64) };
  const records = Array<SignedRecord>(recordsMax + 1).fill(one);
  assert.throws(
    () => encodeGossip({ body: { type: 'report' }, updates: [], records }),
    isWireError,
  );
});

test('addresses that do not fit are left out of a record, the last first', () => {
  const addresses = Array.from({ length: 40 }, (_, i) => `${`h${i}`.padEnd(250, 'x')}:1`);
  const payload = encodeRecord({ ...sample, addresses });
  assert.ok(payload.length <= recordBytesMax);
  const read = decodeRecord(payload).addresses;
  assert.ok(read.length >= 10);
  assert.equal(read, addresses.slice(0, read.length));
});

test('what a record says is bounded, whoever signed it', () => {
  const text = (given: object): Uint8Array => encode(proto.MemberRecord, { ...sample, ...given });
  assert.is(decodeRecord(text({ localHealth: 1e9 })).localHealth, 8);
  assert.is(decodeRecord(text({ loopDelayMillis: 2 ** 52 })).loopDelayMillis, 3_600_000);
  const field99 = Buffer.from('980601', 'hex');
  assert.equal(decodeRecord(Buffer.concat([text({}), field99])), decodeRecord(text({})));
  // A number that could be raised no more would silence its server for ever.
  for (const wrong of [0, Number.MAX_SAFE_INTEGER, 2 ** 63]) {
    assert.throws(() => decodeRecord(text({ sequence: wrong })), isWireError, `${wrong}`);
  }
  const ids = Array.from({ length: standbysMax + 1 }, (_, i) => i + 1);
  for (const wrong of [
    { peerId: '' },
    { peerId: 'a\nb' },
    { disk: 'odd' },
    { role: 'odd' },
    { host: 'a\nb' },
    { host: 'h'.repeat(zoneBytesMax + 1) },
    { startedAt: 2 ** 53 },
    { unhealthy: [{ id: 1, problem: 'odd' }] },
    { unhealthy: [{ id: 0, problem: 'full' }] },
    { unhealthy: ids.map((id) => ({ id, problem: 'full' })) },
    { standbys: { term: 1, ids } },
    { standbys: { term: 1, ids: [0] } },
    { standbys: { ids: [7] } },
  ]) {
    assert.throws(() => decodeRecord(text(wrong)), isWireError, JSON.stringify(wrong));
  }
});

test('a record of the older version is read, as of a server without a host or a role', () => {
  const { host, role, startedAt, writeMillis, majorityMillis, unlinkedVoters, unhealthy, ...old } =
    sample;
  const defaults = { host: null, role: 'any', startedAt: 0, writeMillis: 0, unlinkedVoters: 0 };
  const read = decodeRecord(encode(proto.MemberRecord, old));
  assert.equal(read, { ...old, ...defaults, unhealthy: [] });
});

test('the largest record that a leader can have is written', () => {
  const most = Number.MAX_SAFE_INTEGER;
  const ids = Array.from({ length: standbysMax }, (_, i) => most - i);
  const largest: MemberRecord = {
    ...sample,
    ...{ name: 'n'.repeat(nameBytesMax), clusterName: 'c'.repeat(nameBytesMax) },
    ...{ zone: 'z'.repeat(zoneBytesMax), host: 'h'.repeat(zoneBytesMax), role: 'follower' },
    ...{ startedAt: most, writeMillis: most, majorityMillis: most, backupAt: most },
    ...{ peerId: 'p'.repeat(52), clusterId: 'ab'.repeat(32), memberId: most },
    addresses: Array.from({ length: 40 }, (_, i) => `${`h${i}`.padEnd(250, 'x')}:1`),
    backupError: 'e'.repeat(backupErrorBytesMax),
    standbys: { term: most, ids },
    unlinked: ids.slice(0, unlinkedMax),
    leavesOnStop: true,
    unhealthy: ids.map((id) => ({ id, problem: 'crashing' })),
    stateHash: { index: most, hash: 'ab'.repeat(16) },
  };
  const read = decodeRecord(encodeRecord(largest));
  assert.equal(read, { ...largest, addresses: largest.addresses.slice(0, 4) });
  const names = Array.from({ length: 32 }, (_, i) => `${i}`.padEnd(16, 't'));
  const tags = Object.fromEntries(names.map((name) => [name, name]));
  const withTags = decodeRecord(encodeRecord({ ...largest, tags, settings: 's'.repeat(512) }));
  assert.equal([withTags.tags, withTags.addresses.length], [tags, 1]);
});

test('a signature covers the payload and what it is for', () => {
  const payload = encodeRecord(sample);
  const covered = Buffer.concat([Buffer.from('quorate member record 1\n'), payload]);
  assert.equal(Buffer.from(signedBytes(payload)), covered);
});

test.run();
