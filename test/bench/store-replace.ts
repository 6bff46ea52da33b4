/**
 * `make bench-store ONLY=replace`: one of three servers with 1 GB of keys loses its disk, and a new
 * one takes its place. That happens first in an idle cluster, and then under 1,000 puts a second.
 */

import { randomBytes, randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Histogram } from './histogram.ts';
import { OpenLoop } from './loops.ts';
import { type Cluster, type ClusterServer, lookFor } from './peers/cluster.ts';
import { anonymousMiB, cpuSeconds, Peak } from './process-cost.ts';
import { type Benchmark, connectTo, type Figure, type Run, writeAll } from './store-load.ts';

const valueBytes = 1000;

/** etcd compacts its log after 100,000 entries. With larger transactions it would send its whole
 * log to the new server, and no snapshot. */
const transactions = { keysAtOnce: 8, lanes: 128 };

/** A new server that needs longer has failed, milliseconds. */
const catchUpMillisMax = 900_000;

/** A replacement from the start of the new server until it has applied what the leader had
 * applied just before. A read proves nothing, because it may be passed on to the leader. */
interface CatchUp {
  readonly seconds: number;
  /** Of all three servers. */
  readonly cpuSeconds: number;
}

/** A cluster that can replace a server. */
type Replacing = Required<Cluster>;

/** Replaces a follower. @param meanwhile runs a load until the new server has caught up */
async function replaceFollower(
  cluster: Replacing,
  meanwhile: (caughtUp: Promise<unknown>) => Promise<unknown>,
): Promise<CatchUp> {
  const leader = await cluster.leader();
  const old = cluster.servers.find((server) => server !== leader) as ClusterServer;
  const cpuOf = (servers: Cluster['servers']): number => {
    return cpuSeconds(servers.map(({ pid }) => pid)) ?? Number.NaN;
  };
  const look = async (): Promise<true | null> => {
    await sleep(250);
    const { appliedIndex } = await cluster.progress(leader);
    return (await cluster.progress(old)).appliedIndex >= appliedIndex ? true : null;
  };
  let result = { seconds: Number.NaN, cpuSeconds: Number.NaN };
  await cluster.replace(old, () => {
    const begunAt = performance.now();
    const cpuBefore = cpuOf(cluster.servers.filter(({ address }) => address !== old.address));
    const caughtUp = lookFor('the new server catches up', look, catchUpMillisMax).then(() => {
      const seconds = (performance.now() - begunAt) / 1000;
      result = { seconds, cpuSeconds: cpuOf(cluster.servers) - cpuBefore };
    });
    return meanwhile(caughtUp);
  });
  return result;
}

async function measure({ scene, contender, scale }: Run): Promise<readonly Figure[]> {
  const cluster = (await contender.cluster(3)) as Replacing;
  scene.atEnd(() => cluster.stop());
  await cluster.start();
  await cluster.level();
  const client = await connectTo(contender, await cluster.leader());
  const keys = Math.ceil(1_000_000 * scale);
  await writeAll(client, { keys, valueBytes, ...transactions });
  await cluster.level(catchUpMillisMax);
  scene.reporter.say('filled');
  const term = async () => (await cluster.progress(await cluster.leader())).term;
  const termBefore = await term();
  using peak = new Peak(() => Math.max(...cluster.servers.map(({ pid }) => anonymousMiB(pid))));
  const idle = await replaceFollower(cluster, (caughtUp) => caughtUp);
  scene.reporter.say('replaced while idle');
  const value = randomBytes(valueBytes);
  const puts = new OpenLoop([() => client.directory.put(randomInt(keys), value)], 1000);
  const [before, during] = [new Histogram(), new Histogram()];
  const millis = Math.max(1000, 20_000 * scale);
  await puts.run(millis / 2, null);
  await puts.run(millis, before);
  const loaded = await replaceFollower(cluster, (work) => puts.during(work, during));
  const elections = (await term()) - termBefore;
  const [usual, slowed] = [before.at(0.99) / 1000, during.at(0.99) / 1000];
  const figures = [
    { what: 'until it has caught up, idle', value: idle.seconds, unit: 's', timesEtcdMax: 2 },
    { what: 'CPU time of all servers meanwhile', value: idle.cpuSeconds, unit: 's' },
    { what: 'under 1,000 puts a second', value: loaded.seconds, unit: 's', timesEtcdMax: 2 },
    { what: 'p99 of the puts before', value: usual, unit: 'ms' },
    { what: 'p99 meanwhile', value: slowed, unit: 'ms' },
    { what: 'their ratio', value: slowed / usual, unit: 'times', most: 2 },
    { what: 'elections', value: elections, unit: 'terms', most: 0 },
    { what: 'peak of anonymous memory', value: peak.take(), unit: 'MiB', most: 512 },
  ];
  await client.close();
  await cluster.stop();
  return figures;
}

export const replace: Benchmark = {
  title: 'One of three servers with 1 GB of keys is replaced',
  diskBytes: 14e9,
  work: 'replace',
  measure,
};
