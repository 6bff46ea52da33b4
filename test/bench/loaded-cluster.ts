/**
 * A started cluster of one system, and the process that loads it. Both end together, also when
 * their work fails or the run is interrupted.
 */

import type { Scene } from '../demo/scene.ts';
import type { Host } from '../support/process/servers.ts';
import { LoadProcess } from './load-process.ts';
import { type Cluster, type Contender, lookFor } from './peers/cluster.ts';
import { measurePoint, type Point, recordBytes, type Sample, spread } from './points.ts';
import { residentMiB } from './process-cost.ts';

/** The loads before the first measured one. */
const warmUps = [spread('', 'mixed', 64), spread('', 'append', 64, { clients: 30 })];

/** Each lasts this long for each server. V8 and the JVM compile code on the same two cores. */
const warmUpSeconds = 2;

export class LoadedCluster {
  readonly contender: Contender;
  readonly cluster: Cluster;
  readonly load = new LoadProcess();
  readonly #scene: Scene;
  #isEnded = false;

  private constructor(scene: Scene, contender: Contender, cluster: Cluster) {
    this.#scene = scene;
    this.contender = contender;
    this.cluster = cluster;
  }

  /** Starts a cluster, works with it and ends it. @returns why that failed, or null */
  static async run(
    scene: Scene,
    [contender, size, hosts]: readonly [Contender, number, (readonly Host[] | undefined)?],
    work: (loaded: LoadedCluster) => Promise<void>,
  ): Promise<string | null> {
    const loaded = new LoadedCluster(scene, contender, await contender.cluster(size, hosts));
    try {
      scene.atEnd(() => loaded.#end());
      await loaded.#start();
      await work(loaded);
      return null;
    } catch (error) {
      if (scene.isEnding) throw error;
      const reason = `${contender.name}, ${size} servers: ${(error as Error).message}`;
      scene.reporter.fail(reason, '');
      return reason;
    } finally {
      await loaded.#end();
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

  /** @param begins see `Measuring` */
  async measure(
    point: Point,
    seconds: number,
    warmMillis = 500,
    begins?: () => void,
  ): Promise<Sample> {
    const { contender, load, cluster } = this;
    const targets = await this.targets();
    const leader = cluster.servers.find(({ address }) => address === targets[0])?.pid ?? 0;
    const pids = [leader, ...this.pids.filter((pid) => pid !== leader)];
    const { system } = contender;
    return measurePoint(point, { system, targets, pids, load, seconds, warmMillis, begins });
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

  async #end(): Promise<void> {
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
