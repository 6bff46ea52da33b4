/**
 * What the benchmarks of `make bench-store` share: their shape, and the loads that fill a store.
 */

import { randomBytes, randomInt } from 'node:crypto';
import type { Scene } from '../demo/scene.ts';
import { Histogram } from './histogram.ts';
import type { DirectoryCalls, LoadClient } from './load-client.ts';
import { ClosedLoop, OpenLoop, type Operate } from './loops.ts';
import { type Contender, lookFor, type Work } from './peers/cluster.ts';
import { anonymousMiB, Peak } from './process-cost.ts';

/** A result, and its goal if it has one. */
export interface Figure {
  readonly what: string;
  readonly value: number;
  readonly unit: string;
  readonly most?: number;
  readonly timesEtcdMax?: number;
}

/** One run of a benchmark. */
export interface Run {
  readonly scene: Scene;
  readonly contender: Contender;
  /** 1: the real sizes and times. */
  readonly scale: number;
}

/** One goal. */
export interface Benchmark {
  readonly title: string;
  /** The most that it writes at the real size. */
  readonly diskBytes: number;
  /** It compares the systems that take this work; null: it measures only this build, once. */
  readonly work: Work | null;
  measure(run: Run): Promise<readonly Figure[]>;
}

/** A client that has the calls for many keys. */
export type KeysClient = LoadClient & { readonly directory: DirectoryCalls };

/** The keys to write. */
interface Filling {
  readonly keys: number;
  readonly valueBytes: number;
  /** Keys in a transaction. @default etcd's limit */
  readonly keysAtOnce?: number;
  /** Transactions in progress. */
  readonly lanes?: number;
}

/** A prime. Multiples of it visit all numbers below a smaller one, in no order. */
export const stride = 100_000_007;

/** Connects to the first of the servers, and stays there. */
export async function connectTo(
  contender: Contender,
  ...servers: readonly { readonly address: string }[]
): Promise<KeysClient> {
  const targets = servers.map(({ address }) => address);
  const connect = await contender.connect();
  const client = await connect({ targets, isTied: true, groupRecordsMax: null, closed: () => {} });
  return client as KeysClient;
}

/** Writes each of the keys once. `scattered`: in no order. */
export async function writeAll(
  { directory }: KeysClient,
  { keys, valueBytes, keysAtOnce = 128, lanes = 8 }: Filling,
  order: 'ascending' | 'scattered' = 'ascending',
): Promise<void> {
  const value = randomBytes(valueBytes);
  const keyAt = (at: number): number => (order === 'ascending' ? at : (at * stride) % keys);
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < keys) {
      const length = Math.min(keysAtOnce, keys - next);
      const batch = Array.from({ length }, () => keyAt(next++));
      await directory.putAll(batch, value);
    }
  };
  await Promise.all(Array.from({ length: lanes }, lane));
}

/** Puts random keys with 64 puts in progress, after a warm-up. @returns puts a second */
export async function putRate(
  { directory }: KeysClient,
  { keys, valueBytes }: { readonly keys: number; readonly valueBytes: number },
  millis: number,
): Promise<number> {
  const value = randomBytes(valueBytes);
  const loop = new ClosedLoop(Array(64).fill(() => directory.put(randomInt(keys), value)));
  const histogram = new Histogram();
  await loop.run(millis / 4, null);
  await loop.run(millis, histogram);
  await loop.end();
  return histogram.count / (millis / 1000);
}

/** Begins an operation every 5 ms until the work ends. @returns the longest wait, milliseconds */
export async function longestWait(operate: Operate, work: Promise<unknown>): Promise<number> {
  const histogram = new Histogram();
  await new OpenLoop([operate], 200).during(work, histogram);
  return histogram.max / 1000;
}

/** Samples the anonymous memory of the largest of the servers, MiB. */
export function peakMemory(servers: readonly { readonly pid: number | undefined }[]): Peak {
  return new Peak(() => Math.max(...servers.map(({ pid }) => anonymousMiB(pid ?? 0))));
}

/** Starts a killed server. @returns the time until it has answered a linearizable read */
export async function restart(
  contender: Contender,
  server: { readonly address: string; start(): Promise<unknown> },
): Promise<Figure> {
  const begunAt = performance.now();
  await server.start();
  const readAt = await lookFor('the first read', async () => {
    const client = await connectTo(contender, server);
    try {
      await client.get(0, true);
      return performance.now();
    } finally {
      await client.close();
    }
  });
  const value = (readAt - begunAt) / 1000;
  return { what: 'restart after kill -9, to the first read', value, unit: 's', most: 2 };
}
