/**
 * Three servers with quick disks under a steady load of writes, to compare ways of replication.
 * Each server has a CPU of its own.
 */

import { Rng } from '../../../src/core/base/rng.ts';
import { encodeCommand } from '../../../src/service/state/commands/command-codec.ts';
import type { SimHost } from '../env/sim-host.ts';
import type { SimProcess } from '../env/sim-process.ts';
import { type CalmCluster, withCluster } from './calm-cluster.ts';
import { dataCentreSwarm } from './many-servers.ts';

const [key, value] = [Uint8Array.of(97), new Uint8Array(16)];
const put = encodeCommand({ op: 'put', tag: null, key, value, lease: 0, prevKv: false });

/** Writes at random times, 1,000 a second, whatever becomes of the earlier ones. */
export class SteadyWrites {
  readonly cluster: CalmCluster;
  /** The servers that get the writes, in turn. */
  targets: readonly SimHost[];
  #latencies: number[] = [];
  #count = 0;

  constructor(cluster: CalmCluster, rng: Rng) {
    this.cluster = cluster;
    this.targets = [cluster.leader];
    const next = (): void => {
      this.#write();
      cluster.world.scheduler.at(cluster.now - Math.log((1 + rng.below(1e6)) / 1e6), null, next);
    };
    next();
  }

  get followers(): readonly SimHost[] {
    return this.cluster.hosts.filter((host) => host !== this.cluster.leader);
  }

  /** Lets time pass. @returns the times of the writes, and the messages for each */
  measure(millis: number): { median: number; p99: number; messages: number } {
    let messages = 0;
    this.cluster.world.network.onSent = () => void messages++;
    this.#latencies = [];
    this.cluster.pass(millis);
    const times = this.#latencies.toSorted((a, b) => a - b);
    const at = (share: number) => times[Math.floor(share * times.length)] as number;
    return { median: at(0.5), p99: at(0.99), messages: messages / times.length };
  }

  /** Ends the leader. @returns the time until another has committed an entry, milliseconds */
  failOver(isPowerCut: boolean): number {
    const { cluster } = this;
    cluster.leader.kill(isPowerCut);
    const hasCommitted = (): boolean => {
      const status = cluster.leader?.server?.replica?.status();
      return status !== undefined && status.commitIndex === status.lastIndex;
    };
    return cluster.timed(() => cluster.world.runTo(cluster.now + 10_000, hasCommitted));
  }

  #write(): void {
    const { process, server, isUp } = this.targets[this.#count++ % this.targets.length] as SimHost;
    const { cluster } = this;
    const sinceMillis = cluster.now;
    if (!isUp) return;
    cluster.world.scheduler.at(sinceMillis, process, () =>
      server?.replica?.execute(put, ({ ok }) => {
        if (ok) this.#latencies.push(cluster.now - sinceMillis);
      }),
    );
  }
}

/** Runs `script` on a new cluster whose load has just begun. Call it `inMacroTask`. */
export function withWrites<T>(seed: number, script: (writes: SteadyWrites) => T): T {
  const swarm = dataCentreSwarm(3);
  const disk = { ...swarm.disk, syncMillisMin: 0.1, syncMillisSpread: 0.2 };
  return withCluster({ ...swarm, disk }, seed, (cluster) => {
    for (const { process } of cluster.hosts) (process as SimProcess).slowness = 1;
    return script(new SteadyWrites(cluster, new Rng(seed)));
  });
}
