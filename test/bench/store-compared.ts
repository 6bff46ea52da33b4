/**
 * The benchmarks of `make bench-store` that compare systems, with a million keys of 256 bytes.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Cluster, ClusterServer } from './peers/cluster.ts';
import {
  type Benchmark,
  connectTo,
  type Figure,
  type KeysClient,
  longestWait,
  peakMemory,
  putRate,
  type Run,
  restart,
  writeAll,
} from './store-load.ts';

const valueBytes = 256;

/** A running cluster, a client of its leader, and the keys to write. */
interface Stage extends Run {
  readonly cluster: Cluster;
  readonly leader: ClusterServer;
  readonly client: KeysClient;
  readonly data: { readonly keys: number; readonly valueBytes: number };
}

/** Measures on a new cluster, and removes it. */
function onCluster(
  servers: number,
  measure: (stage: Stage) => Promise<readonly Figure[]>,
): Benchmark['measure'] {
  return async (run) => {
    const cluster = await run.contender.cluster(servers);
    run.scene.atEnd(() => cluster.stop());
    await cluster.start();
    await cluster.level();
    const leader = await cluster.leader();
    const client = await connectTo(run.contender, leader);
    const data = { keys: Math.ceil(1_000_000 * run.scale), valueBytes };
    const figures = await measure({ ...run, cluster, leader, client, data });
    await client.close();
    await cluster.stop();
    return figures;
  };
}

async function memory({ cluster, client, data }: Stage): Promise<readonly Figure[]> {
  using peak = peakMemory(cluster.servers);
  await writeAll(client, data);
  const filled = peak.take();
  await writeAll(client, data, 'scattered');
  await cluster.level();
  return [
    { what: 'peak of anonymous memory, new keys', value: filled, unit: 'MiB', most: 300 },
    { what: 'the same, each key rewritten', value: peak.take(), unit: 'MiB', most: 300 },
  ];
}

async function restarted({ contender, leader, client, data }: Stage): Promise<readonly Figure[]> {
  await writeAll(client, data);
  await writeAll(client, data, 'scattered');
  await leader.end('SIGKILL');
  await client.close();
  return [await restart(contender, leader)];
}

async function puts({ cluster, client, data, scale }: Stage): Promise<readonly Figure[]> {
  const millis = Math.max(1000, 20_000 * scale);
  const few = await putRate(client, { keys: 1000, valueBytes }, millis);
  await writeAll(client, data);
  await cluster.level();
  const many = await putRate(client, data, millis);
  return [
    { what: 'puts at 1,000 keys', value: few, unit: '/s' },
    { what: 'puts at all keys', value: many, unit: '/s' },
  ];
}

async function deletion(stage: Stage): Promise<readonly Figure[]> {
  const { contender, cluster, leader, client, data, scale } = stage;
  await writeAll(client, data);
  await cluster.level();
  const other = await connectTo(contender, leader);
  const value = new Uint8Array(valueBytes);
  const waits = (work: Promise<unknown>): Promise<readonly [number, number, number]> =>
    Promise.all([
      longestWait(() => other.put(0, value), work),
      longestWait(() => other.get(0, true), work),
      longestWait(() => other.get(0, false), work),
    ]);
  // The first seconds still have the work that the filling has left.
  const millis = Math.max(1000, 10_000 * scale);
  await waits(sleep(millis / 2));
  const usual = Math.max(...(await waits(sleep(millis))));
  // Servers remove the rows after they have answered.
  const deleted = Promise.resolve(client.directory.clear?.()).then(() => sleep(3 * millis));
  const [writer, reader, stale] = await waits(deleted);
  await other.close();
  return [
    { what: 'longest wait of a writer', value: writer, unit: 'ms', most: 50 },
    { what: 'of a linearizable reader', value: reader, unit: 'ms', most: 50 },
    { what: 'of a stale reader', value: stale, unit: 'ms', most: 50 },
    { what: 'of any of them before the deletion', value: usual, unit: 'ms' },
  ];
}

/** By their names in ONLY. */
export const compared: Readonly<Record<string, Benchmark>> = {
  memory: {
    title: 'Three servers with a million keys, each rewritten',
    diskBytes: 8e9,
    work: 'rewrite',
    measure: onCluster(3, memory),
  },
  restart: {
    title: 'One server with a million keys is killed after its last write',
    diskBytes: 3e9,
    work: 'rewrite',
    measure: onCluster(1, restarted),
  },
  puts: {
    title: 'Puts on three servers, at 1,000 keys and at a million',
    diskBytes: 8e9,
    work: 'put',
    measure: onCluster(3, puts),
  },
  deletion: {
    title: 'Other clients of three servers, while a million keys are deleted',
    diskBytes: 8e9,
    work: 'clear',
    measure: onCluster(3, deletion),
  },
};
