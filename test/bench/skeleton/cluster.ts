/**
 * The skeleton as a contender: its leader is the first server, for ever; it takes appends alone.
 */

import { once } from 'node:events';
import * as fs from 'node:fs';
import * as path from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePort } from '../../support/process/free-port.ts';
import {
  type Cluster,
  type ClusterServer,
  type Contender,
  clusterDirectory,
  lookFor,
  PeerProgram,
} from '../peers/cluster.ts';
import { dial } from '../peers/turn-socket.ts';
import { connectSkeleton } from './client.ts';

const program = fileURLToPath(new URL('./server.ts', import.meta.url));
/** In full: the servers run in directories of their own, from where its name leads nowhere. */

function serverOf(directory: string, port: number, followers: readonly string[]): ClusterServer {
  fs.mkdirSync(directory, { recursive: true });
  const args = [program, `${port}`, directory, ...followers];
  const running = new PeerProgram(directory, [process.execPath, ...args]);
  return {
    address: `127.0.0.1:${port}`,
    get pid() {
      return running.pid;
    },
    end: (signal) => running.end(signal),
    start: async () => running.start(),
  };
}

async function untilListening(port: number): Promise<void> {
  await lookFor('a server of the skeleton', async () => {
    const socket = dial(`127.0.0.1:${port}`);
    await once(socket, 'connect');
    socket.destroy();
    return true;
  });
}

/** The bare limit of this machine. */
export const skeleton: Contender = {
  system: 'skeleton',
  name: 'skeleton',
  about: () => 'skeleton: three processes, raw TCP, synchronous log, nothing else',
  takes: (work) => work === 'append' || work === 'batch',
  connect: async () => connectSkeleton,
  cluster: async (count) => {
    const root = clusterDirectory('skeleton');
    const ports: number[] = [];
    for (let number = 0; number < count; number++) ports.push(await freePort());
    const followers = ports.slice(1).map((port) => `127.0.0.1:${port}`);
    const servers = ports.map((port, number) =>
      serverOf(path.join(root, `server${number}`), port, number === 0 ? followers : []),
    );
    const cluster: Cluster = {
      servers,
      start: async () => {
        // The leader dials its followers once: they listen first.
        for (const server of servers.slice(1)) await server.start();
        for (const port of ports.slice(1)) await untilListening(port);
        await servers[0]?.start();
        await untilListening(ports[0] as number);
      },
      leader: async () => servers[0] as ClusterServer,
      level: async () => {},
      stop: async () => {
        await Promise.all(servers.map((server) => server.end('SIGKILL')));
        fs.rmSync(root, { recursive: true, force: true });
      },
    };
    return cluster;
  },
};
