/**
 * An ensemble of real ZooKeeper servers, with the settings of the example that Debian installs. It
 * checks no ACLs and takes any number of clients. The admin server is off, since its port is the
 * same for all.
 */

import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import * as path from 'node:path';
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
import { dial } from './turn-socket.ts';
import { connectZooKeeper } from './zookeeper-client.ts';

const jars = installedFile('zookeeper-server/usr/share/java');

/** What the manifest of ZooKeeper's jar lacks: a log, and the parts of Netty that TLS needs. */
const libraries = [
  'slf4j-simple',
  'netty-codec',
  'netty-resolver',
  'netty-transport-native-unix-common',
];

/** The first jar must hide the system's older one, which the manifest of the second names. */
const classPath = [
  `${jars}/zookeeper-jute.jar`,
  `${jars}/zookeeper.jar`,
  ...libraries.map((name) => `/usr/share/java/${name}.jar`),
].join(':');
const java = ['java', '-cp', classPath, '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn'];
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
  readonly host: Host;
  readonly clientPort: number;
  /** How the configuration names this server to the others. */
  readonly line: string;
}

/** Only the server that is built on Netty has TLS. It reads its key and certificate as one file. */
function tlsSettings({ certFile, keyFile, ca }: Certificate): readonly string[] {
  const keyStore = `${keyFile}.pem`;
  fs.writeFileSync(keyStore, fs.readFileSync(keyFile, 'utf8') + ca);
  const stores = ['ssl', 'ssl.quorum'].flatMap((prefix) => [
    `${prefix}.keyStore.location=${keyStore}`,
    `${prefix}.trustStore.location=${certFile}`,
    `${prefix}.trustStore.type=PEM`,
  ]);
  const netty = 'serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory';
  return [netty, 'sslQuorum=true', 'ssl.clientAuth=none', ...stores];
}

class ZooKeeperCluster implements Cluster {
  readonly #directory = clusterDirectory('zookeeper');
  readonly servers: readonly PeerServer[];
  readonly ca: string | undefined;

  constructor(places: readonly Place[], options: ClusterOptions) {
    const certificate = certificateIn(this.#directory, options);
    this.ca = certificate?.ca;
    const common = [
      ...settings,
      ...(certificate === null ? [] : tlsSettings(certificate)),
      ...places.map(({ line }) => line),
    ];
    this.servers = places.map((place) => this.#make(place, common));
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

  #make({ number, host, clientPort }: Place, common: readonly string[]): PeerServer {
    const directory = path.join(this.#directory, `server${number}`);
    const data = path.join(directory, 'data');
    const file = path.join(directory, 'zoo.cfg');
    fs.mkdirSync(data, { recursive: true });
    fs.writeFileSync(path.join(data, 'myid'), `${number}\n`);
    const port = this.ca === undefined ? 'clientPort' : 'secureClientPort';
    const own = [`dataDir=${data}`, `${port}=${clientPort}`, `${port}Address=${host.ip}`];
    fs.writeFileSync(file, `${[...common, ...own].join('\n')}\n`);
    const program = new PeerProgram(directory, [...host.words, ...java, mainClass, file]);
    return new PeerServer(`${host.ip}:${clientPort}`, program);
  }

  #modes(): Promise<readonly (readonly [PeerServer, string])[]> {
    const withMode = async (server: PeerServer) =>
      [server, await modeOf(server.address, this.ca)] as const;
    return Promise.all(running(this.servers).map(withMode));
  }
}

/** What `srvr` says of a server's part; it says none while it has no leader. */
function modeOf(address: string, ca: string | undefined): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = dial(address, ca);
    let said = '';
    socket.setEncoding('utf8').on('data', (text) => {
      said += text;
    });
    socket.once('error', reject);
    socket.once('close', () => resolve(/^Mode: (\w+)$/m.exec(said)?.[1] ?? 'none'));
    socket.write('srvr');
  });
}

async function placeOf(number: number, host = loopback): Promise<Place> {
  const [clientPort, peer, election] = [await freePort(), await freePort(), await freePort()];
  return { number, host, clientPort, line: `server.${number}=${host.ip}:${peer}:${election}` };
}

/** The ZooKeeper of bin/install-tools.sh. */
export const zookeeper: Contender = {
  system: 'zookeeper',
  name: 'ZooKeeper',
  about: () => {
    try {
      // Debian keeps the version in the name of a link beside it.
      const names = fs.readdirSync(jars).join(' ');
      const version = /\bzookeeper-([\d.]+)\.jar/.exec(names)?.[1] ?? 'unknown';
      const runtime = execFileSync('java', ['--version'], { encoding: 'utf8' }).split('\n')[0];
      return `ZooKeeper ${version}, settings of Debian's example, ${runtime}`;
    } catch {
      return null; // One of the two is not installed.
    }
  },
  takes: (work) => !['append', 'batch', 'list', 'notify', 'clear', 'replace'].includes(work),
  connect: async () => connectZooKeeper,
  cluster: async (servers, options = {}) => {
    const places: Place[] = [];
    for (let at = 0; at < servers; at++) places.push(await placeOf(at + 1, options.hosts?.[at]));
    return new ZooKeeperCluster(places, options);
  },
};
