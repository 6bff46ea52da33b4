/**
 * A cluster of real etcd servers on loopback, with etcd's own defaults: what is set are addresses,
 * directories and names. It also compacts, every five minutes, to as many revisions as Quorate
 * keeps of 256-byte values. Otherwise it would fill up in a long run. Its quota is 8 GiB, for a
 * million objects.
 */

import { execFile, execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import * as path from 'node:path';
import { promisify } from 'node:util';
import { etcdProgram } from '../../support/etcd/etcd-programs.ts';
import { freePort } from '../../support/process/free-port.ts';
import { type Host, loopback } from '../../support/process/servers.ts';
import {
  type Cluster,
  type ClusterServer,
  type Contender,
  clusterDirectory,
  lookFor,
  PeerProgram,
  running,
} from './cluster.ts';
import { connectEtcd, type EtcdStatus, etcdAddMember, etcdStatus } from './etcd-client.ts';

/** A follower that is so many entries behind is as good as level under a light load. */
const nearEntries = 100;

interface Place {
  readonly name: string;
  readonly client: string;
  readonly peer: string;
  readonly host: Host;
}

class EtcdServer implements ClusterServer {
  readonly address: string;
  readonly program: PeerProgram;

  constructor(directory: string, place: Place, cluster: { list: string; isNew: boolean }) {
    this.address = place.client;
    const flags = {
      name: place.name,
      'data-dir': path.join(directory, 'data'),
      'listen-client-urls': `http://${place.client}`,
      'advertise-client-urls': `http://${place.client}`,
      'listen-peer-urls': `http://${place.peer}`,
      'initial-advertise-peer-urls': `http://${place.peer}`,
      'initial-cluster': cluster.list,
      'initial-cluster-state': cluster.isNew ? 'new' : 'existing',
      'quota-backend-bytes': 8 * 2 ** 30,
      'auto-compaction-mode': 'revision',
      'auto-compaction-retention': 175_000,
    };
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    fs.mkdirSync(directory, { recursive: true });
    this.program = new PeerProgram(directory, [...place.host.words, etcdProgram('etcd'), ...args]);
  }

  get pid(): number {
    return this.program.pid;
  }

  end(signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    return this.program.end(signal);
  }

  async start(): Promise<void> {
    this.program.start();
  }
}

class EtcdCluster implements Cluster {
  readonly #directory = clusterDirectory('etcd');
  readonly #places: Place[];
  readonly servers: EtcdServer[];

  constructor(places: readonly Place[]) {
    this.#places = [...places];
    this.servers = places.map((place) => this.#make(place, true));
  }

  async start(): Promise<void> {
    for (const server of this.servers) await server.start();
  }

  leader(): Promise<ClusterServer> {
    return lookFor('a leader of etcd', async () => {
      for (const [server, { self, leader }] of await this.#statuses()) {
        if (self === leader) return server;
      }
      return null;
    });
  }

  async level(millisMax?: number): Promise<void> {
    await lookFor(
      'all servers of etcd level',
      async () => {
        const statuses = await this.#statuses();
        const indexes = statuses.map(([, { raftIndex }]) => raftIndex);
        const most = Math.max(...indexes);
        const isLevel = statuses.every(
          ([, { leader, raftIndex }]) => leader !== 0n && raftIndex + nearEntries > most,
        );
        return isLevel ? true : null;
      },
      millisMax,
    );
  }

  /** As etcd's manual says: remove the member, add one, and start it. */
  async replace(server: EtcdServer, catchingUp?: () => Promise<unknown>): Promise<void> {
    const at = this.servers.indexOf(server);
    const place = this.#places[at] as Place;
    const { self } = await etcdStatus(server.address);
    await server.end('SIGKILL');
    await fs.promises.rm(server.program.directory, { recursive: true });
    // Rejected until the others have been connected for some seconds.
    await lookFor('the removal from etcd', async () => {
      const endpoints = `--endpoints=${(await this.leader()).address}`;
      const words = [endpoints, 'member', 'remove', self.toString(16)];
      return promisify(execFile)(etcdProgram('etcdctl'), words);
    });
    await this.#addMember(place);
    this.servers[at] = this.#make(place, false);
    await Promise.all([catchingUp?.(), this.servers[at].start()]);
    await this.level();
  }

  progress({ address }: ClusterServer): Promise<EtcdStatus> {
    return etcdStatus(address);
  }

  async stop(): Promise<void> {
    await Promise.all(this.servers.map((server) => server.end('SIGKILL')));
    fs.rmSync(this.#directory, { recursive: true, force: true });
  }

  async #addMember({ peer }: Place): Promise<void> {
    const leader = await this.leader();
    // Rejected until the servers have been connected for some seconds (strict-reconfig-check).
    await lookFor('a place in etcd', async () => {
      await etcdAddMember(leader.address, `http://${peer}`);
      return true;
    });
  }

  #make(place: Place, isNew: boolean): EtcdServer {
    const list = this.#places.map(({ name, peer }) => `${name}=http://${peer}`).join(',');
    return new EtcdServer(path.join(this.#directory, place.name), place, { list, isNew });
  }

  #statuses(): Promise<readonly (readonly [EtcdServer, EtcdStatus])[]> {
    return Promise.all(
      running(this.servers).map(
        async (server) => [server, await etcdStatus(server.address)] as const,
      ),
    );
  }
}

async function placeOf(number: number, host = loopback): Promise<Place> {
  const [client, peer] = [await freePort(), await freePort()];
  return {
    name: `etcd${number}`,
    client: `${host.ip}:${client}`,
    peer: `${host.ip}:${peer}`,
    host,
  };
}

/** The etcd of bin/install-tools.sh, or else the one on the PATH. */
export const etcd: Contender = {
  system: 'etcd',
  name: 'etcd',
  about: () => {
    try {
      const said = execFileSync(etcdProgram('etcd'), ['--version'], { encoding: 'utf8' });
      const version = /etcd Version: (\S+)/.exec(said)?.[1] ?? 'unknown';
      return `etcd ${version}, its defaults and automatic compaction, no TLS`;
    } catch {
      return null; // Not installed.
    }
  },
  // The deletion of a million keys exceeds its time limit for a request.
  takes: (work) => work !== 'clear',
  connect: async () => connectEtcd,
  cluster: async (servers, hosts) => {
    const places: Place[] = [];
    for (let at = 0; at < servers; at++) places.push(await placeOf(at + 1, hosts?.[at]));
    return new EtcdCluster(places);
  },
};
