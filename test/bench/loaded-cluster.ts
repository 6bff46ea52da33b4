/**
 * A started cluster, and a process that loads it with one kind of client. Several of these may
 * share a cluster.
 */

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

/** The loads before the first measured one. */
const warmUps = [
  spread('put', 256),
  spread('get', 64),
  spread('append', 256),
  spread('put', 30, { clients: 30 }),
];

export class LoadedCluster {
  readonly contender: Contender;
  readonly cluster: Cluster;
  #load: LoadProcess | null = null;

  constructor(contender: Contender, cluster: Cluster) {
    this.contender = contender;
    this.cluster = cluster;
  }

  /** The load process, which starts when it is first needed. */
  get load(): LoadProcess {
    this.#load ??= new LoadProcess();
    return this.#load;
  }

  get pids(): readonly number[] {
    return this.cluster.servers.map(({ pid }) => pid);
  }

  /** The addresses of the servers, the leader first. */
  async targets(): Promise<readonly string[]> {
    const leader = await this.cluster.leader();
    const others = this.cluster.servers.filter((server) => server !== leader);
    return [leader, ...others].map(({ address }) => address);
  }

  /** Runs loads for so long, to have the code of the servers and the client compiled. */
  async warmUp(seconds: number): Promise<void> {
    const points = warmUps.filter(({ operation }) => this.contender.takes(operation));
    for (const point of points) {
      await this.measure(point, { seconds: seconds / points.length, warmMillis: 0 });
    }
  }

  async measure(
    point: Point,
    time: Pick<Measuring, 'seconds' | 'warmMillis' | 'slices'>,
  ): Promise<Sample> {
    const { contender, cluster, load, pids } = this;
    const place = { system: contender.system, targets: await this.targets(), ca: cluster.ca };
    return measurePoint(point, { ...place, pids, load, ...time });
  }

  /** Ends the load process. Further work gets a new one. */
  endLoad(): void {
    this.#load?.end();
    this.#load = null;
  }
}

/** Starts a cluster, and waits until it has taken a write and all its servers have it. */
export async function startServing(contender: Contender, cluster: Cluster): Promise<void> {
  await cluster.start();
  const { address } = await cluster.leader();
  const connect = await contender.connect();
  const options = { ca: cluster.ca, isTied: false, groupRecordsMax: null, closed: () => {} };
  await lookFor(`a first write to ${contender.name}`, async () => {
    const client = await connect({ targets: [address], ...options });
    await client.put(0, new Uint8Array(recordBytes)).finally(() => client.close());
    return true;
  });
  await cluster.level();
}
