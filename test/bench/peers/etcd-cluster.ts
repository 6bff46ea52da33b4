/**
 * A cluster of real etcd servers, with etcd's own defaults: what is set are addresses,
 * directories and names. It also compacts, every five minutes, to as many revisions as Quorate
 * keeps of 256-byte values. Otherwise it would fill up in a long run. Its quota is 8 GiB, for a
 * million objects. With TLS, HTTP gets a port of its own, as etcd advises. Otherwise gRPC would
 * pass through Go's slower HTTP server.
 */

import { execFile, execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import * as path from 'node:path';
import { promisify } from 'node:util';
import { etcdProgram } from '../../support/etcd/etcd-programs.ts';
import { freePort } from '../../support/process/free-port.ts';
import { type Host, loopback } from '../../support/process/servers.ts';
import {
  type Certificate,
  type Cluster,
  type ClusterOptions,
  type ClusterServer,
  type Contender,
  certificateIn,
  clusterDirectory,
  lookFor,
  PeerProgram,
  PeerServer,
  running,
} from './cluster.ts';
import { connectEtcd, type EtcdStatus, etcdAddMember, etcdStatus } from './etcd-client.ts';

/** A follower that is so many entries behind is as good as level under a light load. */
const nearEntries = 100;

interface Place {
  readonly name: string;
  readonly client: string;
  readonly peer: string;
  readonly http: string;
  readonly host: Host;
}

function tlsFlags({ certFile, keyFile }: Certificate, place: Place) {
  return {
    'listen-client-http-urls': `https://${place.http}`,
    'cert-file': certFile,
    'key-file': keyFile,
    'peer-cert-file': certFile,
    'peer-key-file': keyFile,
    'peer-trusted-ca-file': certFile,
  };
}

class EtcdCluster implements Cluster {
  readonly #directory = clusterDirectory('etcd');
  readonly #places: Place[];
  readonly #certificate: Certificate | null;
  readonly servers: PeerServer[];
  readonly ca: string | undefined;

  constructor(places: readonly Place[], options: ClusterOptions) {
    this.#places = [...places];
    this.#certificate = certificateIn(this.#directory, options);
    this.ca = this.#certificate?.ca;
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
  async replace(server: PeerServer, catchingUp?: () => Promise<unknown>): Promise<void> {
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
    return etcdStatus(address, this.ca);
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

  #make(place: Place, isNew: boolean): PeerServer {
    const directory = path.join(this.#directory, place.name);
    const urlOf = (address: string): string => `${this.ca ? 'https' : 'http'}://${address}`;
    const flags = {
      name: place.name,
      'data-dir': path.join(directory, 'data'),
      'listen-client-urls': urlOf(place.client),
      'advertise-client-urls': urlOf(place.client),
      'listen-peer-urls': urlOf(place.peer),
      'initial-advertise-peer-urls': urlOf(place.peer),
      'initial-cluster': this.#places.map(({ name, peer }) => `${name}=${urlOf(peer)}`).join(),
      'initial-cluster-state': isNew ? 'new' : 'existing',
      'quota-backend-bytes': 8 * 2 ** 30,
      'auto-compaction-mode': 'revision',
      'auto-compaction-retention': 175_000,
      ...(this.#certificate && tlsFlags(this.#certificate, place)),
    };
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    const command = [...place.host.words, etcdProgram('etcd'), ...args];
    fs.mkdirSync(directory, { recursive: true });
    return new PeerServer(place.client, new PeerProgram(directory, command));
  }

  #statuses(): Promise<readonly (readonly [PeerServer, EtcdStatus])[]> {
    return Promise.all(
      running(this.servers).map(async (server) => [server, await this.progress(server)] as const),
    );
  }
}

async function placeOf(number: number, host = loopback): Promise<Place> {
  const address = async (): Promise<string> => `${host.ip}:${await freePort()}`;
  const [client, peer, http] = [await address(), await address(), await address()];
  return { name: `etcd${number}`, client, peer, http, host };
}

/** The etcd of bin/install-tools.sh, or else the one on the PATH. */
export const etcd: Contender = {
  system: 'etcd',
  name: 'etcd',
  about: () => {
    try {
      const said = execFileSync(etcdProgram('etcd'), ['--version'], { encoding: 'utf8' });
      const version = /etcd Version: (\S+)/.exec(said)?.[1] ?? 'unknown';
      return `etcd ${version}, its defaults and automatic compaction`;
    } catch {
      return null; // Not installed.
    }
  },
  // It has no streams. The deletion of a million keys exceeds its time limit for a request.
  takes: (work) => !['clear', 'append', 'batch'].includes(work),
  connect: async () => connectEtcd,
  cluster: async (servers, options = {}) => {
    const places: Place[] = [];
    for (let at = 0; at < servers; at++) places.push(await placeOf(at + 1, options.hosts?.[at]));
    return new EtcdCluster(places, options);
  },
};
