/**
 * All servers lose their power, and only one returns.
 *
 * Property: its backup has every write that it had applied two seconds before, although no
 * checkpoint has these writes, and no leader confirms them.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { decodeTransfer } from '../../../src/core/transport/messages/transfer-codec.ts';
import { sample } from '../../soak.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { SimHost } from '../env/sim-host.ts';
import { type CalmCluster, withCluster } from './calm-cluster.ts';
import { calmSwarm } from './many-servers.ts';

/** The last entry in the first backup that a server gives. */
function backupIndexAt(cluster: CalmCluster, host: SimHost): number {
  let index = -1;
  const ask = () =>
    host.server?.replica?.backup({ backup: 1, after: null }, 'stale', (outcome) => {
      const offer = outcome.ok ? decodeTransfer(outcome.value) : null;
      if (offer?.type === 'offer' && index < 0) index = offer.header.base.index;
    });
  cluster.until(() => {
    cluster.world.scheduler.at(cluster.now, host.process, ask);
    return index >= 0;
  }, 'the survivor gives no backup');
  return index;
}

function loseAllButOne(cluster: CalmCluster, seed: number): void {
  const survivor = cluster.hosts[seed % 3] as SimHost;
  for (let i = 0; i < 20; i++) cluster.write(survivor);
  cluster.pass(100);
  const applied = survivor.server?.replica?.appliedIndex as number;
  cluster.pass(2000);
  for (const host of cluster.hosts) host.kill(true);
  survivor.start();
  const saved = backupIndexAt(cluster, survivor);
  assert.ok(saved >= applied, `seed ${seed}: the backup ends at ${saved}, not at ${applied}`);
}

test('the backup of a survivor that has crashed has the writes after its checkpoint', async () => {
  for (let seed = 1; seed <= sample(3, 30); seed++) {
    const script = (cluster: CalmCluster) => loseAllButOne(cluster, seed);
    await inMacroTask(() => withCluster(calmSwarm(3), seed, script));
  }
});

test.run();
