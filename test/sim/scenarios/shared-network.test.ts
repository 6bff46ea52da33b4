/**
 * People on one network who enter the README's commands each get their own cluster, and keep it
 * after losing disks.
 *
 *   STREETS=200 node --import tsx test/sim/scenarios/shared-network.test.ts
 */
// time limit: 600 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sample } from '../../soak.js';
import { inMacroTask } from '../env/scheduler.js';
import { runStreet } from './shared-network.js';

const streets = Number(process.env['STREETS'] ?? sample(4, 12));

test(`${streets} streets: nobody joins a neighbour's cluster or makes a second one`, async () => {
  let people = 0;
  let rejoined = 0;
  for (let seed = 1; seed <= streets; seed++) {
    const result = await inMacroTask(() => runStreet(seed));
    people += result.people;
    rejoined += result.rejoined;
  }
  assert.ok(people > streets, `${people} people`);
  assert.ok(rejoined >= streets, `${rejoined} servers found their cluster after a lost disk`);
});

test.run();
