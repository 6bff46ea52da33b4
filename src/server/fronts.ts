/**
 * Creates the front ends of a server: the parts that serve gRPC, ZooKeeper's protocol, the metrics
 * and the web console. They stay when the server restarts within its process, as after an eviction.
 */

import { mkdtemp, open, readdir, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { BackupFile, SaveBackup } from '../addons/console/backend/backups.ts';
import { ConsoleFront, type ConsoleFrontDeps } from '../addons/console/backend/console-front.ts';
import type { PageFile } from '../addons/console/backend/responses.ts';
import type { Timeline } from '../addons/console/backend/timeline.ts';
import { ConsoleLibrary } from '../addons/console/console-library.ts';
import type { StoreFile } from '../addons/etcd/front/etcd-context.ts';
import { adminServerOf, createZooKeeperFront } from '../addons/zookeeper/server-part.ts';
import { ClientMemory } from '../api/admission/client-memory.ts';
import { Audit } from '../api/auth/audit.ts';
import type { Front } from '../api/common/front.ts';
import { GrpcFront } from '../api/http/grpc-front.ts';
import { HttpFront } from '../api/metrics/http-front.ts';
import { batchDefaults } from '../api/quorate/batch/batch-connections.ts';
import type { Log } from '../base/log.ts';
import type { Meters } from '../base/metrics/meters.ts';
import type { Usage } from '../base/metrics/usage.ts';
import { nodeClock } from '../base/node-clock.ts';
import type { LocalServer } from '../client/options.ts';
import { guardedClock } from '../replica/checkpoints/guarded-store.ts';
import { streamsFitting } from '../transport/libp2p/transport-options.ts';
import { staysOnThisHost } from '../transport/network/socket-path.ts';
import { nodeLogins } from './auth/node-logins.ts';
import type { Security } from './auth/security.ts';
import type { ServerConfig } from './settings/config.ts';
import { apisOf, hostNamesOf, metricsTlsOf, usesTls } from './settings/http-settings.ts';
import { memoryBudget, memoryUsages } from './settings/memory-budget.ts';

export interface FrontsDeps {
  readonly log: Log;
  readonly meters: Meters;
  readonly timeline: Timeline;
  readonly sockets: number;
  readonly security: Security;
  /** How much of each limit of the server is used. */
  readonly usages: () => readonly Usage[];
  /** Writes this server's copy of the data to a backup file. */
  readonly saveBackup: (file: string, signal: AbortSignal) => Promise<unknown>;
  readonly waiting: ConsoleFrontDeps['waiting'];
  /** This server, as a client in its process sees it. */
  readonly local: () => LocalServer;
  readonly clusterName: () => string;
  readonly store: () => StoreFile | null;
}

/** The parts of a server that serve client protocols, with their shared meters and memory
 * budget. */
export type Fronts = ReturnType<typeof createFronts>;

/** Creates the parts that serve client protocols. Call it once for a server: they stay when it
 * restarts within its process. */
export function createFronts(config: ServerConfig, deps: FrontsDeps) {
  const { log, meters, timeline, usages, sockets } = deps;
  const { saslUsers, auditFile, certificates } = deps.security;
  const { recordBytesMax } = config;
  const authorizer = () => grpc.authorizer;
  const hosts = { hostNames: hostNamesOf(config), hostWhitelist: config.hostWhitelist };
  const clock = guardedClock(nodeClock, log);
  const memory = new ClientMemory(clock, memoryBudget(config.memoryBytesMax).clients, log);
  const shared = { clock, log, meters, memory, authorizer, ...hosts };
  const page: ConsoleFront = new ConsoleFront({
    ...shared,
    timeline,
    mode: config.console,
    // A server on loopback gets a secret when it joins a cluster that has one.
    get hasSecret() {
      return config.secret !== null;
    },
    hasTls: usesTls(config),
    files: pageFiles,
    backup: (...task) => temporaryBackup(deps, ...task),
    waiting: deps.waiting,
    library: new ConsoleLibrary(deps.local),
  });
  const fitting = streamsFitting(sockets, batchDefaults.operatorsMax);
  const clientsMax = Math.min(batchDefaults.clientsMax, fitting.clients);
  const own = {
    recordBytesMax,
    log,
    meters,
    consoleLink: (hasToken: boolean): string | null => page.link(hasToken),
    clientsMax,
    operatorsMax: fitting.operators,
  };
  const http = new HttpFront({
    ...shared,
    admission: deps.security.admission,
    staysOnThisHost,
    ...(config.metricsTls && certificates && { tls: metricsTlsOf(certificates) }),
    plainAddresses: config.plainMetrics,
    usages: () => [...usages(), ...memoryUsages(config.memoryBytesMax)],
    healthPage: (path, query) => {
      const { pages } = grpc.apis.find((api) => api.pages?.[path]) ?? {};
      return pages?.[path]?.(query, { isOnThisHost: false, usesTls: false }, undefined);
    },
  });
  const zooKeeper = createZooKeeperFront(config, { ...shared, sockets, saslUsers });
  const grpc: GrpcFront = new GrpcFront({
    ...shared,
    requestBytesMax: config.maxRequestBytes,
    repairsAuthority: config.oldEtcdClients,
    audit: auditFile === null ? undefined : new Audit(nodeClock, auditFile.write),
    logins: nodeLogins(config, shared),
    apis: (backend) => [
      ...apisOf(config, backend, deps.store, own),
      adminServerOf(config, zooKeeper, backend),
    ],
    pages: (exchange, gateway) =>
      http.answers(exchange.request, exchange.response, exchange.client) ||
      page.answers(exchange, gateway),
  });
  // The console comes before `grpc`, so that it ends its streams before their connections are
  // closed.
  const all: readonly Front[] = [http, page, grpc, zooKeeper];
  return { http, grpc, zooKeeper, all, meters, memory };
}

let files: ReadonlyMap<string, PageFile> | null = null;

/** The files of the web console, by path. They are loaded when a browser first asks. */
async function pageFiles(): Promise<ReadonlyMap<string, PageFile>> {
  const { consoleFiles } = await import('../addons/console/console-files.ts');
  files ??= new Map(
    Object.entries(consoleFiles()).map(([path, file]) => [
      path,
      { ...file, gzip: Buffer.from(file.gzip, 'base64') },
    ]),
  );
  return files;
}

/** How often the size of a backup in progress is measured, milliseconds: as often as the console
 * can show it. */
const progressMillis = 500;

/** Makes a backup for a download from the web console. The temporary file is opened and then
 * unlinked, so it disappears when its stream closes. */
async function temporaryBackup(
  { clusterName, saveBackup }: FrontsDeps,
  ...[signal, progressed]: Parameters<SaveBackup>
): Promise<BackupFile> {
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
  const name = `${clusterName()}-${time}.backup`;
  const directory = await mkdtemp(join(tmpdir(), 'quorate-backup-'));
  // Until the file is verified, its name has an ending.
  const measure = async (): Promise<void> => {
    const growing = (await readdir(directory)).find((one) => one.startsWith(name));
    if (growing !== undefined) progressed((await stat(join(directory, growing))).size);
  };
  const timer = setInterval(() => measure().catch(() => undefined), progressMillis);
  try {
    await saveBackup(join(directory, name), signal);
    const file = await open(join(directory, name));
    return { name, bytes: (await file.stat()).size, content: file.createReadStream() };
  } finally {
    clearInterval(timer);
    // A command that was interrupted may still be creating or removing files.
    await rm(directory, { recursive: true, force: true, maxRetries: 3 });
  }
}
