/**
 * Which server counts as the replacement of a cluster. Real servers:
 * test/integration/process/members/diverged-members.long.test.ts.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ProbedServer } from '../../../../../src/core/cluster/discovery/address-prober.ts';
import { haltIfReplaced } from '../../../../../src/core/cluster/discovery/replacement.ts';
import type { ReplicaView } from '../../../../../src/core/replica/replica-ports.ts';

function halts(address: string, replaced: string, silentMillis: number): boolean {
  let isHalted = false;
  const replica = {
    identity: { clusterId: 'old' },
    core: { configuration: { members: [{ peerId: 'p' }] } },
    halt: () => {
      isHalted = true;
    },
  } as unknown as ReplicaView;
  const handshake = { clusterId: 'new', name: 'a', replaces: { clusterIds: [replaced] } };
  const server = { address, peer: 'p', handshake } as unknown as ProbedServer;
  const peers = { addressesOf: () => ['a:1'], silentForMillis: () => silentMillis };
  haltIfReplaced(replica, server, peers);
  return isHalted;
}

test('old members halt only for their replacement at the address of a lost member', () => {
  assert.ok(halts('a:1', 'old', 100));
  assert.not(halts('b:1', 'old', 100), 'elsewhere');
  assert.not(halts('a:1', 'other', 100), 'it replaces another cluster');
  assert.not(halts('a:1', 'old', 0), 'the member is alive');
});

test.run();
