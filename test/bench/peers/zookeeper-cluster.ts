/**
 * An ensemble of real ZooKeeper servers on loopback, with the settings of the example that Debian
 * installs. It checks no ACLs and takes any number of clients. The admin server is off, since its
 * port is the same for all.
 */

import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { createConnection } from 'node:net';
import * as path from 'node:path';
import { freePort } from '../../support/process/free-port.ts';
import {
  type Cluster,
  type ClusterServer,
  type Contender,
  clusterDirectory,
  lookFor,
  PeerProgram,
  running,
} from './cluster.ts';
import { connectZooKeeper } from './zookeeper-client.ts';

const jar = '/usr/share/java/zookeeper.jar';
const logSettings = '/etc/zookeeper/conf_example';
const mainClass = 'org.apache.zookeeper.server.quorum.QuorumPeerMain';

/** As in Debian's zoo.cfg. */
const settings = [
  'tickTime=2000',
  'initLimit=10',
  'syncLimit=5',
  'skipACL=yes',
  'maxClientCnxns=0',
  'admin.enableServer=false',
];

interface Place {
  readonly number: number;
  readonly client: string;
  /** What is behind `server.N=`. */
  readonly line: string;
}

class ZooKeeperServer implements ClusterServer {
  readonly address: string;
  readonly program: PeerProgram;

  constructor(directory: string, place: Place, members: readonly Place[]) {
    this.address = place.client;
    const data = path.join(directory, 'data');
    const file = path.join(directory, 'zoo.cfg');
    fs.mkdirSync(data, { recursive: true });
    fs.writeFileSync(path.join(data, 'myid'), `${place.number}\n`);
    const lines = [...settings, `dataDir=${data}`, ...members.map(({ line }) => line)];
    fs.writeFileSync(file, `${lines.join('\n')}\n`);
    const java = [
      'java',
      '-cp',
      `${logSettings}:${jar}`,
      `-Dzookeeper.log.dir=${directory}`,
      '-Dzookeeper.root.logger=INFO,ROLLINGFILE',
    ];
    this.program = new PeerProgram(directory, [...java, mainClass, file]);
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

class ZooKeeperCluster implements Cluster {
  readonly #directory = clusterDirectory('zookeeper');
  readonly #places: Place[];
  readonly servers: ZooKeeperServer[];

  constructor(places: readonly Place[]) {
    this.#places = [...places];
    this.servers = places.map((place) => this.#make(place));
  }

  async start(): Promise<void> {
    for (const server of this.servers) await server.start();
  }

  leader(): Promise<ClusterServer> {
    return lookFor('a leader of ZooKeeper', async () => {
      for (const [server, mode] of await this.#modes()) if (mode === 'leader') return server;
      return null;
    });
  }

  async level(): Promise<void> {
    // A server serves only once it has synchronised with the leader.
    await lookFor('all servers of ZooKeeper serve', async () => {
      const modes = await this.#modes();
      return modes.every(([, mode]) => mode === 'leader' || mode === 'follower') ? true : null;
    });
  }

  async stop(): Promise<void> {
    await Promise.all(this.servers.map((server) => server.end('SIGKILL')));
    fs.rmSync(this.#directory, { recursive: true, force: true });
  }

  #make(place: Place): ZooKeeperServer {
    const directory = path.join(this.#directory, `server${place.number}`);
    return new ZooKeeperServer(directory, place, this.#places);
  }

  #modes(): Promise<readonly (readonly [ZooKeeperServer, string])[]> {
    return Promise.all(
      running(this.servers).map(async (server) => [server, await modeOf(server.address)] as const),
    );
  }
}

/** What `srvr` says of a server's part; it says none while it has no leader. */
function modeOf(address: string): Promise<string> {
  const [host, port] = address.split(':');
  return new Promise((resolve, reject) => {
    const socket = createConnection({ host: host ?? '', port: Number(port) });
    let said = '';
    socket.setEncoding('utf8').on('data', (text) => {
      said += text;
    });
    socket.once('error', reject);
    socket.once('close', () => resolve(/^Mode: (\w+)$/m.exec(said)?.[1] ?? 'none'));
    socket.write('srvr');
  });
}

async function placeOf(number: number): Promise<Place> {
  const [client, peer, election] = [await freePort(), await freePort(), await freePort()];
  const line = `server.${number}=127.0.0.1:${peer}:${election};127.0.0.1:${client}`;
  return { number, client: `127.0.0.1:${client}`, line };
}

/** ZooKeeper, as Debian installs it. */
export const zookeeper: Contender = {
  system: 'zookeeper',
  name: 'ZooKeeper',
  about: () => {
    try {
      // Debian keeps the version in the name of a link beside it.
      const names = fs.readdirSync(path.dirname(jar)).join(' ');
      const version = /\bzookeeper-([\d.]+)\.jar/.exec(names)?.[1] ?? 'unknown';
      const java = execFileSync('java', ['--version'], { encoding: 'utf8' }).split('\n')[0];
      return `ZooKeeper ${version}, settings of Debian's example, ${java}`;
    } catch {
      return null; // One of the two is not installed.
    }
  },
  takes: (work) => !['list', 'notify', 'clear', 'replace'].includes(work),
  connect: async () => connectZooKeeper,
  cluster: async (servers) => {
    const places: Place[] = [];
    for (let number = 1; number <= servers; number++) places.push(await placeOf(number));
    return new ZooKeeperCluster(places);
  },
};
