/**
 * Small worlds in which a fleet shares shards and a state machine, and servers fail often. They
 * kill the mutants of fleet-mutants.ts.
 */
// time limit: 600 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sample } from '../../soak.js';
import { inMacroTask } from '../env/scheduler.js';
import { Marks } from '../marks.js';
import { type FaultClass, fleetClass } from '../swarm.js';
import { World } from '../world.js';
import { calmSwarm } from './many-servers.js';

const servers = 3;
const seconds = 40;

const worldsMax = 30;

/** A mutant gets all worlds of the soak: which of them finds it changes with the code. */
const worlds = sample(process.env['MUTANT'] === undefined ? 2 : worldsMax, worldsMax);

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
  const marks = new Marks();
  const wanted = [
    'shards handed over',
    'shard taken from a living owner',
    'machine saved',
    'machine overtaken by a trim',
  ] as const;
  const isMissing = (): boolean => wanted.some((mark) => marks.count(mark) === 0);
  for (let seed = 1; seed <= worlds || (isMissing() && seed <= worldsMax); seed++) {
    const world = await inMacroTask(() => simulate(seed)).catch((error: Error) => {
      throw new Error(`seed ${seed}: ${error.message}`, { cause: error });
    });
    marks.add(world.marks.entries());
  }
  for (const mark of wanted) assert.ok(marks.count(mark) > 0, mark);
});

test.run();
