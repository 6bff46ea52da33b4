/**
 * A cluster in the simulated network that no checker observes: a machine and the real front,
 * without a log or other members. It executes every request of clients, at every address where it
 * listens.
 */

import type { MemoryBackup } from '../../support/client/memory-backup.ts';
import { MemoryCluster } from '../../support/client/memory-cluster.ts';
import type { World } from '../world.ts';
import type { ConnectionEnd } from './connection.ts';
import type { Purpose } from './network.ts';
import { SimClientStream } from './sim-client-stream.ts';
import type { SimProcess } from './sim-process.ts';

const queueBytesMax = 16 << 20;

/** A cluster that no checker observes. */
export class ForeignCluster {
  readonly cluster: MemoryCluster;
  /** Number of clients that connected. */
  clients = 0;
  readonly #world: World;
  readonly #process: SimProcess;
  readonly #name: string;

  /** @param from the backup from which it starts; null: it starts empty */
  constructor(world: World, name: string, clusterId: string, from: MemoryBackup | null = null) {
    this.#world = world;
    this.#name = name;
    this.#process = world.newProcess(name);
    this.cluster = new MemoryCluster(this.#process, [name], {}, from);
    this.cluster.clusterId = clusterId;
  }

  /** Accepts connections at an address until another listener takes over. @param host its host */
  listen(address: string, host: number): void {
    this.#world.network.listen(address, {
      self: this.#name,
      host,
      process: this.#process,
      yields: true,
      accepted: (end, purpose) => this.#accepted(end, purpose, address),
    });
  }

  #accepted(end: ConnectionEnd, purpose: Purpose, address: string): void {
    const { network } = this.#world;
    if (purpose !== 'client') return network.close(end, 'another cluster');
    this.clients += 1;
    const names = { clientId: 'client', address };
    const stream = new SimClientStream(end, names, { bytesMax: queueBytesMax, network });
    this.cluster.servers.get(this.#name)?.front.accept(stream, stream.client);
  }
}
