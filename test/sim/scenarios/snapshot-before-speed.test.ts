/**
 * A leader becomes distant while it sends a snapshot. A new leader would begin the snapshot again,
 * so the leadership moves only afterwards (docs/adr/0010).
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sample } from '../../soak.js';
import { inMacroTask } from '../env/scheduler.js';
import { separateZones } from '../faults/zone-faults.js';
import type { Swarm } from '../swarm.js';
import { type CalmCluster, withCluster } from './calm-cluster.js';
import { calmSwarm } from './many-servers.js';

/** Longer than the time over which round trips are measured, with a margin. */
const transferMillisMin = 60_000;

const places = ['a', 'b', 'c', 'b'].map((zone, at) => {
  return { zone, host: `${zone}-${at}`, role: 'any' as const };
});

/** The first of three voters leads, in the distant zone. A snapshot takes minutes. */
const swarm: Swarm = {
  ...calmSwarm(3),
  segmentBytesMax: 4096,
  laggardBytesMax: 4096,
  snapshotEntries: 20,
  transferBytesPerSecond: 500,
  zones: { places, remoteMillis: { a: 20 }, illnesses: [], hasMaintenance: false, lasting: null },
};

function join(cluster: CalmCluster): void {
  const { world, leader } = cluster;
  const origin = leader.tracked?.logBase ?? 0;
  for (let i = 0; i < 200; i++) cluster.write(leader);
  // Long enough for the log to be compacted.
  cluster.pass(10_000);
  const { elections } = world.checkers.log;
  const host = cluster.start('replica', 'b');
  separateZones(world, true);
  const hasSnapshot = (): boolean => (host.tracked?.logBase ?? 0) > origin;
  const hasMoved = (): boolean => world.checkers.log.elections > elections;
  const millis = cluster.timed(() => cluster.until(() => hasSnapshot() || hasMoved(), 'no end'));
  assert.not(hasMoved(), `the leadership has moved after ${millis} ms`);
  assert.ok(millis > transferMillisMin, `the snapshot took only ${millis} ms`);
  cluster.until(hasMoved, 'the distant leader stays');
}

test('a distant leader first completes its snapshot, and then hands over', async () => {
  for (let seed = 1; seed <= sample(1, 5); seed++) {
    await inMacroTask(() => withCluster(swarm, seed, join));
  }
});

test.run();
