/**
 * People on one network who enter the README's commands each get their own cluster, and keep it
 * after losing disks.
 *
 *   NETWORKS=200 node test/sim/scenarios/shared-network.long.test.ts
 */
// time limit: 600 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sample } from '../../soak.ts';
import { inMacroTask } from '../env/scheduler.ts';
import { runSharedNetwork } from './shared-network.ts';

const networks = Number(process.env['NETWORKS'] ?? sample(4, 12));

test(`${networks} networks: nobody joins a neighbour's cluster or makes a second one`, async () => {
  let people = 0;
  let rejoined = 0;
  for (let seed = 1; seed <= networks; seed++) {
    const result = await inMacroTask(() => runSharedNetwork(seed));
    people += result.people;
    rejoined += result.rejoined;
  }
  assert.ok(people > networks, `${people} people`);
  assert.ok(rejoined >= networks, `${rejoined} servers found their cluster after a lost disk`);
});

test.run();
