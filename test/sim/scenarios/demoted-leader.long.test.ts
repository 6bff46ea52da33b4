/**
 * A leader that gives its own vote to a standby (docs/adr/0010) loses power in each phase of the
 * change, and stays down. The voters that remain are marked not to lead, but one of them may have
 * to finish the change.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sample } from '../../soak.ts';
import type { TrackedMember } from '../checkers/tracked-member.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { SimHost } from '../env/sim-host.ts';
import type { Swarm } from '../swarm.ts';
import { type CalmCluster, withCluster } from './calm-cluster.ts';
import { calmSwarm } from './many-servers.ts';

const calm = calmSwarm(3);
const roles = ['any', 'follower', 'follower'] as const;
const places = roles.map((role, at) => ({ zone: `zone${at}`, host: `host${at}`, role }));
const swarm: Swarm = {
  ...calm,
  policy: { ...calm.policy, votersWanted: 3, deadAfterMillis: 2000, leaderServers: ['s4'] },
  zones: { places, remoteMillis: {}, illnesses: [], hasMaintenance: false, lasting: null },
};

type Phase = (leader: TrackedMember, follower: TrackedMember) => boolean;

const isJoint = ({ configuration }: TrackedMember) => configuration.votersOutgoing.length > 0;
const isFinal = (member: TrackedMember, leader: TrackedMember) =>
  !isJoint(member) && !member.configuration.voters.includes(leader.id);

const phases: Readonly<Record<string, Phase>> = {
  'it has appended the joint configuration': isJoint,
  'a follower has the joint configuration': (_, follower) => isJoint(follower),
  'it has appended the final configuration': (leader) => isFinal(leader, leader),
  'a follower has the final configuration': (leader, follower) => isFinal(follower, leader),
  'it has stepped down': (leader) => isFinal(leader, leader) && !leader.leads,
};

function cutPower(cluster: CalmCluster, phase: Phase): void {
  const { world } = cluster;
  const [leader, follower] = cluster.hosts as [SimHost, SimHost];
  const { elections } = world.checkers.log;
  assert.is(cluster.leader.name, leader.name);
  const standby = cluster.start('any', leader.place?.zone);
  const isDue = () => phase(leader.tracked as TrackedMember, follower.tracked as TrackedMember);
  world.runTo(cluster.now + 120_000, isDue);
  assert.ok(isDue(), 'the phase was not reached');
  assert.is(world.checkers.log.elections, elections, 'another leader has made the change');
  leader.kill(true);
  const millis = cluster.timed(() => {
    cluster.until(() => standby.tracked?.leads === true, 'the standby never leads');
    cluster.write(follower);
  });
  // Elections are enough: nobody has to wait until the leader counts as dead.
  assert.ok(millis < swarm.policy.deadAfterMillis, `${millis} ms`);
}

for (const [name, phase] of Object.entries(phases)) {
  test(`the standby leads if the leader loses power when ${name}`, async () => {
    for (let seed = 1; seed <= sample(2, 20); seed++) {
      await inMacroTask(() => withCluster(swarm, seed, (cluster) => cutPower(cluster, phase)));
    }
  });
}

test.run();
