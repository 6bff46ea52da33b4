/**
 * Small worlds in which a fleet shares shards and a state machine, and servers fail often. They
 * kill the mutants of fleet-mutants.ts.
 */
// time limit: 600 s

import { test } from 'uvu';
import { type FaultClass, fleetClass } from '../swarm.ts';
import { World } from '../world.ts';
import { calmSwarm } from './many-servers.ts';
import { runWorlds } from './small-worlds.ts';

const servers = 3;
const seconds = 40;

/** The faults of the worlds, in turn. */
const mixes: readonly (readonly FaultClass[])[] = [
  ['crash', 'restart', 'leadercut', 'break'],
  ['power', 'partition', 'oneway', 'transfer'],
];

function simulate(seed: number): World {
  const calm = calmSwarm(servers);
  const world = new World(
    { seed, seconds, servers, without: new Set(), traceLines: 0 },
    {
      ...calm,
      faults: new Set([fleetClass, ...(mixes[seed % mixes.length] ?? [])]),
      faultEveryMillis: 3000,
      // Slow answers leave the participants with different tables.
      network: { ...calm.network, latencyMillisSpread: 40 },
      workload: { ...calm.workload, pauseMillis: 1000 },
    },
  );
  world.run(seconds);
  return world;
}

test('shards have one owner, and machines equal states, while servers fail', async () => {
  await runWorlds(simulate, 2, [
    'shards handed over',
    'shard taken from a living owner',
    'machine saved',
    'machine overtaken by a trim',
  ]);
});

test.run();
