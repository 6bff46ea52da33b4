/**
 * A leader that is cut off appends a change of members, and loses power. When it returns, the
 * server that leads is one that this change does not name. It must follow that server all the same.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ReplicaApi } from '../../../src/service/serving/api.ts';
import { encodeCommand } from '../../../src/service/state/commands/command-codec.ts';
import type { TrackedMember } from '../checkers/tracked-member.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { SimHost } from '../env/sim-host.ts';
import { type CalmCluster, withCluster } from './calm-cluster.ts';
import { calmSwarm } from './many-servers.ts';

const calm = calmSwarm(3);
const swarm = { ...calm, policy: { ...calm.policy, votersWanted: 3, deadAfterMillis: 2000 } };

const key = Uint8Array.of(97);
const put = encodeCommand({ op: 'put', tag: null, key, value: key, lease: 0, prevKv: false });

function joinThrough({ world }: CalmCluster, member: SimHost): SimHost {
  const host = world.addHost([member.address]);
  host.place = { zone: null, host: host.name, role: 'any' };
  host.start();
  return host;
}

/** Cuts the leader off, lets it begin a change, and ends it. @returns the index of the change */
function abandon(cluster: CalmCluster, change: (replica: ReplicaApi) => void): number {
  const { leader, world } = cluster;
  const others = cluster.hosts.filter((host) => host !== leader);
  for (const { number } of others) {
    world.network.block(leader.number, number);
    world.network.block(number, leader.number);
  }
  const replica = leader.server?.replica as ReplicaApi;
  world.scheduler.at(cluster.now, leader.process, () => change(replica));
  cluster.pass(500);
  const { commit, configurationIndex } = leader.tracked as TrackedMember;
  assert.ok(configurationIndex > commit, 'no change has begun');
  for (const host of cluster.hosts) if (!others.includes(host)) host.kill(true);
  for (const { number } of others) world.network.breakBetween(leader.number, number);
  world.network.unblockAll();
  cluster.pass(20_000);
  return configurationIndex;
}

function returnUnder(cluster: CalmCluster, former: SimHost, successor: SimHost): void {
  cluster.pass(40_000);
  cluster.operate(cluster.leader, { type: 'transferLeader', name: successor.name });
  cluster.write(successor);
  former.start();
  cluster.until(() => former.tracked?.commit === successor.tracked?.commit, 'it never catches up');
  cluster.read(former);
  assert.is(cluster.leader.name, successor.name);
}

/** @returns by how much the abandoned id is higher than that of the new leader */
function afterAdmission(cluster: CalmCluster, writes: number): number {
  cluster.pass(8000);
  const former = cluster.leader;
  const index = abandon(cluster, (replica) => {
    for (let count = 0; count < writes; count++) replica.execute(put, () => {});
    joinThrough(cluster, former);
  });
  const successor = joinThrough(cluster, cluster.leader);
  returnUnder(cluster, former, successor);
  return index - (successor.tracked as TrackedMember).id;
}

const run = (script: (cluster: CalmCluster) => void) =>
  inMacroTask(() => withCluster(swarm, 1, script));

test('it follows a member with a lower id than the one that it admitted', () =>
  run((cluster) => assert.ok(afterAdmission(cluster, 20) > 0)));

test('it follows a member with the same id as the one that it admitted', () =>
  run((cluster) => assert.is(afterAdmission(cluster, 1), 0)));

test('it follows the member that it removed', () =>
  run((cluster) => {
    const [standby] = cluster.grow(1, 'any') as [SimHost];
    cluster.pass(8000);
    const former = cluster.leader;
    // The leader would first ask a member that it hears to move its clients, and get no answer.
    cluster.world.network.block(standby.number, former.number);
    cluster.pass(1000);
    abandon(cluster, (replica) => {
      replica.operate({ type: 'removeMember', name: standby.name, force: true }, () => {});
    });
    returnUnder(cluster, former, standby);
  }));

test.run();
