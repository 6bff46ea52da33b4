/**
 * Generated worlds of orderly actions (orderly-world.ts). `SEED=1 COUNT=5000` runs more of them,
 * and `COUNT=1` prints the last events of a world that fails.
 */

// time limit: 1800 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sample } from '../../soak.ts';
import { orderlyEvents, runOrderlyWorld } from './orderly-world.ts';
import { withSeed } from './small-worlds.ts';

const { SEED = 1, COUNT, MUTANT } = process.env;

/** Which world finds a mutant changes with the code, so a mutant gets more worlds. */
const count = Number(COUNT ?? sample(MUTANT === undefined ? 100 : 1000, 5000));

test('orderly actions never leave a cluster worse off than crashes', async () => {
  const counts = new Map(orderlyEvents.map((event) => [event, 0]));
  for (let seed = Number(SEED); seed < Number(SEED) + count; seed++) {
    const events = await withSeed(seed, () => runOrderlyWorld(seed, count === 1 ? 400 : 0));
    for (const event of events) counts.set(event, (counts.get(event) ?? 0) + 1);
  }
  if (COUNT !== undefined) console.log(counts);
  const missing = orderlyEvents.filter((event) => counts.get(event) === 0);
  if (count >= 100) assert.equal(missing, []);
});

test.run();
