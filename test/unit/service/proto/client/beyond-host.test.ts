/**
 * No loopback address is told beyond its machine, whatever message would carry it.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { controlForRemote } from '../../../../../src/core/transport/messages/control-codec.ts';
import {
  addressesForRemote,
  errorForRemote,
  statusForRemote,
} from '../../../../../src/core/wire/status/remote-view.ts';
import { secondCluster } from '../../../../../src/core/wire/status/verdict.ts';
import type { ClusterStatus } from '../../../../../src/service/proto/client/client-messages.ts';

const addresses = ['10.0.0.1:5', '127.0.0.1:5', '127.0.1.1:5', '[::1]:5', 'localhost:5', 'db1:5'];
const reported = ['10.0.0.1:5', 'db1:5'];
const error = { code: 'NOT_LEADER', message: 'm', leader: { name: 's', addresses } } as const;
const status = {
  members: [{ addresses }],
  otherClusters: [{ clusterId: 'c', addresses: addresses.slice(1) }],
};

test('loopback addresses, by number or by name, are left out', () => {
  assert.equal(addressesForRemote(addresses), reported);
  assert.equal(addressesForRemote(['127.example.com:5', '[2001:db8::1]:5']).length, 2);
});

test('so they are in every message that has addresses', () => {
  const verdict = { findings: status.otherClusters.map((one) => secondCluster(one as never)) };
  const sent: unknown[] = [
    errorForRemote(error),
    controlForRemote({ type: 'peers', peers: [{ peerId: 'p', addresses }] }),
    controlForRemote({ type: 'rejected', ref: 1, error }),
    controlForRemote({
      type: 'sighting',
      expect: 3,
      hasPeers: false,
      sawCluster: false,
      isSigned: false,
      sees: [{ peerId: 'p', incarnation: 'i', addresses }],
    }),
    statusForRemote({ ...status, verdict } as unknown as ClusterStatus),
  ];
  for (const message of sent) {
    const text = JSON.stringify(message);
    assert.not.match(text, /127\.|::1|localhost/);
    assert.ok(text.includes(JSON.stringify(reported)), text);
  }
});

test('an error that names no leader stays as it is', () => {
  const plain = { code: 'NO_LEADER', message: 'm' } as const;
  assert.is(errorForRemote(plain), plain);
});

test.run();
