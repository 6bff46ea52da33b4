/**
 * Small, busy worlds whose stores are damaged, fill up and lose power, while clients delete, list
 * and compact many keys. They reach these paths much sooner than drawn worlds.
 */
// time limit: 600 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sample } from '../../soak.ts';
import { inMacroTask } from '../env/scheduler.ts';
import { Marks } from '../marks.ts';
import { etcdClass, type FaultClass, storeRotClass, zooKeeperClass } from '../swarm.ts';
import { World } from '../world.ts';
import { calmSwarm } from './many-servers.ts';
import { withSeed } from './small-worlds.ts';

const servers = 5;
const seconds = 12;

/** A mutant gets all worlds of the soak: which of them finds it changes with the code. */
const worlds = sample(process.env['MUTANT'] === undefined ? 3 : 30, 30);

/** The faults of the worlds, in turn. */
const mixes: readonly (readonly FaultClass[])[] = [
  ['power', 'diskfull', 'slowdisk'],
  ['crash', 'restart', etcdClass],
  ['power', 'diskfail', zooKeeperClass],
];

function simulate(seed: number): World {
  const calm = calmSwarm(servers);
  const work = { hasBulkWork: true, hasLeases: true, hasWatches: true, ruledStreams: 1 };
  const world = new World(
    { seed, seconds, servers, without: new Set(), traceLines: 0 },
    {
      ...calm,
      faults: new Set([storeRotClass, ...(mixes[seed % mixes.length] ?? [])]),
      tickMillis: 100,
      faultEveryMillis: 1500,
      segmentBytesMax: 8192,
      snapshotEntries: 20,
      laggardBytesMax: 0,
      scrubBytesPerSecond: 200_000,
      checkpoints: { idleMillis: 500, unwrittenBytesMax: 8192 },
      keySizes: { sectionKeys: 4, blockBytes: 100, commandKeys: 1, deletionKeys: 1 },
      // Followers often apply entries that are not on their own disk yet.
      disk: { ...calm.disk, syncMillisSpread: 20 },
      workload: { ...calm.workload, ...work, pauseMillis: 150 },
    },
  );
  world.run(seconds);
  return world;
}

test('no answer is wrong and every member recovers, whatever happens to the stores', async () => {
  const marks = new Marks();
  for (let seed = 1; seed <= worlds; seed++) {
    const world = await withSeed(seed, () => simulate(seed));
    marks.add(world.marks.entries());
  }
  const wanted = [
    'member stopped for its damaged store',
    'log compacted',
    'snapshot of another installed',
    'large deletion',
    'large lease ended',
    'tombstone swept',
    'sweeper waited for a reader',
    'list went on at a compacted revision',
  ] as const;
  for (const mark of wanted) assert.ok(marks.count(mark) > 0, mark);
});

test('a single server builds a new store from its log, if that is complete', async () => {
  const options = { seed: 1, seconds: 200, servers: 1, without: new Set<never>(), traceLines: 0 };
  const swarm = { ...calmSwarm(1), snapshotEntries: 20, faults: new Set([storeRotClass] as const) };
  const world = new World(options, swarm);
  await inMacroTask(() => world.run(options.seconds));
  assert.ok(world.marks.count('store lost beside a complete log') >= 10);
});

test.run();
