/**
 * Leases during changes of leader. The world has one fault: every second and a half the leader
 * loses power, and is restarted later. The checkers verify that no lease ends early; this test
 * verifies that none ends late. Neither counts the time without a leader.
 */
// time limit: 300 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sample } from '../../soak.ts';
import { watch } from '../checkers/hooks.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { SimHost } from '../env/sim-host.ts';
import { World } from '../world.ts';
import { calmSwarm } from './many-servers.ts';

const servers = 5;

/** Leases of up to 6 s last for up to four leaders. */
const leaderMillis = 1500;

const settledMillis = 8000;
const endMillis = 38_000;

function simulate(seed: number): World {
  const options = { seed, seconds: 0, servers, without: new Set<never>(), traceLines: 0 };
  const calm = calmSwarm(servers);
  const workload = { ...calm.workload, hasLeases: true, pauseMillis: 100 };
  const world = new World(options, { ...calm, clients: 3, workload });
  world.checkers.outages.tolerance = { leaderlessMillis: 0, stallMillis: 800 };
  watch(world.checkers);
  try {
    world.populate();
    const { hosts } = world;
    world.runTo(settledMillis);
    let down: SimHost | null = null;
    for (let now = settledMillis; now < endMillis; now += leaderMillis) {
      const leader = hosts.find(({ tracked, isUp }) => isUp && tracked?.leads === true) ?? null;
      leader?.kill(true);
      down?.start();
      down = leader;
      world.runTo(now + leaderMillis);
    }
  } finally {
    watch(null);
  }
  return world;
}

test('no lease ends late, though three leaders and more are lost within its life', async () => {
  let ended = 0;
  let overThree = 0;
  const seeds = sample(1, 3);
  for (let seed = 1; seed <= seeds; seed++) {
    const { checkers, swarm, marks } = await inMacroTask(() => simulate(seed));
    const electionMillis = swarm.raft.electionTicksMax * swarm.tickMillis;
    const late = checkers.leases.lateMillisMax;
    assert.ok(late <= 2 * electionMillis + 1000, `seed ${seed}: ${Math.round(late)} ms late`);
    ended += marks.count('lease expired');
    overThree += marks.count('lease lived through three elections');
  }
  const isBusy = ended > (25 * seeds) / 3 && overThree > (8 * seeds) / 3;
  assert.ok(isBusy, `${ended} ended, ${overThree} over three elections`);
});

test.run();
