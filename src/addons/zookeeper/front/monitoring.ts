/**
 * ZooKeeper's four-letter words, and the same data as the JSON of its AdminServer. Monitoring tools
 * parse these texts, so names and the order of lines are ZooKeeper's. Source: ZooKeeper
 * Administrator's Guide, "ZooKeeper Commands".
 */

import type { ZooKeeperPath } from '../../../core/transport/port/client-path.ts';
import { formatZooKeeperId as idOf } from '../../../service/model/lease-id.ts';
import type { ClusterStatus } from '../../../service/proto/client/client-messages.ts';
import { action, type Need, toRead } from '../../../service/state/commands/auth-commands.ts';
import type { Connection } from './connection.ts';
import type { Connections } from './connections.ts';
import { configText, modeOf } from './members.ts';
import { opCode } from './requests.ts';
import type { Traffic } from './traffic.ts';

/** The ZooKeeper version that Quorate reports, and whose behaviour it follows. Clients choose
 * features by this version. */
const zooKeeperVersion = '3.8.4';

/** `dump` lists no further ephemeral node after this many characters: about 20,000 nodes. */
const dumpCharsMax = 1024 * 1024;

const notServing = 'This ZooKeeper instance is not currently serving requests';

/** The abbreviations that ZooKeeper shows for operations in the four-letter word `cons`, by
 * operation code. Other operations have no abbreviation. */
const shortNames: Readonly<Record<number, string>> = {
  [opCode.create]: 'CREA',
  [opCode.create2]: 'CREA',
  [opCode.createContainer]: 'CREA',
  [opCode.createTtl]: 'CREA',
  [opCode.delete]: 'DELE',
  [opCode.exists]: 'EXIS',
  [opCode.getData]: 'GETD',
  [opCode.setData]: 'SETD',
  [opCode.getAcl]: 'GETA',
  [opCode.setAcl]: 'SETA',
  [opCode.getChildren]: 'GETC',
  [opCode.getChildren2]: 'GETC',
  [opCode.getAllChildrenNumber]: 'GETACN',
  [opCode.getEphemerals]: 'GETE',
  [opCode.sync]: 'SYNC',
  [opCode.check]: 'CHEC',
  [opCode.multi]: 'MULT',
  [opCode.multiRead]: 'MLTR',
  [opCode.addWatch]: 'ADDW',
  [opCode.checkWatches]: 'CHKW',
  [opCode.removeWatches]: 'REMW',
  [opCode.setWatches]: 'SETW',
  [opCode.setWatches2]: 'STW2',
  [opCode.whoAmI]: 'HOMI',
};

type Figures = Readonly<Record<string, string | number>>;

/** The data from which monitoring reports are made, for a server that is serving clients. */
export interface Monitored {
  readonly connections: Connections;
  readonly status: ClusterStatus;
  /** The address of the client that has sent the four-letter word. ZooKeeper counts that client as
   * a connection. */
  readonly requester?: string;
}

/** What the monitoring commands need from the server's ZooKeeper front end. */
export interface MonitoringDeps {
  /** Returns the data for reports; null if this server is in no cluster, or has no leader. */
  readonly serving: () => Monitored | null;
  readonly environment: () => Figures;
}

/** The four-letter words that are answered only while the server has a leader, with the function
 * that makes each answer. */
const reports: Readonly<Record<string, (server: Monitored) => string>> = {
  srvr: (server) => `Zookeeper version: ${versionOf(server)}\n${summary(server)}`,
  stat: (server) => {
    const clients = listOf(server, (connection) => ` ${briefly(connection)})\n`);
    const version = `Zookeeper version: ${versionOf(server)}`;
    return `${version}\nClients:\n${clients}${requesterLine(server)}\n${summary(server)}`;
  },
  cons: (server) => {
    const clients = listOf(server, (connection) => ` ${inFull(connection)})\n`);
    return `${clients}${requesterLine(server)}\n`;
  },
  mntr: (server) => linesOf(figures(server), (name, value) => `zk_${name}\t${value}`),
  conf: (server) => {
    const members = configText(server.status);
    const lines = linesOf(settings(server), (name, value) => `${name}=${value}`);
    return members ? `${lines}membership: \n${members}\n` : lines;
  },
  wchs: (server) => {
    const { num_connections, num_paths, num_total_watches } = watchSummary(server);
    const first = `${num_connections} connections watching ${num_paths} paths`;
    return `${first}\nTotal watches:${num_total_watches}\n`;
  },
};

/** The four-letter words that reset counts, or that show paths and take long. Only clients on the
 * server's own machine may use them. */
const localReports: typeof reports = {
  srst: ({ connections }) => {
    connections.traffic.reset();
    return 'Server stats reset.\n';
  },
  crst: ({ connections }) => {
    for (const { traffic } of connections.all.values()) traffic.reset();
    return 'Connection stats reset.\n';
  },
  wchc: (server) => {
    const watching = ({ session, watched }: Connection): string =>
      watched.size === 0 ? '' : `${idOf(session)}\n${indented(watched)}`;
    return `${listOf(server, watching)}\n`;
  },
  wchp: ({ connections }) => {
    const byPath = new Map<string, string>();
    for (const { session, watched } of connections.all.values()) {
      for (const path of watched) byPath.set(path, `${byPath.get(path) ?? ''}\t${idOf(session)}\n`);
    }
    return `${[...byPath].map(([path, ids]) => `${path}\n${ids}`).join('')}\n`;
  },
  dump: (server) => {
    const origin = ({ client, session }: Connection): string =>
      `\tip: /${client.remoteAddress} sessionId: ${idOf(session)}\n`;
    const clients = `${listOf(server, origin)}\tip: /${server.requester} sessionId: ${idOf(0)}\n`;
    return `ephemeral nodes dump:\n${ephemeralsOf(server)}Connections dump:\n${clients}`;
  },
};

/** The four-letter words and AdminServer pages that need no permission, because health checks use
 * them. */
const forAnyone = ['ruok', 'isro', 'is_read_only', 'srvr', 'server_stats'];

/** The permission that a four-letter word or an AdminServer page needs while authentication is on;
 * null if anyone may use it. */
export function needOfWord(word: string): Need | null {
  if (forAnyone.includes(word)) return null;
  return word in localReports ? 'root' : [toRead(action('metrics'))];
}

/** The answer to a four-letter word. */
export function answerWord(word: string, client: ZooKeeperPath, deps: MonitoringDeps): string {
  if (word === 'ruok') return 'imok';
  if (word === 'isro') return deps.serving() === null ? 'ro' : 'rw';
  if (word === 'envi') {
    return `Environment:\n${linesOf(environment(deps), (name, value) => `${name}=${value}`)}`;
  }
  const isLocal = client.isOnThisHost && !client.isStranger;
  const report = reports[word] ?? (isLocal ? localReports[word] : undefined);
  if (report === undefined) return `${word} is not executed because it is not in the whitelist.\n`;
  const server = deps.serving();
  return server === null
    ? `${notServing}\n`
    : report({ ...server, requester: client.remoteAddress });
}

/** The pages of the AdminServer, by path. */
export function adminPages(
  deps: MonitoringDeps,
): Record<string, () => { readonly status: number; readonly body: object }> {
  const served = (report: (server: Monitored) => object) => (): object => {
    const server = deps.serving();
    return server === null ? { error: notServing } : report(server);
  };
  const commands: readonly (readonly [readonly string[], () => object])[] = [
    [['ruok'], served(() => ({}))],
    [['is_read_only', 'isro'], () => ({ read_only: deps.serving() === null })],
    [['environment', 'env', 'envi'], () => environment(deps)],
    [['monitor', 'mntr'], served(figures)],
    [['server_stats', 'srvr'], served(serverStats)],
    [['stats', 'stat'], served((server) => ({ ...serverStats(server), ...clientsOf(server) }))],
    [['connections', 'cons'], served(clientsOf)],
    [['configuration', 'conf', 'config'], served((server) => inSnakeCase(settings(server)))],
    [['watch_summary', 'wchs'], served(watchSummary)],
    [['leader', 'lead'], served(leader)],
  ];
  const pages = commands.flatMap(([names, report]) => {
    const page = () => ({ status: 200, body: { command: names[0], error: null, ...report() } });
    return names.map((name) => [`/commands/${name}`, page] as const);
  });
  return Object.fromEntries(pages);
}

function versionOf({ status }: Monitored): string {
  return `${zooKeeperVersion}-quorate-${status.version}, built on 2024-02-12 22:16 UTC`;
}

function environment(deps: MonitoringDeps): Figures {
  return { 'zookeeper.version': `${zooKeeperVersion}-quorate`, ...deps.environment() };
}

/** The latency figures for monitoring, milliseconds. Reads are not timed, and count as 0 ms. */
function latencyOf({ received, timed, totalMillis, longestMillis }: Traffic) {
  return {
    min_latency: 0,
    avg_latency: Number((totalMillis / Math.max(received, timed, 1)).toFixed(4)),
    max_latency: Math.round(longestMillis),
  };
}

function counts({ connections: { all, traffic }, status, requester }: Monitored) {
  let outstanding = 0;
  for (const connection of all.values()) outstanding += connection.outstanding;
  return {
    server_state: modeOf(status),
    ...latencyOf(traffic),
    packets_received: traffic.received,
    packets_sent: traffic.sent,
    num_alive_connections: all.size + (requester === undefined ? 0 : 1),
    outstanding_requests: outstanding,
  };
}

function summary(server: Monitored): string {
  const { zxid, tree } = server.connections.znodes;
  const now = counts(server);
  const lines = {
    'Latency min/avg/max': `${now.min_latency}/${now.avg_latency}/${now.max_latency}`,
    Received: now.packets_received,
    Sent: now.packets_sent,
    Connections: now.num_alive_connections,
    Outstanding: now.outstanding_requests,
    Zxid: idOf(zxid),
    Mode: now.server_state,
    'Node count': tree.totals.count,
  };
  return linesOf(lines, (name, value) => `${name}: ${value}`);
}

function figures(server: Monitored): Figures {
  const { znodes, watches, deps } = server.connections;
  const { self, members } = server.status;
  const others = members.filter(({ memberId }) => memberId !== self.memberId);
  const alive = others.filter(({ health }) => health === 'alive');
  const voters = alive.filter(({ role }) => role === 'voter').length;
  const ofLeader = {
    learners: alive.length,
    followers: alive.length,
    synced_followers: voters,
    synced_observers: alive.length - voters,
    pending_syncs: 0,
  };
  return {
    version: versionOf(server),
    ...counts(server),
    znode_count: znodes.tree.totals.count,
    watch_count: watches.size,
    ephemerals_count: znodes.tree.totals.ephemerals,
    approximate_data_size: znodes.tree.totals.pathBytes + znodes.tree.totals.dataBytes,
    global_sessions: znodes.sessions.size,
    ...deps.describe('mntr'),
    ...(modeOf(server.status) === 'leader' && ofLeader),
  };
}

function serverStats(server: Monitored): object {
  const { zxid, tree } = server.connections.znodes;
  const { num_alive_connections: num_alive_client_connections, ...rest } = counts(server);
  const server_stats = { ...rest, num_alive_client_connections, last_processed_zxid: zxid };
  return {
    version: versionOf(server),
    read_only: false,
    server_stats,
    node_count: tree.totals.count,
  };
}

function settings({ connections: { settings: own, deps }, status }: Monitored): Figures {
  return {
    ...deps.describe('conf'),
    tickTime: Math.floor(own.timeoutMillisMin / 2),
    maxClientCnxns: 0,
    minSessionTimeout: own.timeoutMillisMin,
    maxSessionTimeout: own.timeoutMillisMax,
    serverId: status.self.memberId ?? 0,
  };
}

function watchSummary({ connections: { all, watches } }: Monitored) {
  const num_connections = [...all.values()].filter(({ watched }) => watched.size > 0).length;
  return { num_connections, num_paths: watches.paths, num_total_watches: watches.size };
}

function leader({ status }: Monitored): object {
  return { is_leader: status.self.role === 'leader', leader_id: status.leader?.memberId ?? -1 };
}

function clientsOf(server: Monitored): object {
  const connections = [...server.connections.all.values()].map((connection) => ({
    remote_socket_address: connection.client.remoteAddress,
    outstanding_requests: connection.outstanding,
    packets_received: connection.traffic.received,
    packets_sent: connection.traffic.sent,
    session_id: idOf(connection.session),
    session_timeout: connection.timeoutMillis,
    ...latencyOf(connection.traffic),
  }));
  return { connections, secure_connections: [] };
}

/** The ephemeral nodes by session, as many as `dumpCharsMax` allows. */
function ephemeralsOf({ connections: { znodes } }: Monitored): string {
  const { ephemerals, totals } = znodes.tree;
  const owners = [...znodes.sessions.keys()].filter((id) => ephemerals.loadOf(id) > 0);
  let text = `Sessions with Ephemerals (${owners.length}):\n`;
  let left = totals.ephemerals;
  for (const id of owners) {
    text += `${idOf(id)}:\n`;
    for (const path of ephemerals.pathsOf(id)) {
      if (text.length >= dumpCharsMax) return `${text}and ${left} more ephemeral nodes\n`;
      text += `\t${path}\n`;
      left -= 1;
    }
  }
  return text;
}

function requesterLine({ requester }: Monitored): string {
  return ` /${requester}[0](queued=0,recved=1,sent=0)\n`;
}

function briefly({ client, outstanding, traffic: { received, sent } }: Connection): string {
  return `/${client.remoteAddress}[1](queued=${outstanding},recved=${received},sent=${sent}`;
}

function inFull(connection: Connection): string {
  const { session, establishedAt, timeoutMillis, traffic } = connection;
  const { avg_latency: average, max_latency: longest } = latencyOf(traffic);
  const times = `minlat=0,avglat=${Math.round(average)},maxlat=${longest}`;
  const { lastCode, lastXid, lastZxid, lastArrival, lastMillis } = traffic;
  const operation = lastCode === null ? 'SESS' : (shortNames[lastCode] ?? 'NA');
  const about = `sid=${idOf(session)},lop=${operation},est=${establishedAt},to=${timeoutMillis}`;
  const lastIds = `lcxid=${idOf(lastXid)},lzxid=${idOf(lastZxid)}`;
  const lastTimes = `lresp=${Math.round(lastArrival + lastMillis)},llat=${Math.round(lastMillis)}`;
  return `${briefly(connection)},${about},${lastIds},${lastTimes},${times}`;
}

function listOf({ connections }: Monitored, text: (connection: Connection) => string): string {
  return [...connections.all.values()].map(text).join('');
}

function linesOf(all: Figures, line: (name: string, value: string | number) => string): string {
  return Object.entries(all).reduce((text, [name, value]) => `${text}${line(name, value)}\n`, '');
}

function indented(lines: Iterable<string>): string {
  return [...lines].map((line) => `\t${line}\n`).join('');
}

function inSnakeCase(all: Figures): Figures {
  const snake = (name: string): string => name.replace(/[A-Z]/g, '_$&').toLowerCase();
  return Object.fromEntries(Object.entries(all).map(([name, value]) => [snake(name), value]));
}
