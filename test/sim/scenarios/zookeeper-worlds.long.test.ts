/**
 * Small worlds in which clients of ZooKeeper are busy. They reach the mistakes of the front end
 * much sooner than drawn worlds, so they kill its mutants (zookeeper-mutants.ts).
 */
// time limit: 600 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sample } from '../../soak.ts';
import { blockWays } from '../faults/network-faults.ts';
import { Marks } from '../marks.ts';
import { type FaultClass, overlapClass, zooKeeperClass } from '../swarm.ts';
import { World } from '../world.ts';
import { calmSwarm } from './many-servers.ts';
import { withSeed } from './small-worlds.ts';

const servers = 3;
const seconds = 25;

/** The faults of the worlds, in turn. */
const mixes: readonly (readonly FaultClass[])[] = [
  ['crash', 'restart', 'leadercut', 'break'],
  ['power', 'partition', 'oneway', 'pause'],
];

async function simulate(
  seed: number,
  faults: readonly FaultClass[],
  direct: (world: World) => void = () => {},
): Promise<Marks> {
  const calm = calmSwarm(servers);
  // Slow answers leave many writes under way when a fault strikes.
  const latencyMillisSpread = faults.length === 0 ? 5 : 40;
  const world = new World(
    { seed, seconds, servers, without: new Set(), traceLines: 0 },
    {
      ...calm,
      faults: new Set([zooKeeperClass, overlapClass, ...faults]),
      faultEveryMillis: 1500,
      network: { ...calm.network, latencyMillisSpread },
      workload: { ...calm.workload, pauseMillis: 60 },
    },
  );
  direct(world);
  await withSeed(seed, () => world.run(seconds));
  return world.marks;
}

test('clients of ZooKeeper get what they are promised, while servers fail', async () => {
  const marks = new Marks();
  for (let seed = 1; seed <= sample(4, 100); seed++) {
    marks.add((await simulate(seed, mixes[seed % mixes.length] ?? [])).entries());
  }
  // A write of an old connection is rare, unless the server that still has it stays alive.
  for (let seed = 1; seed <= sample(2, 20); seed++) {
    marks.add((await simulate(seed, ['break'])).entries());
  }
  const wanted = [
    'zookeeper session lost',
    'zookeeper connection lost',
    'zookeeper event found after a move',
    'zookeeper write of an old connection',
    'session command repeated',
  ] as const;
  // Which seeds reach a rare event changes with every change of timing, so further worlds run.
  for (let seed = 101; seed <= 130 && wanted.some((mark) => marks.count(mark) === 0); seed++) {
    marks.add((await simulate(seed, mixes[seed % mixes.length] ?? [])).entries());
  }
  for (const mark of wanted) assert.ok(marks.count(mark) > 0, mark);
});

test('without faults, only a silent client loses its connection or its session', async () => {
  const marks = await simulate(1, []);
  assert.ok(marks.count('zookeeper session ended') > 0);
  assert.is(marks.count('zookeeper session lost'), 0);
  assert.is(marks.count('zookeeper connection lost'), 0);
});

/** Cuts off each server from the others in turn, for three seconds. */
function cutOffInTurn({ scheduler, network, hosts }: World): void {
  for (let turn = 0; turn < 6; turn++) {
    scheduler.at(2000 + turn * 3500, null, () => {
      const alone = hosts[turn % servers]?.number ?? 0;
      const others = hosts.map(({ number }) => number).filter((number) => number !== alone);
      const ways = others.flatMap((other) => [[alone, other] as const, [other, alone] as const]);
      scheduler.at(scheduler.nowMillis + 3000, null, blockWays(network, ways));
    });
  }
}

test('a server that is cut off stops answering before its sessions expire', async () => {
  // In only two worlds of three does a session expire while its server still takes calls.
  for (let seed = 1; seed <= 6; seed++) {
    const marks = await simulate(seed, [], cutOffInTurn);
    assert.ok(marks.count('zookeeper connection lost') > 0);
  }
});

test.run();
