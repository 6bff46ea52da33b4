/**
 * A cluster of Quorate's servers, as the comparison wants it: real processes of the built program,
 * that found the cluster together, links encrypted.
 */

import { readFileSync } from 'node:fs';
import { type ServerProcess, Servers, statusAt } from '../process/servers.js';
import { needsFolder } from './load-messages.js';
import { type Cluster, type ClusterServer, type Contender, lookFor } from './peers/cluster.js';
import { api, connectQuorate } from './quorate-client.js';

/** A follower that is so many entries behind is as good as level under a light load. */
const nearEntries = 100;

class QuorateServer implements ClusterServer {
  readonly process: ServerProcess;
  readonly #all: Servers;
  readonly #flags: readonly string[];

  constructor(all: Servers, process: ServerProcess, flags: readonly string[]) {
    this.#all = all;
    this.process = process;
    this.#flags = flags;
  }

  get address(): string {
    return this.process.address;
  }

  get pid(): number {
    return this.process.pid ?? 0;
  }

  async end(signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    this.process.signal(signal);
    await this.process.exit();
  }

  async start(): Promise<void> {
    await this.#all.start(this.process, { flags: this.#flags });
  }
}

class QuorateCluster implements Cluster {
  readonly #all: Servers;
  readonly servers: QuorateServer[];

  constructor(all: Servers) {
    this.#all = all;
    const flags = all.all.length === 1 ? [] : ['--expect', `${all.all.length}`];
    this.servers = all.all.map((server) => new QuorateServer(all, server, flags));
  }

  async start(): Promise<void> {
    await Promise.all(this.servers.map((server) => server.start()));
  }

  async leader(): Promise<ClusterServer> {
    const leader = await this.#all.leader();
    return this.servers.find(({ process }) => process === leader) as ClusterServer;
  }

  async level(): Promise<void> {
    await lookFor('all servers of Quorate level', async () => {
      const running = this.#all.running.map(({ address }) => statusAt(address));
      const statuses = await Promise.all(running);
      const last = Math.max(...statuses.map(({ lastIndex }) => lastIndex));
      const isLevel = statuses.every(
        ({ leader, appliedIndex }) => leader !== null && appliedIndex + nearEntries > last,
      );
      return isLevel ? true : null;
    });
  }

  async grow(): Promise<number> {
    const process = await this.#all.place(`server${this.servers.length + 1}`);
    const server = new QuorateServer(this.#all, process, []);
    this.servers.push(server);
    const begunAt = performance.now();
    await server.start();
    await this.#all.until('the joining server is a member', ({ members }) =>
      members.some(({ name }) => name === process.name),
    );
    await this.level();
    return performance.now() - begunAt;
  }

  stop(): Promise<void> {
    return this.#all.stopAll();
  }
}

/** Quorate, as it is built here. */
export const quorate: Contender = {
  system: 'quorate',
  name: 'Quorate',
  about: () => {
    const file = new URL('../../package.json', import.meta.url);
    const { version } = JSON.parse(readFileSync(file, 'utf8')) as { readonly version: string };
    const links = api === 'native' ? 'links encrypted' : `the API of ${api} without TLS`;
    return `Quorate ${version}, its defaults, ${links}, Node ${process.versions.node}`;
  },
  takes: (work) => api === 'etcd' || !needsFolder(work),
  connect: async () => connectQuorate,
  cluster: async (servers) => {
    const all = new Servers();
    for (let number = 1; number <= servers; number++) await all.place(`server${number}`);
    return new QuorateCluster(all);
  },
};
