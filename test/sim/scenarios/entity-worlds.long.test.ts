/**
 * Generated worlds with entities (entity-world.ts). They kill the mutants of entity-mutants.ts.
 * `COUNT=2000 SEED=1` runs so many worlds from that seed on.
 */
// time limit: 600 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sample } from '../../soak.ts';
import { withCluster } from './calm-cluster.ts';
import { EntityWorld } from './entity-world.ts';
import { calmSwarm } from './many-servers.ts';
import { withSeed } from './small-worlds.ts';

const { COUNT, SEED = '1', MUTANT } = process.env;

/** A mutant gets as many worlds as the soak, because its fault may be rare. */
const count = Number(COUNT ?? sample(MUTANT === undefined ? 3 : 200, 200));

test('money is kept, calls and sends count once, and nobody sees what is undone', async () => {
  const totals = { acknowledged: 0, payments: 0, failed: 0, cancelled: 0, rung: 0 };
  for (let seed = Number(SEED); seed < Number(SEED) + count; seed++) {
    const { ledger, controls } = await withSeed(seed, () =>
      withCluster(calmSwarm(3), seed, (cluster) => {
        const world = new EntityWorld(cluster, seed);
        world.run();
        return world;
      }),
    );
    for (const name of ['acknowledged', 'payments', 'failed'] as const) {
      totals[name] += ledger.totals[name];
    }
    for (const name of ['cancelled', 'rung'] as const) totals[name] += controls?.totals[name] ?? 0;
  }
  if (COUNT !== undefined) console.log(`${count} worlds:`, totals);
  assert.ok(totals.payments > 3 * count && totals.failed > count, JSON.stringify(totals));
  assert.ok(count < 3 || totals.cancelled + totals.rung > 0, 'the operator has met nothing');
});

test.run();
