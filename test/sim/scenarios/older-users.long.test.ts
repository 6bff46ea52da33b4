/**
 * A cluster with a secret has users while authentication is off, and all its servers restart with
 * this program. If the data is of 0.2.0, no server ever lets those users count for nothing, also if
 * leaders lose power on the way. Any other cluster keeps what its operator has chosen.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ReplicaApi } from '../../../src/service/serving/api.ts';
import { type AuthChange, root } from '../../../src/service/state/commands/auth-commands.ts';
import { machineVersions } from '../../../src/service/state/versions.ts';
import { sample } from '../../soak.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { SimHost } from '../env/sim-host.ts';
import type { Release } from '../swarm.ts';
import { type CalmCluster, withCluster } from './calm-cluster.ts';
import { calmSwarm } from './many-servers.ts';

/** Release 0.2.0 has done nothing for a secret in its replica. */
const older: Release = { versions: { ...machineVersions, newest: 2, common: 2 }, hasSecret: false };
const present: Release = { versions: machineVersions, hasSecret: true };

const addAnn: AuthChange = { kind: 'addUser', user: 'ann', hash: 'of ann' };
const addRoot: AuthChange = { kind: 'addUser', user: root, hash: 'of root' };
const grantRoot: AuthChange = { kind: 'grantRole', user: root, role: root };

function scenario(name: string, first: Release, script: (cluster: CalmCluster) => void): void {
  test(name, async () => {
    for (let seed = 1; seed <= sample(4, 40); seed++) {
      const swarm = { ...calmSwarm(seed % 4 === 0 ? 1 : 3), release: first };
      await inMacroTask(() => withCluster(swarm, seed, script));
    }
  });
}

function change(cluster: CalmCluster, ...changes: readonly AuthChange[]): void {
  cluster.until(() => cluster.leader !== undefined, 'no leader is elected');
  for (const each of changes) {
    cluster.execute(cluster.leader, { op: 'changeAuth', tag: null, change: each });
  }
  cluster.pass(1000);
}

function replicaOf({ isUp, server }: SimHost): ReplicaApi | null {
  return (isUp && server?.replica?.auth && server.replica) || null;
}

const versionAt = (host: SimHost) => replicaOf(host)?.status().machine?.version;
const isOn = (host: SimHost) => replicaOf(host)?.auth?.state.tokenKey != null;
const rootAt = (host: SimHost) => replicaOf(host)?.auth?.state.users.get(root);

/** Restarts all servers with a release. The first leaders lose power soon after their election.
 * @param check is called every millisecond */
function restart(cluster: CalmCluster, release: Release, check = (): void => {}): void {
  const { world, hosts } = cluster;
  const runUntil = (isSo: () => boolean): void => {
    for (const end = cluster.now + 60_000; !isSo(); cluster.pass(1)) {
      assert.ok(cluster.now < end, 'the cluster does not get there');
      check();
    }
  };
  const runFor = (millis: number, end = cluster.now + millis) => runUntil(() => cluster.now >= end);
  for (const host of hosts) host.kill(false);
  world.release = release;
  for (const host of hosts) host.start();
  for (let cuts = 0; cuts < 3; cuts++) {
    runUntil(() => cluster.leader !== undefined);
    const { leader } = cluster;
    runFor(world.random.upgrades.below(60));
    leader.kill(true);
    leader.start();
  }
  runUntil(() => hosts.every((host) => versionAt(host) === release.versions.newest));
  runFor(2000);
}

/** Upgrades, and checks that each server refuses clients until it has authentication on. */
function upgradeClosed(cluster: CalmCluster): void {
  restart(cluster, present, () => {
    for (const host of cluster.hosts) {
      const replica = host.server?.replica;
      if (!host.isUp || !replica || isOn(host)) continue;
      assert.ok(replica.isAuthPending(), `${host.name} shows its metrics to all`);
      const hasUsers = Boolean(replica.auth?.state.users.size);
      assert.is(replica.isAuthDue, hasUsers, `${host.name} lets its users do everything`);
    }
  });
  assert.ok(cluster.hosts.every(isOn));
}

scenario('users of 0.2.0 stay limited, until an operator turns that off', older, (cluster) => {
  change(cluster, addAnn);
  upgradeClosed(cluster);
  for (const host of cluster.hosts) assert.equal(rootAt(host)?.hash, '');
  change(cluster, { kind: 'disable' });
  // These servers pass through the old state again, when they apply their logs.
  restart(cluster, present);
  cluster.grow(2, 'replica');
  cluster.pass(2000);
  assert.not(cluster.hosts.some(isOn));
});

scenario('a password of root that had all rights keeps them', older, (cluster) => {
  change(cluster, addAnn, addRoot, grantRoot);
  upgradeClosed(cluster);
  assert.is(rootAt(cluster.leader)?.hash, 'of root');
});

scenario('a password of root that had no rights gains none', older, (cluster) => {
  change(cluster, addRoot);
  upgradeClosed(cluster);
  assert.is(rootAt(cluster.leader)?.hash, '');
});

const unchanged: readonly (readonly [string, Release, readonly AuthChange[], Release])[] = [
  ['older data without users', older, [{ kind: 'addRole', role: 'shop' }], present],
  ['older data without a secret', older, [addAnn], { ...present, hasSecret: false }],
  ['users that this release has prepared', present, [addAnn], present],
];

for (const [what, first, changes, next] of unchanged) {
  scenario(`authentication stays off for ${what}`, first, (cluster) => {
    change(cluster, ...changes);
    restart(cluster, next);
    for (const host of cluster.hosts) assert.equal([isOn(host), rootAt(host)], [false, undefined]);
  });
}

test.run();
