/**
 * A disk fills while a snapshot is installed: the new log is open, but there is no space for the
 * store. The server repeats the installation, and each attempt opens the log again.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sample } from '../../soak.ts';
import { inMacroTask } from '../env/scheduler.ts';
import { type CalmCluster, withCluster } from './calm-cluster.ts';
import { calmSwarm } from './many-servers.ts';

const swarm = {
  ...calmSwarm(3),
  segmentBytesMax: 4096,
  laggardBytesMax: 4096,
  snapshotEntries: 20,
};

function install(cluster: CalmCluster, isCopying: boolean): void {
  const { world, leader } = cluster;
  const origin = leader.tracked?.logBase ?? 0;
  const fillSegments = (): void => {
    for (let i = 0; i < 100; i++) cluster.write(leader);
    // Long enough for a log to be compacted, and to create its reserve.
    cluster.pass(10_000);
  };
  fillSegments();
  const host = cluster.start('any');
  const hasNewLog = (): boolean => (host.tracked?.logBase ?? 0) > origin;
  world.runTo(cluster.now + 60_000, hasNewLog);
  assert.ok(hasNewLog(), 'no snapshot was installed');
  const firstLog = host.server?.store;
  Object.assign(host.habits, { spaceBytes: 0, isCopying });
  cluster.pass(8000);
  host.habits.spaceBytes = Number.POSITIVE_INFINITY;
  fillSegments();
  assert.ok(host.server?.store !== firstLog, 'the installation was not repeated');
  cluster.read(host);
  // A start verifies the whole log.
  host.kill(true);
  host.start();
  fillSegments();
  cluster.read(host);
}

for (const isCopying of [false, true]) {
  const writes = isCopying ? 'copy on write' : 'writes in place';
  test(`an installation that waits for space leaves a sound log: ${writes}`, async () => {
    for (let seed = 1; seed <= sample(1, 5); seed++) {
      await inMacroTask(() => withCluster(swarm, seed, (cluster) => install(cluster, isCopying)));
    }
  });
}

test.run();
