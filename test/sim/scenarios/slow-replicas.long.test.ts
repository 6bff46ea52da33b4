/**
 * Slow read replicas never slow the voters, and keep no other server from joining. There are more
 * of them than voters, than may catch up at once, and than receive a snapshot at once.
 */
// time limit: 300 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { defaultPolicy } from '../../../src/core/cluster/membership/planner/policy.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { SimHost } from '../env/sim-host.ts';
import type { Swarm } from '../swarm.ts';
import { type CalmCluster, withCluster } from './calm-cluster.ts';
import { calmSwarm } from './many-servers.ts';

const [voters, replicas] = [3, 4];

/** Makes a server slow for the rest of the run. */
type Trouble = (host: SimHost, cluster: CalmCluster) => void;

const hangDisk: Trouble = ({ habits }) => {
  habits.syncMillisMin = 1e9;
};

const troubles: Readonly<Record<string, Trouble>> = {
  'a hung disk': hangDisk,
  'a slow disk': ({ habits }) => {
    habits.syncMillisMin = 3000;
  },
  'a slow link': (host, { world }) => {
    for (const other of world.hosts) {
      world.network.setDistance(host.number, other.number, 2000);
      world.network.setDistance(other.number, host.number, 2000);
    }
  },
  'a paused process': (host, cluster) => pause(host, cluster, 1e9),
  'a process that is paused again and again': function again(host, cluster) {
    pause(host, cluster, 900);
    cluster.world.scheduler.at(cluster.now + 2000, null, () => again(host, cluster));
  },
};

function pause({ process }: SimHost, { world }: CalmCluster, millis: number): void {
  if (process === null) return assert.unreachable('it has ended');
  process.pause(millis);
  world.network.paused(process);
}

/** Every packet and every write to a disk take the same time, so a delay cannot hide in chance. */
function evenSwarm(): Swarm {
  const calm = calmSwarm(voters);
  return {
    ...calm,
    policy: { ...defaultPolicy, votersWanted: voters },
    network: { ...calm.network, latencyMillisSpread: 0 },
    disk: { ...calm.disk, syncMillisSpread: 0 },
  };
}

/** The slowest of twenty writes and reads a second at the leader, in microseconds. */
function slowest(cluster: CalmCluster, seconds: number): Record<'write' | 'read', number> {
  const most = { write: 0, read: 0 };
  for (let i = 0; i < 20 * seconds; i++) {
    for (const kind of ['write', 'read'] as const) {
      most[kind] = Math.max(most[kind], Math.round(1000 * cluster[kind](cluster.leader)));
    }
    cluster.pass(50);
  }
  return most;
}

/** Starts a server. @returns the time until it has all that is committed now, milliseconds. */
function join(cluster: CalmCluster): number {
  const { commitMax } = cluster.world.checkers.commits;
  const host = cluster.start('replica');
  const hasAll = (): boolean => (host.server?.replica?.appliedIndex ?? 0) >= commitMax;
  return cluster.timed(() => cluster.until(hasAll, `${host.name} does not join`));
}

function run(swarm: Swarm, script: (cluster: CalmCluster) => void): Promise<void> {
  return inMacroTask(() => withCluster(swarm, 1, script));
}

for (const [name, trouble] of Object.entries(troubles)) {
  test(`replicas with ${name} delay no commit, no read and no join`, () =>
    run(evenSwarm(), (cluster) => {
      const alone = slowest(cluster, 1);
      for (const host of cluster.grow(replicas, 'replica')) trouble(host, cluster);
      // Before and after the leader takes them for unhealthy.
      for (const seconds of [4, 12]) {
        assert.equal(slowest(cluster, seconds), alone);
        const millis = join(cluster);
        assert.ok(millis < 500, `a join takes ${millis} ms`);
      }
      assert.is(cluster.world.checkers.log.elections, 1);
    }));
}

test('replicas that are slow from their start delay a join only until they are unhealthy', () =>
  run(evenSwarm(), (cluster) => {
    const slow = Array.from({ length: defaultPolicy.learnersCatchingUpMax }, () => {
      const host = cluster.start('replica');
      cluster.until(() => host.hasPlace, `${host.name} is not admitted`);
      hangDisk(host, cluster);
      return host;
    });
    cluster.pass(1000);
    assert.ok(slow.every(({ tracked }) => (tracked?.disk.lastIndex ?? 0) < (tracked?.id ?? 0)));
    const millis = join(cluster);
    const { deadAfterMillis } = defaultPolicy;
    assert.ok(millis > deadAfterMillis / 2 && millis < deadAfterMillis, `${millis} ms`);
  }));

test('replicas that do not take their snapshots keep no other server from getting one', () => {
  const swarm = evenSwarm();
  // They fall behind the beginning of the log after a few writes.
  const raft = { ...swarm.raft, inflightMessagesMax: 4 };
  return run({ ...swarm, raft, laggardBytesMax: 1, snapshotEntries: 20 }, (cluster) => {
    for (const host of cluster.grow(replicas, 'replica')) hangDisk(host, cluster);
    slowest(cluster, 30);
    const millis = join(cluster);
    assert.ok(millis < 500, `a join takes ${millis} ms`);
    assert.ok((cluster.hosts.at(-1)?.tracked?.logBase ?? 0) > 20, 'it needed no snapshot');
  });
});

test('standbys whose disks hang delay no join once they are unhealthy', () =>
  run(evenSwarm(), (cluster) => {
    const standbys = cluster.grow(defaultPolicy.learnersCatchingUpMax, 'any');
    for (const host of standbys) hangDisk(host, cluster);
    cluster.write(cluster.leader);
    cluster.pass(defaultPolicy.deadAfterMillis + 1000);
    const host = cluster.start('any');
    const millis = cluster.timed(() => cluster.until(() => host.hasPlace, 'it is not admitted'));
    assert.ok(millis < 500, `a join takes ${millis} ms`);
  }));

test.run();
