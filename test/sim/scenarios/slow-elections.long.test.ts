/**
 * An election needs two writes in a row: the candidate's vote, then those of the others. Here all
 * disks are so slow that these take longer than the election timeout (docs/adr/0005).
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sample } from '../../soak.ts';
import { inMacroTask } from '../env/scheduler.ts';
import { type CalmCluster, withCluster } from './calm-cluster.ts';
import { calmSwarm } from './many-servers.ts';

/** Kills the leader. @returns the time until another has committed an entry, milliseconds. */
function failOver(cluster: CalmCluster, syncMillis: number): number {
  for (const { habits } of cluster.hosts) habits.syncMillisMin = syncMillis;
  const { leader } = cluster;
  const lastIndex = leader.server?.replica?.status().lastIndex as number;
  leader.kill(true);
  const hasCommitted = () => (cluster.leader?.tracked?.commit ?? 0) > lastIndex;
  return cluster.timed(() => cluster.until(hasCommitted, 'no new leader commits'));
}

for (const servers of [3, 5]) {
  for (const syncMillis of [300, 1000]) {
    test(`${servers} servers elect a leader if each write takes ${syncMillis} ms`, async () => {
      for (let seed = 1; seed <= sample(1, 20); seed++) {
        const script = (cluster: CalmCluster) => failOver(cluster, syncMillis);
        const millis = await inMacroTask(() => withCluster(calmSwarm(servers), seed, script));
        assert.ok(millis < 40 * syncMillis, `seed ${seed}: ${millis} ms`);
      }
    });
  }
}

test.run();
