/**
 * Small worlds in which clients of etcd are busy, and servers fail often. They reach the mistakes
 * of a front end much sooner than drawn worlds, so they kill its mutants (etcd-mutants.ts).
 */
// time limit: 600 s

import { test } from 'uvu';
import {
  etcdClass,
  type FaultClass,
  overlapClass,
  restoreClass,
  usersClass,
  zooKeeperClass,
} from '../swarm.ts';
import { World } from '../world.ts';
import { calmSwarm } from './many-servers.ts';
import { runWorlds } from './small-worlds.ts';

const servers = 3;
const seconds = 30;

/** The faults of the worlds, in turn. */
const mixes: readonly (readonly FaultClass[])[] = [
  ['crash', 'restart', 'leadercut', 'break'],
  ['power', 'partition', 'oneway', 'transfer', usersClass, zooKeeperClass, restoreClass],
];

function simulate(seed: number): World {
  const calm = calmSwarm(servers);
  const world = new World(
    { seed, seconds, servers, without: new Set(), traceLines: 0 },
    {
      ...calm,
      faults: new Set([etcdClass, overlapClass, ...(mixes[seed % mixes.length] ?? [])]),
      faultEveryMillis: 1500,
      // Servers start from snapshots, and those that were away get one.
      snapshotEntries: 200,
      laggardBytesMax: 0,
      // Slow answers leave many writes under way when a fault strikes.
      network: { ...calm.network, latencyMillisSpread: 40 },
      disk: { ...calm.disk, syncMillisSpread: 40 },
      workload: { ...calm.workload, pauseMillis: 80, keys: 3, timeoutMillis: 10_000 },
    },
  );
  world.run(seconds);
  return world;
}

test('clients of etcd get what they are promised, while servers fail', async () => {
  await runWorlds(simulate, 4, [
    'etcd watch resumed',
    'etcd watch overtaken by a compaction',
    'etcd lock passed on',
    'writes of a session shared an entry',
    'etcd watch lost its permission',
    'native reader lost its permission',
    'zookeeper guest denied',
    'zookeeper guest disconnected',
    'session command repeated',
    'lease expired',
  ]);
});

test.run();
