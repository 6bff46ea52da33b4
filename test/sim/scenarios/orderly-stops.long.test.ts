/**
 * Servers stop in order, in turn or together, and some leave for good. The servers that remain must
 * take writes at once, and every stop must be quick.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { defaultPolicy } from '../../../src/core/cluster/membership/planner/policy.ts';
import { sample } from '../../soak.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { SimHost } from '../env/sim-host.ts';
import { type CalmCluster, memberAt, withCluster } from './calm-cluster.ts';
import { calmSwarm } from './many-servers.ts';

/** A stop must take less than this, milliseconds. */
const stopMillisMax = 500;

/** No server becomes a standby by itself within a scenario, unless the scenario waits. */
const stabilisationMillis = 2000;

function scenario(name: string, voters: number, script: (cluster: CalmCluster) => void): void {
  const limits = { votersWanted: voters, votersLeast: Math.min(3, voters) };
  const swarm = calmSwarm(voters);
  const policy = { ...defaultPolicy, ...limits, stabilisationMillis, learnersCatchingUpMax: 8 };
  test(name, async () => {
    for (let seed = 1; seed <= sample(2, 30); seed++) {
      await inMacroTask(() => withCluster({ ...swarm, policy }, seed, script));
    }
  });
}

function running({ hosts }: CalmCluster): readonly SimHost[] {
  return hosts.filter(({ isUp }) => isUp);
}

function voting(cluster: CalmCluster): readonly SimHost[] {
  const { voters = [] } = cluster.leader.tracked?.configuration ?? {};
  return cluster.hosts.filter(({ tracked }) => voters.includes(tracked?.id ?? 0));
}

/** Stops these servers at the same time, and checks that this is quick. */
function stop(cluster: CalmCluster, hosts: readonly SimHost[], leaves = false): void {
  for (const host of hosts) host.stop(leaves);
  const haveEnded = (): boolean => hosts.every(({ isUp }) => !isUp);
  const millis = cluster.timed(() => cluster.until(haveEnded, 'a server never stops'));
  assert.ok(millis < stopMillisMax, `${hosts.map(({ name }) => name)} took ${millis} ms`);
}

/** Checks that each running server takes a write without waiting for an election timeout. */
function assertWrites(cluster: CalmCluster): void {
  for (const host of running(cluster)) {
    const millis = cluster.write(host);
    assert.ok(millis < 200, `a write at ${host.name} took ${millis} ms`);
  }
}

/** Starts a server that knows all others, and waits only until it has caught up. */
function join(cluster: CalmCluster): void {
  const host = cluster.world.addHost(running(cluster).map(({ address }) => address));
  host.start();
  cluster.until(() => host.server?.replica?.status().leader != null, 'it never joins');
  cluster.read(host);
}

function startAll(cluster: CalmCluster, hosts: readonly SimHost[]): void {
  for (const host of hosts) {
    host.start();
    cluster.pass(300);
  }
  const hasLeader = ({ server }: SimHost): boolean => server?.replica?.status().leader != null;
  cluster.untilAll(hosts, hasLeader, 'the cluster does not start again');
  assertWrites(cluster);
}

for (const voters of [1, 3, 5]) {
  scenario(`${voters} voters are replaced one by one, each new server first`, voters, (cluster) => {
    for (const old of [...cluster.hosts]) {
      join(cluster);
      stop(cluster, [old]);
      assertWrites(cluster);
    }
    assert.equal(voting(cluster), running(cluster));
  });
}

scenario('voters are replaced one by one, each old server first', 3, (cluster) => {
  for (const old of [...cluster.hosts]) {
    stop(cluster, [old]);
    assertWrites(cluster);
    join(cluster);
  }
});

scenario('the only voter keeps its vote if its standby has just died', 1, (cluster) => {
  const [standby] = cluster.grow(1, 'any') as [SimHost];
  const { leader } = cluster;
  cluster.pass(2 * stabilisationMillis);
  standby.kill(true);
  leader.stop();
  cluster.until(() => !leader.isUp, 'the leader never stops');
  startAll(cluster, [leader]);
});

scenario('all voters stop together beside as many learners', 3, (cluster) => {
  const old = [...cluster.hosts];
  cluster.grow(3, 'any');
  stop(cluster, old);
  assertWrites(cluster);
  assert.equal(voting(cluster), running(cluster));
});

scenario('a voter hands its vote to the standby that does not stop', 3, (cluster) => {
  const [going, staying] = cluster.grow(2, 'any') as [SimHost, SimHost];
  cluster.pass(2 * stabilisationMillis);
  stop(cluster, [going]);
  stop(cluster, [cluster.leader]);
  assert.ok(voting(cluster).includes(staying));
});

scenario('a learner that is still stopping gets no vote', 3, (cluster) => {
  const [learner] = cluster.grow(1, 'any') as [SimHost];
  const before = voting(cluster);
  let isReleased = false;
  learner.server?.handOver(() => {
    isReleased = true;
  });
  cluster.until(() => isReleased, 'the learner never may exit');
  stop(cluster, before.filter((host) => host !== cluster.leader).slice(0, 1));
  assert.equal(voting(cluster), before);
});

scenario('a restarted voter becomes a standby, and an operator’s drain stays', 3, (cluster) => {
  const [first, second] = cluster.hosts as [SimHost, SimHost];
  cluster.grow(2, 'any');
  cluster.operate(first, { type: 'drain', name: second.name });
  stop(cluster, [first, second]);
  startAll(cluster, [first, second]);
  cluster.pass(3 * stabilisationMillis);
  const [one, other] = [first, second].map((host) => memberAt(cluster.leader, host));
  assert.equal([one?.role, one?.drained], ['standby', false]);
  assert.equal([other?.role, other?.drained], ['learner', true]);
});

for (const isTogether of [true, false]) {
  const how = isTogether ? 'together' : 'in turn';
  scenario(`a whole cluster stops ${how}, and starts again in any order`, 3, (cluster) => {
    cluster.grow(2, 'any');
    for (const order of [cluster.hosts, cluster.hosts.toReversed()]) {
      if (isTogether) stop(cluster, cluster.hosts);
      else for (const host of cluster.hosts) stop(cluster, [host]);
      startAll(cluster, order);
    }
  });

  scenario(`ten servers leave ${how}, and the last one stays the cluster`, 5, (cluster) => {
    cluster.grow(5, 'any');
    if (isTogether) stop(cluster, cluster.hosts.slice(0, -1), true);
    while (running(cluster).length > 1) {
      stop(cluster, [cluster.leader], true);
      assertWrites(cluster);
    }
    assertWrites(cluster);
    const last = running(cluster);
    stop(cluster, last, true);
    startAll(cluster, last);
    assert.is(cluster.leader.tracked?.configuration.members.length, 1);
  });
}

scenario('if all servers leave together, one of them keeps the data', 3, (cluster) => {
  cluster.grow(2, 'any');
  stop(cluster, cluster.hosts, true);
  const kept = cluster.hosts.filter(({ isRemoved }) => !isRemoved);
  assert.is(kept.length, 1);
  startAll(cluster, kept);
});

test.run();
