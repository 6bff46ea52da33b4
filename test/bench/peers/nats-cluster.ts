/**
 * A cluster of real NATS servers with JetStream. It has a key-value store and a stream, each with a
 * replica on every server. By default NATS syncs its files only every two minutes. Here it syncs
 * each write, as the other systems do.
 */

import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import * as path from 'node:path';
import type { NatsConnection } from '@nats-io/transport-node';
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
  installedFile,
  lookFor,
  PeerProgram,
  PeerServer,
  running,
} from './cluster.ts';
import { bucket, connectNats, stream } from './nats-client.ts';

const program = installedFile('nats/usr/sbin/nats-server');

/** Loaded late, so that compare.ts can check its settings without the packages of NATS. */
const library = () => import('./nats-npm.ts');

interface Place {
  readonly name: string;
  readonly client: string;
  readonly route: string;
  readonly host: Host;
}

class NatsCluster implements Cluster {
  readonly #directory = clusterDirectory('nats');
  readonly #places: readonly Place[];
  readonly servers: readonly PeerServer[];
  readonly ca: string | undefined;

  constructor(places: readonly Place[], options: ClusterOptions) {
    const certificate = certificateIn(this.#directory, options);
    this.#places = places;
    this.ca = certificate?.ca;
    this.servers = places.map((place) => this.#make(place, certificate));
  }

  /** Also creates the store and the stream, so it waits until the servers serve. */
  async start(): Promise<void> {
    for (const server of this.servers) await server.start();
    const { createStreams } = await library();
    await this.#lookFor('the streams of NATS', (one) => createStreams(one, this.servers.length));
  }

  /** The leader of the key-value store. The stream elects its own. */
  async leader(): Promise<ClusterServer> {
    const { groupOf } = await library();
    return this.#lookFor('a leader of NATS', async (connection) => {
      const { leader } = await groupOf(connection, `KV_${bucket}`);
      return this.servers[this.#places.findIndex(({ name }) => name === leader)] ?? null;
    });
  }

  async level(): Promise<void> {
    const { groupOf } = await library();
    await this.#lookFor('all servers of NATS level', async (connection) => {
      for (const name of [`KV_${bucket}`, stream]) {
        const { leader, replicas = [] } = await groupOf(connection, name);
        const current = replicas.filter((one) => one.current && !one.offline);
        if (!leader || current.length + 1 < running(this.servers).length) return null;
      }
      return true;
    });
  }

  async stop(): Promise<void> {
    await Promise.all(this.servers.map((server) => server.end('SIGKILL')));
    fs.rmSync(this.#directory, { recursive: true, force: true });
  }

  #lookFor<T>(what: string, look: (connection: NatsConnection) => Promise<T | null>): Promise<T> {
    return lookFor(what, async () => {
      const [{ address }] = running(this.servers) as [PeerServer];
      const { connectionTo } = await library();
      const connection = await connectionTo(address, this.ca);
      return look(connection).finally(() => connection.close());
    });
  }

  #make(place: Place, certificate: Certificate | null): PeerServer {
    const directory = path.join(this.#directory, place.name);
    const tls = certificate && { cert_file: certificate.certFile, key_file: certificate.keyFile };
    const settings = {
      server_name: place.name,
      listen: place.client,
      jetstream: { store_dir: directory, sync_interval: 'always' },
      cluster: {
        name: 'bench',
        listen: place.route,
        routes: this.#places.map(({ route }) => `nats://${route}`),
        ...(tls && { tls: { ...tls, ca_file: certificate.certFile } }),
      },
      // The default of two seconds is too short if many clients connect at once on a busy machine.
      ...(tls && { tls: { ...tls, handshake_first: true, timeout: 30 } }),
    };
    const file = path.join(directory, 'nats.conf');
    fs.mkdirSync(directory);
    fs.writeFileSync(file, JSON.stringify(settings, null, 2));
    const command = [...place.host.words, program, '--config', file];
    return new PeerServer(place.client, new PeerProgram(directory, command));
  }
}

async function placeOf(number: number, host = loopback): Promise<Place> {
  const [client, route] = [`${host.ip}:${await freePort()}`, `${host.ip}:${await freePort()}`];
  return { name: `nats${number}`, client, route, host };
}

/** The NATS of bin/install-tools.sh. */
export const nats: Contender = {
  system: 'nats',
  name: 'NATS',
  about: () => {
    if (!fs.existsSync(program)) return null;
    const version = /v([\d.]+)/.exec(execFileSync(program, ['--version'], { encoding: 'utf8' }));
    return `NATS ${version?.[1]}, JetStream with three replicas, which syncs each write`;
  },
  // It has no linearizable read.
  takes: (work) => work === 'put' || work === 'append',
  connect: async () => connectNats,
  cluster: async (servers, options = {}) => {
    const places: Place[] = [];
    for (let at = 0; at < servers; at++) places.push(await placeOf(at + 1, options.hosts?.[at]));
    return new NatsCluster(places, options);
  },
};
