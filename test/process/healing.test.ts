/**
 * Healing with real processes: a dead voter is swapped for a standby and comes back as one.
 */

// time limit: 180 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ClusterStatus } from '../../src/wire/client/client-messages.js';
import { recordsAt, type ServerProcess, Servers } from './servers.js';

const quick = ['--stabilisation', '300'];

test('a dead voter is swapped for the standby, and comes back as a standby', async () => {
  const servers = await Servers.cluster(4, quick);
  try {
    await servers.until('a standby', hasStandby);
    const client = await servers.client();
    await client.setPolicy('dead-after=1s');
    await client.append('before');
    const victim = await followingVoter(servers);
    await victim.kill();
    const healed = await servers.until('the swap', (status) => {
      return voters(status).length === 3 && !voters(status).includes(victim.name);
    });
    assert.is(healed.members.length, 4, 'the dead one is a learner');
    await client.append('after');
    await servers.start(victim);
    await servers.until('its return', (status) =>
      status.members.some(({ name, role }) => name === victim.name && role === 'standby'),
    );
    assert.equal(await recordsAt(victim.address), ['before', 'after']);
  } finally {
    await servers.stopAll();
  }
});

function voters(status: ClusterStatus): readonly string[] {
  return status.members.filter(({ role }) => role === 'voter').map(({ name }) => name);
}

/** Three vote, and one waits. */
function hasStandby(status: ClusterStatus): boolean {
  const isThere = status.members.some(({ role }) => role === 'standby');
  return isThere && voters(status).length === 3;
}

async function followingVoter(servers: Servers): Promise<ServerProcess> {
  const leader = await servers.leader();
  const client = await servers.client();
  const names = voters(await client.status());
  const follower = servers.running.find((one) => one !== leader && names.includes(one.name));
  if (follower === undefined) throw new Error('only the leader votes');
  return follower;
}

test.run();
