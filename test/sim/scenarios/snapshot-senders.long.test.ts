/**
 * A new server needs a snapshot that takes long, while clients write and the leader changes
 * (docs/adr/0014).
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sample } from '../../soak.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { SimHost } from '../env/sim-host.ts';
import { snapshotDirectory } from '../env/sim-snapshots.ts';
import type { Swarm } from '../swarm.ts';
import { type CalmCluster, withCluster } from './calm-cluster.ts';
import { calmSwarm } from './many-servers.ts';

const places = ['a', 'b', 'c'].map((zone) => ({ zone, host: zone, role: 'any' as const }));

/** Three voters in three zones. A snapshot takes about half a minute. */
const swarm: Swarm = {
  ...calmSwarm(3),
  segmentBytesMax: 4096,
  laggardBytesMax: 4096,
  snapshotEntries: 20,
  transferBytesPerSecond: 2000,
  zones: { places, remoteMillis: {}, illnesses: [], hasMaintenance: false, lasting: null },
};

/** Starts a server in the zone of `near`, after the logs were compacted. `senders` receives each
 * server that begins a snapshot. */
function join(cluster: CalmCluster, near: SimHost) {
  const { world, leader } = cluster;
  const origin = leader.tracked?.logBase ?? 0;
  for (let i = 0; i < 200; i++) cluster.write(leader);
  cluster.pass(10_000);
  const senders: SimHost[] = [];
  world.checkers.onSnapshot = (tracked) => {
    senders.push(...cluster.hosts.filter((one) => one.tracked === tracked));
  };
  const host = cluster.start('replica', near.place?.zone);
  return { host, senders, hasSnapshot: () => (host.tracked?.logBase ?? 0) > origin };
}

async function inWorlds(script: (cluster: CalmCluster) => void): Promise<void> {
  for (let seed = 1; seed <= sample(1, 5); seed++) {
    await inMacroTask(() => withCluster(swarm, seed, script));
  }
}

for (const at of [0, 1, 2]) {
  test(`a voter in the zone of the new server sends the snapshot: zone ${places[at]?.zone}`, () =>
    inWorlds((cluster) => {
      const near = cluster.hosts[at] as SimHost;
      const { senders, hasSnapshot } = join(cluster, near);
      cluster.until(hasSnapshot, 'no snapshot arrives');
      assert.equal(
        senders.map(({ name }) => name),
        [near.name],
      );
    }));
}

test('one snapshot is enough, although the log grows and the leader keeps changing', () =>
  inWorlds((cluster) => {
    const voters = [...cluster.hosts];
    const { host, senders, hasSnapshot } = join(cluster, cluster.leader);
    const spools = () => voters.flatMap(({ contents }) => contents.list(snapshotDirectory));
    let [moves, isSpooled] = [0, false];
    for (cluster.pass(2000); !hasSnapshot(); moves++) {
      assert.ok(moves < 30, 'no snapshot arrives');
      const next = voters[(voters.indexOf(cluster.leader) + 1) % voters.length] as SimHost;
      cluster.operate(cluster.leader, { type: 'transferLeader', name: next.name });
      for (let i = 0; i < 60; i++) cluster.write(next);
      cluster.pass(3000);
      isSpooled ||= spools().length > 0;
    }
    cluster.read(host);
    assert.ok(moves > 3, `the leader has changed only ${moves} times`);
    assert.is(senders.length, 1);
    assert.equal([isSpooled, spools()], [true, []], 'a spool was written, and is removed');
  }));

test.run();
