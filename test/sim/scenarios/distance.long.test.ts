/**
 * Servers that are far apart, with the default timeouts for a single building. Distance alone must
 * never cost a leader its role, and a lost leader must be replaced soon, relative to the distance.
 * Every server must answer linearizable reads.
 */
// time limit: 300 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sample } from '../../soak.ts';
import { range } from '../../support/state/key-ops.ts';
import { watch } from '../checkers/hooks.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { SimHost } from '../env/sim-host.ts';
import { World } from '../world.ts';
import { withCluster } from './calm-cluster.ts';
import { calmSwarm } from './many-servers.ts';

/** One-way latencies, milliseconds. */
const distances = [5, 25, 110, 250, 500];

const servers = 3;

/** Runs `script` in a world without faults in which all servers vote. */
function far(distanceMillis: number, seed: number, script: (world: World) => void): void {
  const options = { seed, seconds: 0, servers, without: new Set<never>(), traceLines: 0 };
  const calm = calmSwarm(servers);
  const network = { ...calm.network, latencyMillisMin: distanceMillis };
  const world = new World(options, { ...calm, network });
  watch(world.checkers);
  try {
    world.populate();
    const areVoters = (): boolean =>
      world.hosts.every(({ tracked }) => tracked?.configuration.voters.length === servers);
    world.runTo(60_000, areVoters);
    assert.ok(areVoters(), `${distanceMillis} ms, seed ${seed}: they do not come together`);
    script(world);
  } finally {
    watch(null);
  }
}

function leaderOf(world: World): SimHost | undefined {
  return world.hosts.find(({ server }) => {
    const status = server?.replica?.status();
    return status !== undefined && status.leader?.memberId === status.self.memberId;
  });
}

test('who is elected keeps its place', async () => {
  for (const distanceMillis of distances) {
    for (let seed = 1; seed <= sample(1, 3); seed++) {
      await inMacroTask(() =>
        far(distanceMillis, seed, (world) => {
          const { scheduler, checkers } = world;
          const first = leaderOf(world);
          first?.kill(true);
          world.runTo(scheduler.nowMillis + 60_000, () => checkers.log.elections === 2);
          first?.start();
          world.runTo(scheduler.nowMillis + 60_000);
          assert.is(checkers.log.elections, 2, `${distanceMillis} ms away, seed ${seed}`);
        }),
      );
    }
  }
});

test('a leader without power is replaced within a few round trips', async () => {
  for (const distanceMillis of distances) {
    const times: number[] = [];
    for (let seed = 1; seed <= sample(7, 15); seed++) {
      await inMacroTask(() =>
        far(distanceMillis, seed, (world) => {
          world.runTo(world.scheduler.nowMillis + 5000 + 10 * seed);
          const before = world.checkers.log.elections;
          const from = world.scheduler.nowMillis;
          leaderOf(world)?.kill(true);
          world.runTo(from + 60_000, () => world.checkers.log.elections > before);
          times.push(world.scheduler.nowMillis - from);
        }),
      );
    }
    times.sort((a, b) => a - b);
    const median = times[times.length >> 1] as number;
    const worst = times.at(-1) as number;
    console.log(`${distanceMillis} ms away: median ${median | 0}, worst ${worst | 0} ms`);
    // The longest configured timeout, then a lost heartbeat, a pre-vote and a vote.
    const boundMillis = 600 + 8 * distanceMillis;
    assert.ok(median <= boundMillis, `${distanceMillis} ms away: ${median} ms`);
    assert.ok(worst <= 3 * boundMillis, `${distanceMillis} ms away: ${worst} ms`);
  }
});

// With five voters, a follower's read takes two round trips.
for (const voters of [3, 5]) {
  for (const distanceMillis of distances) {
    test(`each of ${voters} servers answers reads, ${distanceMillis} ms away`, async () => {
      const calm = calmSwarm(voters);
      const network = { ...calm.network, latencyMillisMin: distanceMillis };
      await inMacroTask(() =>
        withCluster({ ...calm, network }, 1, (cluster) => {
          for (const host of cluster.hosts) {
            // Or it would wait for the end of an earlier round.
            cluster.pass(5000);
            const millis = cluster.read(host);
            assert.ok(millis <= 50 + 4 * distanceMillis, `${host.name}: ${millis} ms`);
          }
        }),
      );
    });
  }
}

test('reads that overlap succeed on five servers with round trips of 400 ms', async () => {
  const calm = calmSwarm(5);
  const network = { ...calm.network, latencyMillisMin: 200 };
  await inMacroTask(() =>
    withCluster({ ...calm, network }, 1, (cluster) => {
      const outcomes: boolean[] = [];
      for (let count = 0; count < 500; count++) {
        const { process, server } = cluster.hosts[count % 5] as SimHost;
        cluster.world.scheduler.at(cluster.now, process, () => {
          server?.replica?.readKeys(range('a'), 'linearizable', ({ ok }) => outcomes.push(ok));
        });
        cluster.pass(23);
      }
      cluster.until(() => outcomes.length === 500, 'a read gets no answer');
      assert.is(outcomes.filter((ok) => !ok).length, 0);
    }),
  );
});

test.run();
