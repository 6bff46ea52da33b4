/**
 * A server may have more addresses than any message takes: anyone who writes one cuts its lists,
 * and anyone who reads it takes what was written.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { addressesMax } from '../../../../../src/core/base/encoding/address-list.ts';
import {
  decodeControl,
  encodeControl,
} from '../../../../../src/core/transport/messages/control-codec.ts';
import {
  decodeHandshake,
  encodeHandshake,
} from '../../../../../src/core/transport/messages/handshake-codec.ts';
import type { MemberRecord } from '../../../../../src/core/transport/messages/member-record.ts';
import {
  decodeRecord,
  encodeRecord,
} from '../../../../../src/core/transport/messages/record-codec.ts';
import { plainFacts } from '../../../../support/cluster/plain-facts.ts';
import { decodeForward, encodeForward } from '../../../../support/transport/whole-frames.ts';

const addresses = Array.from({ length: 500 }, (_, i) => `10.96.${i >> 8}.${i & 255}:5555`);
const server = { name: 's1', version: '0.1.0', addresses };
const ids = { clusterId: 'ab'.repeat(32), memberId: 1, incarnation: '0123456789abcdef' };
const place = { clusterName: 'c', ...ids };
const error = { code: 'NOT_LEADER', message: 'm', leader: server } as const;

const record: MemberRecord = {
  ...place,
  ...server,
  peerId: 'p',
  sequence: 1,
  ...plainFacts,
};

const peers = [{ peerId: 'p', addresses }];
const sees = [{ peerId: 'p', incarnation: ids.incarnation, addresses }];

/** What each message says of the addresses, once it was written and read. */
const messages: Record<string, () => unknown> = {
  peerHandshake: () => decodeHandshake(encodeHandshake({ ...place, ...server, protocol: 1 })),
  record: () => decodeRecord(encodeRecord(record)),
  peers: () => decodeControl(encodeControl({ type: 'peers', peers })),
  sighting: () => {
    const facts = {
      type: 'sighting',
      expect: 3,
      hasPeers: false,
      sawCluster: false,
      isSigned: false,
    } as const;
    return decodeControl(encodeControl({ ...facts, sees }));
  },
  'error between servers': () => decodeControl(encodeControl({ type: 'rejected', ref: 1, error })),
  'error of a command': () => decodeForward(encodeForward({ type: 'notExecuted', ref: 1, error })),
};

/** Every list of addresses in a message. */
function listsIn(value: unknown): string[][] {
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([name, inner]) =>
    name === 'addresses' ? [inner as string[]] : listsIn(inner),
  );
}

for (const [name, sent] of Object.entries(messages)) {
  test(`a ${name} has the first addresses of a server that has 500`, () => {
    const lists = listsIn(sent());
    assert.ok(lists.length > 0);
    for (const list of lists) assert.equal(list, addresses.slice(0, addressesMax));
  });
}

test.run();
