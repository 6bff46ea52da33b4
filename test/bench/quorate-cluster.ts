/**
 * A cluster of Quorate's servers, as the comparison wants it: real processes of the built program,
 * that found the cluster together, with a secret.
 */

import { readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { ClusterStatus } from '../../src/service/proto/client/client-messages.ts';
import {
  type ServerProcess,
  Servers,
  type StartOptions,
  statusAt,
} from '../support/process/servers.ts';
import { useShortTimeouts } from '../support/server/election-timeouts.ts';
import type { Build, ServedClient } from './load-client.ts';
import {
  type Certificate,
  type Cluster,
  type ClusterOptions,
  type ClusterServer,
  type Contender,
  certificateIn,
  lookFor,
} from './peers/cluster.ts';
import {
  baselineBuild,
  connectBaseline,
  connectQuorate,
  ownBuild,
  secret,
} from './quorate-client.ts';

/** A follower that is so many entries behind is as good as level under a light load. */
const nearEntries = 100;

class QuorateServer implements ClusterServer {
  readonly process: ServerProcess;
  readonly #all: Servers;
  readonly #options: StartOptions;

  constructor(all: Servers, process: ServerProcess, options: StartOptions) {
    this.#all = all;
    this.process = process;
    this.#options = options;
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
    await this.#all.start(this.process, this.#options);
  }
}

class QuorateCluster implements Cluster {
  readonly #all: Servers;
  readonly #voters: number;
  readonly servers: QuorateServer[];
  readonly ca: string | undefined;

  constructor(all: Servers, program: string, certificate: Certificate | null) {
    this.#all = all;
    const size = all.all.length;
    this.#voters = size;
    this.ca = certificate?.ca;
    const flags = size === 1 ? [] : ['--expect', `${size}`];
    if (certificate)
      flags.push('--cert-file', certificate.certFile, '--key-file', certificate.keyFile);
    this.servers = all.all.map((server) => new QuorateServer(all, server, { flags, program }));
  }

  async start(): Promise<void> {
    await Promise.all(this.servers.map((server) => server.start()));
  }

  async leader(): Promise<ClusterServer> {
    const leader = await this.#all.leader();
    return this.servers.find(({ process }) => process === leader) as ClusterServer;
  }

  async level(millisMax?: number): Promise<void> {
    await lookFor(
      'all servers of Quorate level',
      async () => {
        const running = this.#all.running.map(({ address }) => statusAt(address, secret));
        const statuses = await Promise.all(running);
        const last = Math.max(...statuses.map(({ lastIndex }) => lastIndex));
        const isLevel = statuses.every(
          ({ leader, appliedIndex }) => leader !== null && appliedIndex + nearEntries > last,
        );
        const voters = statuses[0]?.members.filter(({ role }) => role === 'voter').length ?? 0;
        return isLevel && voters >= this.#voters ? true : null;
      },
      millisMax,
    );
  }

  async replace(server: QuorateServer, catchingUp?: () => Promise<unknown>): Promise<void> {
    const { name, data } = server.process;
    const isAtItsPlace = (member: { readonly name: string }): boolean => member.name === name;
    const old = (await statusAt(server.address, secret)).members.find(isAtItsPlace);
    await server.end('SIGKILL');
    await rm(data, { recursive: true });
    await Promise.all([catchingUp?.(), server.start()]);
    const isReplaced = ({ members, joint }: ClusterStatus): boolean => {
      const found = members.filter(isAtItsPlace);
      return !joint && found.some((one) => one.role === 'voter' && one.memberId !== old?.memberId);
    };
    await this.#all.until('the new member votes', isReplaced, 600_000);
    await this.level();
  }

  progress({ address }: ClusterServer): Promise<ClusterStatus> {
    return statusAt(address, secret);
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
    return `Quorate ${version}, its defaults, with a secret, Node ${process.versions.node}`;
  },
  takes: (work) => work !== 'list' && work !== 'notify',
  connect: async () => connectQuorate,
  cluster: (servers, options) => clusterOf(ownBuild, servers, options),
};

/** The build of Quorate that the setting BASELINE names, with its own library. */
export const baseline: Contender = {
  ...quorate,
  system: 'baseline',
  name: 'Baseline',
  about: () => 'Baseline: another build of Quorate, with the same settings',
  connect: async () => connectBaseline,
  cluster: (servers, options) => clusterOf(baselineBuild as string, servers, options),
};

async function clusterOf(
  build: string,
  servers: number,
  options: ClusterOptions = {},
): Promise<Cluster> {
  useShortTimeouts();
  const all = new Servers([], secret);
  for (let at = 0; at < servers; at++) await all.place(`server${at + 1}`, options.hosts?.[at]);
  return new QuorateCluster(
    all,
    join(build, 'bin/quorate.js'),
    certificateIn(all.directory, options),
  );
}

/** Quorate with the client of another system, for the loads that this system takes. */
export function quorateAs({ system, name, connect, takes }: Contender, own = quorate): Contender {
  const both = `${own.name} as ${name}`;
  return {
    ...own,
    system: `${own.system as Build}-${system as ServedClient}`,
    name: both,
    about: () => `${both}: the same servers with that client`,
    takes,
    connect,
  };
}
