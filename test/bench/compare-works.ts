/**
 * The measurements of the comparison that are more than a steady load.
 */

import { setTimeout } from 'node:timers/promises';
import { nowMicros } from './load-messages.ts';
import { LoadProcess } from './load-process.ts';
import type { LoadedCluster } from './loaded-cluster.ts';
import { type Figures, figuresOf, medianOf, recordBytes, spread } from './points.ts';
import { anonymousMiB, cpuSeconds, Peak } from './process-cost.ts';
import { connectBuilt } from './quorate-client.ts';
import { fill, followAll, readAll } from './storage-records.ts';

const million = 1_000_000;

/** A new cluster compiles code and collects garbage for a while. Then its idle time is measured. */
const idleSeconds = { before: 30, measured: 15 };

/** How often the leader is killed in each round. */
const kills = 3;

/** The cluster for `leave` and `restart`. */
export const crowded = { servers: 3, prepare: (loaded: LoadedCluster) => loaded.warmUp() };

/** After a fill, both systems need about this many rounds of `kubernetes` to settle. */
const settlingRounds = 4;

/** The cluster for `kubernetes`, with a million objects of 1 KB. */
export const withObjects = {
  isSlow: true,
  prepare: async (loaded: LoadedCluster): Promise<void> => {
    await loaded.fill(million, 1024);
    for (let round = 0; round < settlingRounds; round++) await kubernetes(loaded);
  },
};

/** Latency of updates, with lists, watches, leases and a compaction beside them. */
export async function kubernetes(loaded: LoadedCluster): Promise<Figures> {
  const point = spread('', 'kubernetes', 3, { beginsPerSecond: 200 });
  using memory = new Peak(() => Math.max(...loaded.pids.map(anonymousMiB)), 250);
  const sample = await loaded.measure(point, 25);
  const cpuPercent = ((sample.serverMicros ?? Number.NaN) * sample.perSecond) / 3 / 10_000;
  return { ...figuresOf(sample, point), cpuPercent, memoryMiB: memory.take() };
}

/** The 99th percentile of a steady client: beside 1,000 idle ones, and while they all leave. */
export function leave(loaded: LoadedCluster): Promise<Figures> {
  return withCrowd(loaded, 0, async (crowd) => {
    const point = spread('', 'append', 3, { beginsPerSecond: 500 });
    const before = await loaded.measure(point, 2, 2000);
    let left: Promise<unknown> = Promise.resolve();
    const during = await loaded.measure(point, 2, 500, {
      begins: () => {
        left = crowd.report({ type: 'leave' }, 'left');
      },
    });
    await left;
    return { p99Before: before.p99 / 1000, p99: during.p99 / 1000 };
  });
}

/** Kills all servers under 1,000 clients, and starts them. Measures from that start until each
 * client has the answer to a write that it began afterwards. */
export function restart(loaded: LoadedCluster): Promise<Figures> {
  return withCrowd(loaded, 5, async (crowd) => {
    const { cluster } = loaded;
    await setTimeout(3000);
    await Promise.all(cluster.servers.map((server) => server.end('SIGKILL')));
    const atMicros = nowMicros();
    const [resumed] = await Promise.all([
      crowd.report({ type: 'restarted', atMicros }, 'resumed'),
      cluster.start(),
    ]);
    return { seconds: (resumed.atMicros - atMicros) / million };
  });
}

/** Runs work beside 1,000 clients in a process of their own. */
async function withCrowd(
  loaded: LoadedCluster,
  writesPerSecond: number,
  work: (crowd: LoadProcess) => Promise<Figures>,
): Promise<Figures> {
  const crowd = new LoadProcess();
  try {
    const place = { system: loaded.contender.system, targets: await loaded.targets(), recordBytes };
    await crowd.report({ type: 'crowd', clients: 1000, writesPerSecond, ...place }, 'gathered');
    return await work(crowd);
  } finally {
    await crowd.finish();
  }
}

/** CPU and memory of a new server without clients. */
export async function idle(loaded: LoadedCluster): Promise<Figures> {
  const { pids } = loaded;
  await setTimeout(1000 * idleSeconds.before);
  const before = cpuSeconds(pids) ?? Number.NaN;
  await setTimeout(1000 * idleSeconds.measured);
  const seconds = (cpuSeconds(pids) ?? Number.NaN) - before;
  const cpuPercent = (100 * seconds) / idleSeconds.measured / pids.length;
  return { cpuPercent, memoryMiB: loaded.memory };
}

/** The time from a kill of the leader to the next write, and the longest pause at a clean stop. */
export async function failover(loaded: LoadedCluster): Promise<Figures> {
  const times: number[] = [];
  while (times.length < kills) times.push((await loseLeader(loaded, 'SIGKILL')).resumedMillis);
  const { gapMillis } = await loseLeader(loaded, 'SIGTERM');
  return { killedMillis: medianOf(times), stoppedMillis: gapMillis };
}

/** Ends the leader under a light load, waits for the next write, and starts the server again. */
async function loseLeader(loaded: LoadedCluster, signal: 'SIGKILL' | 'SIGTERM') {
  const { contender, cluster, load } = loaded;
  const leader = await cluster.leader();
  const targets = await loaded.targets();
  const { system } = contender;
  await load.report({ type: 'pace', system, targets, everyMillis: 5, recordBytes }, 'paced');
  // The end is to meet every phase of the heartbeats, and a client that has found the leader.
  await setTimeout(300 + Math.random() * 200);
  const atMicros = nowMicros();
  const ended = leader.end(signal);
  const resumed = await load.report({ type: 'killed', atMicros }, 'resumed');
  await ended;
  const { gapMicros } = await load.report({ type: 'stop' }, 'stopped');
  await leader.start();
  await cluster.level();
  return { resumedMillis: (resumed.atMicros - atMicros) / 1000, gapMillis: gapMicros / 1000 };
}

/** How fast `read` and `follow` return a million records. */
export async function stream(loaded: LoadedCluster): Promise<Figures> {
  const client = await connectBuilt({ targets: await loaded.targets(), timeoutMillis: 60_000 });
  await fill(client, million);
  const rateOf = async (read: typeof readAll): Promise<number> => {
    // The first pass has its code compiled.
    await read(client, million);
    const begunAt = performance.now();
    await read(client, million);
    return (million * recordBytes) / 1000 / (performance.now() - begunAt);
  };
  const figures = { readMBs: await rateOf(readAll), followMBs: await rateOf(followAll) };
  await client.close();
  return figures;
}
