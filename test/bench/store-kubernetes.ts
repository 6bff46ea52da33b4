/**
 * The benchmark of `make bench-store` in which Kubernetes' API server keeps 100,000 objects of 4 KB
 * on three servers. Its clients update, read, list and watch at a fixed rate: first without faults,
 * then while the leader is killed, then while a server is replaced. At last the API server starts
 * again and loads everything. A lost or repeated event, or a wrong object, fails the benchmark.
 */

import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { ApiServer } from '../compat/api-server.ts';
import { Histogram } from './histogram.ts';
import { Objects } from './kubernetes-objects.ts';
import { OpenLoop } from './loops.ts';
import { type Cluster, clusterDirectory, lookFor, PeerProgram } from './peers/cluster.ts';
import { cpuSeconds, Peak, residentMiB } from './process-cost.ts';
import { type Benchmark, type Figure, peakMemory, type Run } from './store-load.ts';

/** Calls a second. */
const rates = { update: 100, get: 100, list: 1 } as const;
const calls = ['update', 'get', 'list'] as const;

/** The default is five minutes. With this, the store is compacted several times during a run. */
const flags = { 'etcd-compaction-interval': '30s' };

type Latencies = Record<(typeof calls)[number] | 'event', Histogram>;

export const kubernetes: Benchmark = {
  title: "Kubernetes' API server with 100,000 objects of 4 KB",
  diskBytes: 6e9,
  work: 'replace',
  measure: async (run) => {
    run.scene.reporter.say(versionOfApiServer());
    const cluster = await run.contender.cluster(3);
    const directory = clusterDirectory(run.contender.system);
    const addresses = cluster.servers.map(({ address }) => address);
    const server = await ApiServer.prepare(directory, addresses, flags);
    const program = new PeerProgram(directory, server.command);
    const stop = async (): Promise<void> => {
      await Promise.all([program.end('SIGKILL'), cluster.stop()]);
      fs.rmSync(directory, { recursive: true, force: true });
    };
    run.scene.atEnd(stop);
    await cluster.start();
    await cluster.level();
    const figures = await measure(run, cluster, server, program).catch((error: Error) => {
      throw new Error(`${error.message}\nThe API server's last lines:\n${program.tail()}`);
    });
    await stop();
    return figures;
  },
};

function versionOfApiServer(): string {
  try {
    return execFileSync('kube-apiserver', ['--version'], { encoding: 'utf8' }).trim();
  } catch {
    throw new Error('kube-apiserver is missing: run bin/install-tools.sh bench');
  }
}

async function measure(
  { scale, scene: { reporter } }: Run,
  cluster: Cluster,
  server: ApiServer,
  program: PeerProgram,
): Promise<readonly Figure[]> {
  const pids = (): number[] => cluster.servers.map(({ pid }) => pid);
  using anonymous = peakMemory(cluster.servers);
  using resident = new Peak(() => Math.max(...(residentMiB(pids()) ?? [0])));
  const count = Math.ceil(100_000 * scale);
  const objects = new Objects(server, count);
  await start(server, program);
  reporter.say(`creating ${count} objects`);
  const createSeconds = await secondsOf(() => objects.create());
  await objects.watch();
  const millis = Math.max(3000, 30_000 * scale);
  reporter.say('a steady load');
  await loadDuring(objects, sleep(millis / 3));
  const [cpuBefore, begunAt] = [cpuSeconds(pids()) ?? Number.NaN, performance.now()];
  const steady = await loadDuring(objects, sleep(millis));
  const cpuMillis = ((cpuSeconds(pids()) ?? Number.NaN) - cpuBefore) * 1000;
  const cpu = (100 * cpuMillis) / (performance.now() - begunAt) / cluster.servers.length;
  reporter.say('the leader is killed');
  const killed = await loadDuring(objects, killLeader(cluster, millis / 6));
  reporter.say('a server is replaced');
  const replacing = secondsOf(() => replaceFollower(cluster));
  const replaced = await loadDuring(objects, replacing);
  await objects.checkWatches();
  reporter.say('the API server starts again');
  await program.end('SIGKILL');
  const startSeconds = await secondsOf(() => start(server, program));
  await objects.checkList();
  return [
    { what: 'objects created', value: count / createSeconds, unit: '/s' },
    ...Object.entries(steady).flatMap(([call, histogram]) => [
      inMillis(`${call}: median`, histogram.at(0.5)),
      inMillis(`${call}: p99`, histogram.at(0.99)),
    ]),
    { what: 'CPU of a server meanwhile', value: cpu, unit: '%' },
    inMillis('leader killed and restarted: update, p99', killed.update.at(0.99)),
    inMillis('leader killed and restarted: longest call', longestOf(killed)),
    { what: 'a server is replaced', value: await replacing, unit: 's' },
    inMillis('meanwhile: update, p99', replaced.update.at(0.99)),
    inMillis('meanwhile: longest call', longestOf(replaced)),
    { what: 'calls that failed and were repeated', value: objects.failedCalls, unit: '' },
    { what: 'a new API server has loaded all objects', value: startSeconds, unit: 's' },
    { what: 'peak of anonymous memory of a server', value: anonymous.take(), unit: 'MiB' },
    { what: 'the same with mapped files', value: resident.take(), unit: 'MiB' },
  ];
}

/** Resolves when the API server has all ConfigMaps in its cache. */
async function start(server: ApiServer, program: PeerProgram): Promise<void> {
  program.start();
  // A watch is refused until the cache is filled.
  const watch = '/api/v1/namespaces/default/configmaps?watch=1';
  await lookFor('the API server', async () => {
    await sleep(100);
    if ((await server.statusOf('/readyz')) !== 200) return null;
    return (await server.call(watch)).destroy().statusCode === 200 ? true : null;
  });
}

/** Runs the load until the work ends. */
async function loadDuring(objects: Objects, work: Promise<unknown>): Promise<Latencies> {
  const [update, get, list] = [new Histogram(), new Histogram(), new Histogram()];
  const latencies = { update, get, list, event: new Histogram() };
  objects.eventDelays = latencies.event;
  const loads = calls.map((call) => {
    return new OpenLoop([() => objects[call]()], rates[call]).during(work, latencies[call]);
  });
  await Promise.all(loads);
  return latencies;
}

/** Kills the leader, and starts it again after a while. */
async function killLeader(cluster: Cluster, awayMillis: number): Promise<void> {
  const leader = await cluster.leader();
  await leader.end('SIGKILL');
  await sleep(awayMillis);
  await leader.start();
  await cluster.level();
  // The API server takes some seconds to connect to it again.
  await sleep(awayMillis);
}

async function replaceFollower(cluster: Cluster): Promise<void> {
  const leader = await cluster.leader();
  const follower = cluster.servers.find((server) => server !== leader);
  if (follower === undefined || cluster.replace === undefined) throw new Error('no replacement');
  await cluster.replace(follower);
}

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const begunAt = performance.now();
  await work();
  return (performance.now() - begunAt) / 1000;
}

function longestOf(latencies: Latencies): number {
  return Math.max(...calls.map((call) => latencies[call].max));
}

function inMillis(what: string, micros: number): Figure {
  return { what, value: micros / 1000, unit: 'ms' };
}
