/**
 * Retention by age with wrong clocks. There are no other faults, but some clocks are days ahead or
 * decades behind from the beginning. Every second and a half the leader's clock jumps and it loses
 * power. The checkers verify that no record is trimmed early; this test, that old ones are.
 */
// time limit: 300 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sample } from '../../soak.ts';
import { watch } from '../checkers/hooks.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { SimHost } from '../env/sim-host.ts';
import { dayMillis } from '../env/sim-process.ts';
import { World } from '../world.ts';
import { calmSwarm } from './many-servers.ts';

const leaderMillis = 1500;
const settledMillis = 8000;
const restMillis = 38_000;

/** The longest maximum age that clients set is 20 s. */
const endMillis = restMillis + 26_000;

function simulate(seed: number, servers: number): World {
  const options = { seed, seconds: 0, servers, without: new Set<never>(), traceLines: 0 };
  const calm = calmSwarm(servers);
  const workload = { ...calm.workload, ruledStreams: 2, pauseMillis: 100 };
  const world = new World(options, { ...calm, clients: 3, workload });
  const { hosts, checkers } = world;
  watch(checkers);
  try {
    world.populate();
    hosts[0]?.stepWall(2 * dayMillis);
    hosts[1]?.stepWall(-50 * 365 * dayMillis);
    world.runTo(settledMillis);
    let down: SimHost | null = null;
    for (let now = settledMillis; now < restMillis; now += leaderMillis) {
      const leader = hosts.find(({ tracked, isUp }) => isUp && tracked?.leads === true) ?? null;
      leader?.stepWall(now % 2 === 0 ? 2 * dayMillis : -2 * dayMillis);
      world.runTo(now + leaderMillis / 2);
      leader?.kill(true);
      down?.start();
      down = leader;
      world.runTo(now + leaderMillis);
    }
    down?.start();
    for (const client of world.clients) client.rest();
    const { raft, tickMillis } = world.swarm;
    for (let now = restMillis; now < endMillis; now += 500) {
      world.runTo(now);
      checkers.ages.notLate(restMillis, raft.electionTicksMax * tickMillis);
    }
  } finally {
    watch(null);
  }
  return world;
}

test('records go by their age alone, and do go, though clocks jump by days', async () => {
  let trims = 0;
  const sizes = sample([1, 3], [1, 3, 3, 5]);
  for (const [at, servers] of sizes.entries()) {
    const { marks } = await inMacroTask(() => simulate(at + 1, servers));
    trims += marks.count('age alone trimmed a stream');
  }
  assert.ok(trims > sample(0, 10), `${trims}`);
});

test.run();
