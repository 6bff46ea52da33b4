/**
 * Healing with real processes: a dead voter is swapped for a standby and comes back as one. So is
 * one that keeps crashing, and the votes stay spread over the zones.
 */

// time limit: 480 s

import { setTimeout as pause } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ClusterStatus } from '../../../../src/service/proto/client/client-messages.ts';
import { soak } from '../../../soak.ts';
import { recordsAt, type ServerProcess, Servers } from '../../../support/process/servers.ts';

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
    assert.is(healed.members.length, 4, 'the dead one stays a member');
    await client.append('after');
    await servers.start(victim);
    await servers.until('its return', (status) =>
      status.members.some(
        ({ name, role, health }) =>
          name === victim.name && role === 'standby' && health === 'alive',
      ),
    );
    assert.equal(await recordsAt(victim.address), ['before', 'after']);
  } finally {
    await servers.stopAll();
  }
});

soak('a dead voter is replaced in its own zone, and then another zone may fail', async () => {
  const servers = new Servers(quick);
  const add = (name: string) => servers.add(name, { flags: ['--zone', name.charAt(0)] });
  try {
    await add('a1');
    await (await servers.client()).setPolicy('voters=3 dead-after=2s');
    for (const name of ['b1', 'c1']) await add(name);
    await servers.untilVoters(3);
    // The standby in the wrong zone has waited longer.
    for (const name of ['a2', 'c2']) {
      await add(name);
      await servers.until(`${name} stands by`, ({ members }) =>
        members.some((member) => member.name === name && member.role === 'standby'),
      );
    }
    await servers.byName('c1').kill();
    const isHealed = (status: ClusterStatus): boolean =>
      !status.joint && voters(status).length === 3 && !voters(status).includes('c1');
    const healed = await servers.until('the swap', isHealed, 60_000);
    assert.equal(voters(healed).toSorted(), ['a1', 'b1', 'c2']);
    await Promise.all(['a1', 'a2'].map((name) => servers.byName(name).kill()));
    await (await servers.client({ timeoutMillis: 60_000 })).put('key', 'without zone a');
  } finally {
    await servers.stopAll();
  }
});

soak('a voter that keeps crashing, but is never away for long, loses its vote', async () => {
  const servers = await Servers.cluster(4, quick);
  try {
    const { members } = await servers.untilStandby();
    const standby = members.find(({ role }) => role === 'standby')?.name as string;
    const client = await servers.client();
    // No start takes this long, so the voter is not replaced for being dead.
    await client.setPolicy('dead-after=60s');
    const victim = await followingVoter(servers);
    for (let crashes = 0; !voters(await client.status()).includes(standby); crashes++) {
      assert.ok(crashes < 6, `${victim.name} still votes after ${crashes} crashes`);
      await victim.kill();
      // The delay of its supervisor.
      await pause(4000);
      await servers.start(victim);
      await (await servers.client({ only: victim })).get('key');
    }
    assert.not(voters(await servers.untilVoters(3)).includes(victim.name));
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
