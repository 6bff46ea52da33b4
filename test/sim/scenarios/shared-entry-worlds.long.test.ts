/**
 * Small worlds in which many clients write at once while servers fail, so that their writes share
 * log entries, and some of those are rejected or repeated. Drawn worlds have too few clients for
 * that.
 */
// time limit: 600 s

import { test } from 'uvu';
import { World } from '../world.ts';
import { dataCentreSwarm } from './many-servers.ts';
import { runWorlds } from './small-worlds.ts';

const servers = 3;
const seconds = 5;

function simulate(seed: number): World {
  const calm = dataCentreSwarm(servers);
  const world = new World(
    { seed, seconds, servers, without: new Set(), traceLines: 0 },
    {
      ...calm,
      clients: 12,
      faults: new Set(['crash', 'restart', 'break', 'pause']),
      faultEveryMillis: 700,
      snapshotEntries: 200,
      // Slow disks keep the writes of many sessions in progress, so that new ones wait together.
      disk: { ...calm.disk, syncMillisSpread: 60 },
      workload: {
        ...calm.workload,
        pauseMillis: 60,
        streams: 2,
        ruledStreams: 1,
        inflightCommandsMax: 8,
        preferLeader: true,
      },
    },
  );
  world.run(seconds);
  return world;
}

test('a write keeps its own result and its records in an entry that it shares', async () => {
  await runWorlds(simulate, 2, [
    'sessions shared an entry',
    'append followed a failed one in its entry',
    'session command repeated',
  ]);
});

test.run();
