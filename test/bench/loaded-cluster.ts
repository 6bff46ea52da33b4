/**
 * A started cluster of one system, and the process that loads it. Both end together, also when
 * their work fails or the run is interrupted.
 */

import type { Scene } from '../demo/scene.ts';
import type { Host } from '../support/process/servers.ts';
import { LoadProcess } from './load-process.ts';
import { type Cluster, type Contender, lookFor } from './peers/cluster.ts';
import {
  type Measuring,
  measurePoint,
  type Point,
  recordBytes,
  type Sample,
  spread,
} from './points.ts';
import { residentMiB } from './process-cost.ts';

/** The loads before the first measured one. */
const warmUps = [spread('', 'mixed', 64), spread('', 'append', 64, { clients: 30 })];

/** Each lasts this long for each server. V8 and the JVM compile code on the same two cores. */
const warmUpSeconds = 2;

type Plan = readonly [Contender, size: number, hosts?: readonly Host[] | undefined];

export class LoadedCluster {
  readonly contender: Contender;
  readonly cluster: Cluster;
  readonly load = new LoadProcess();
  /** Why work with this cluster has failed, one line; null: none has. */
  failure: string | null = null;
  readonly #scene: Scene;
  #isEnded = false;

  private constructor(scene: Scene, contender: Contender, cluster: Cluster) {
    this.#scene = scene;
    this.contender = contender;
    this.cluster = cluster;
  }

  /** Starts a cluster. If that fails, it has a `failure`. */
  static async start(scene: Scene, [contender, size, hosts]: Plan): Promise<LoadedCluster> {
    const loaded = new LoadedCluster(scene, contender, await contender.cluster(size, hosts));
    scene.atEnd(() => loaded[Symbol.asyncDispose]());
    await loaded.attempt(() => loaded.#start());
    return loaded;
  }

  /** Starts a cluster, works with it and ends it. @returns why that failed, or null */
  static async run(scene: Scene, plan: Plan, work: (loaded: LoadedCluster) => Promise<void>) {
    await using loaded = await LoadedCluster.start(scene, plan);
    await loaded.attempt(() => work(loaded));
    return loaded.failure;
  }

  /** Does the work, unless earlier work has failed. A failure ends the cluster. */
  async attempt(work: () => Promise<unknown>): Promise<void> {
    try {
      if (this.failure === null) await work();
    } catch (error) {
      if (this.#scene.isEnding) throw error;
      const { contender, cluster } = this;
      const subject = `${contender.name}, ${cluster.servers.length} servers`;
      this.failure = `${subject}: ${(error as Error).message}`;
      this.#scene.reporter.fail(this.failure, '');
      await this[Symbol.asyncDispose]();
    }
  }

  get pids(): readonly number[] {
    return this.cluster.servers.map(({ pid }) => pid);
  }

  /** The mean memory of a server, MiB; NaN where that is not known. */
  get memory(): number {
    const each = residentMiB(this.pids) ?? [];
    return each.reduce((sum, one) => sum + one, 0) / each.length;
  }

  say(text: string): void {
    this.#scene.reporter.say(`${this.contender.name.padEnd(20)}  ${text}`);
  }

  /** The addresses of the servers, the leader first. */
  async targets(): Promise<readonly string[]> {
    const leader = await this.cluster.leader();
    const others = this.cluster.servers.filter((server) => server !== leader);
    // The followers of the skeleton take no clients.
    const taking = this.contender.system === 'skeleton' ? [] : others;
    return [leader, ...taking].map(({ address }) => address);
  }

  /** Runs loads until the code of all servers and clients is compiled. */
  async warmUp(): Promise<void> {
    // etcd was compiled in advance.
    const seconds = this.contender.system === 'etcd' ? 1 : warmUpSeconds * this.pids.length;
    for (const point of warmUps) {
      if (this.contender.takes(point.operation)) await this.measure(point, seconds);
    }
  }

  async measure(
    point: Point,
    seconds: number,
    warmMillis = 500,
    more?: Pick<Measuring, 'begins' | 'slices'>,
  ): Promise<Sample> {
    const { contender, load, cluster } = this;
    const targets = await this.targets();
    const leader = cluster.servers.find(({ address }) => address === targets[0])?.pid ?? 0;
    const pids = [leader, ...this.pids.filter((pid) => pid !== leader)];
    const { system } = contender;
    return measurePoint(point, { system, targets, pids, load, seconds, warmMillis, ...more });
  }

  /** Puts so many keys with one prefix. */
  async fill(keys: number, valueBytes: number): Promise<void> {
    const place = { system: this.contender.system, targets: await this.targets() };
    await this.load.report({ type: 'fill', keys, recordBytes: valueBytes, ...place }, 'filled');
  }

  async #start(): Promise<void> {
    const { contender, cluster } = this;
    const begunAt = performance.now();
    await cluster.start();
    await firstWrite(contender, cluster);
    const millis = Math.round(performance.now() - begunAt);
    this.say(`${cluster.servers.length} servers took a write after ${millis} ms`);
    await cluster.level();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.load.end();
    await this.cluster.stop();
  }
}

async function firstWrite(contender: Contender, cluster: Cluster): Promise<void> {
  const connect = await contender.connect();
  const targets = cluster.servers.map(({ address }) => address);
  const options = { isTied: false, groupRecordsMax: null, closed: () => {} };
  let tries = 0;
  await lookFor(`a first write to ${contender.name}`, async () => {
    const at = tries++ % targets.length;
    const turned = [...targets.slice(at), ...targets.slice(0, at)];
    const client = await connect({ targets: turned, ...options });
    try {
      await client.append(new Uint8Array(recordBytes));
      return true;
    } finally {
      await client.close();
    }
  });
}
