/**
 * A Quorate server: creates from a configuration the parts that last as long as the server does,
 * and gives them to each of its runs (running-server.ts).
 */

import { serverParts } from '../../addons/server-parts.ts';
import { QuorateError } from '../../core/base/errors.ts';
import type { Log } from '../../core/base/log.ts';
import { Meters } from '../../core/base/metrics/meters.ts';
import { backgroundClock, nodeClock } from '../../core/base/node-clock.ts';
import { guarded } from '../../core/replica/checkpoints/guarded-store.ts';
import { checkSystem } from '../../core/storage/disk/node-disk.ts';
import { peerIdOfKey } from '../../core/transport/libp2p/peer-key.ts';
import { LocalStream } from '../../core/transport/network/local-stream.ts';
import type { ClientDialer } from '../../core/transport/transport.ts';
import { changedTags, type Tags } from '../../core/wire/status/tags.ts';
import type { Fleet } from '../client/types/fleet-shapes.ts';
import type { ClusterStatus } from '../proto/client/client-messages.ts';
import { tellsOwners } from './auth/local-accounts.ts';
import { securityOf } from './auth/security.ts';
import { watchSecret } from './auth/watched-secret.ts';
import { continuousBackups } from './backup/backups.ts';
import { type OwnServer, saveByCommand } from './backup/commands.ts';
import { restoreAtStart } from './backup/restore-at-start.ts';
import { heedNote } from './cluster-note/lost-data.ts';
import {
  type DirectoryDeps,
  type OpenDirectory,
  openDataDirectory,
} from './data-directory/data-directory.ts';
import { repairDirectory } from './data-directory/repair.ts';
import { createFronts } from './fronts.ts';
import { type LocalAccess, localDialer } from './local-dialer.ts';
import { socketsMax } from './process/open-files.ts';
import type { Ask } from './process/terminal.ts';
import { type ReadyOptions, whenReady } from './readiness.ts';
import { type RunDeps, RunningServer } from './running-server.ts';
import { ServerSecret } from './secret/server-secret.ts';
import type { ServerConfig } from './settings/config.ts';
import { settingsSummary } from './settings/settings-summary.ts';
import { type ServerEnd, type StopOptions, type Stopping, stoppingOf } from './stopping.ts';
import { Supervisor } from './supervisor.ts';
import { tracesOf } from './traces/trace-settings.ts';

/** What the program around a server provides. @internal */
export interface ServerSurroundings {
  /** Asks the person at the terminal. @default nobody is asked */
  readonly ask?: Ask | undefined;
  readonly log: Log;
  /** Called when a disk failed or an invariant broke. It must end the process at once, since
   * nothing more may be written. */
  readonly fatal: (reason: string) => void;
  /** Aborts a start that waits for other servers. A damaged member waits so before its repair.
   * @default none */
  readonly giveUp?: AbortSignal | undefined;
}

/** A running server. */
export interface Server extends Fleet {
  /** The name by which other members call this program: the setting `id`. */
  readonly name: string;
  readonly peerId: string;
  /** The addresses at which others reach this server, `host:port`. */
  readonly addresses: readonly string[];
  /** The state of the cluster, as this server sees it. After the server's end, `self.role` is
   * `stopped`, and there is no leader. */
  status(): ClusterStatus;
  /**
   * Resolves when the server is a member, has caught up with its cluster, and has a leader.
   * @throws QuorateError STOPPING if the server ends first. If aborted, the signal's reason.
   * @example
   * await server.ready({ signal: AbortSignal.timeout(30_000) });
   */
  ready(options?: ReadyOptions): Promise<void>;
  /** Connects to this server without a socket. `connect({ server })` calls it. */
  dialer(): ClientDialer;
  /**
   * Hands the leadership and the vote to other servers, for at most six seconds unless the
   * majority needs this server. Then answers
   * waiting requests, and closes the network and the log.
   * @throws QuorateError BAD_REQUEST for wrong options; the server keeps running
   * @example
   * await server.stop({ leave: true });
   */
  stop(options?: StopOptions): Promise<void>;
  /** Resolves when the server has ended, for any reason. */
  readonly ended: Promise<ServerEnd>;
  /** Stops the server at the end of a block: `await using server = await createServer(…)`. */
  [Symbol.asyncDispose](): Promise<void>;
}

/** A server without its program, which with-program.ts adds. @internal */
export type InnerServer = Omit<Server, 'name' | Exclude<keyof Fleet, 'setTags'>>;

/** A server, with functions that only its own process may call. @internal */
export interface StartedServer extends InnerServer, Omit<Stopping, 'stop'> {
  /** Moves the HTTP pages for metrics and health to these addresses. Rejects if an address is not
   * allowed or not available. */
  serveMetrics(addresses: readonly string[]): Promise<void>;
  /** Sets the file that is watched for a new secret. */
  useSecretFile(path: string): void;
  /** Replaces all tags, as the setting does. */
  replaceTags(tags: Tags): void;
  readonly secret: ServerSecret;
  readonly access: LocalAccess;
}

/**
 * Starts a server.
 * @throws QuorateError with one line that says what is wrong and what to do: port taken, data
 * directory unreadable, damaged, in use, or of another cluster or server.
 * @internal
 */
export async function startServer(
  given: ServerConfig,
  surroundings: ServerSurroundings,
): Promise<StartedServer> {
  checkSystem();
  const addons = serverParts.map((create) => create());
  const log = addons.reduce((inner, addon) => addon.tee?.(inner) ?? inner, surroundings.log);
  const { fatal, giveUp } = surroundings;
  const { config: heeded, ...noted } = await heedNote(given, { ...surroundings, log });
  const secret = new ServerSecret({ ...heeded, hidesAccounts: !(await tellsOwners()) }, log);
  const { config } = secret;
  await restoreAtStart(config, log, giveUp);
  for (const addon of addons) addon.readFiles?.(config);
  const security = await securityOf(config, log);
  const traces = await tracesOf(config, log);
  const meters = new Meters(nodeClock, traces?.tracer);
  const directory = await openWithSecret(secret, { clock: nodeClock, meters, log, fatal }, giveUp);
  const sockets = socketsMax(log);
  const status = (): ClusterStatus => supervisor.run.status();
  const ownServer = (): OwnServer => ({
    accept: accessTo(supervisor, runDeps).accept,
    clusterId: status().clusterId,
  });
  const save = (file: string, signal: AbortSignal) =>
    saveByCommand(file, ownServer(), { signal, isStale: true });
  const waiting = () => supervisor.run.waiting;
  const usages = () => [...supervisor.run.usages(), ...(security.auditFile?.usages() ?? [])];
  const shared = { log, security, meters, addons, sockets, usages, waiting, saveBackup: save };
  const store = () => directory.store;
  const clusterName = () => status().cluster;
  const local = (): InnerServer => serverOf(supervisor, runDeps, stop);
  const fronts = createFronts(config, { ...shared, store, clusterName, local });
  const othersTimes = () => supervisor.run.othersBackupTimes();
  const backups = await continuousBackups(config, { log, status, othersTimes }, ownServer);
  const reports = {
    error: () => supervisor.error,
    backups: backups === null ? undefined : () => backups.report,
    security: security.status,
    settings: await settingsSummary(config),
  };
  const secretReloads = watchSecret(secret, backgroundClock, log);
  const close = async (): Promise<void> => {
    secretReloads.cancel();
    backups?.stop();
    security.stop();
    await security.auditFile?.close();
    await fronts.http.close();
    await noted.note.written();
    await directory.close();
    await traces?.stop();
  };
  const tags = config.tags ?? {};
  const parts = { noted, directory, secret, sockets, security, fronts, reports, tags };
  const runDeps = { ...parts, config, log, fatal, ask: surroundings.ask, port: config.port };
  const supervisor: Supervisor = supervisorOf(runDeps, close);
  await openMetrics(supervisor, runDeps, close);
  await supervisor.start(giveUp);
  backups?.start();
  security.warn();
  const { stop, ...stopping } = stoppingOf(supervisor, config.leaveOnStop, () => backups?.finish());
  return Object.assign(serverOf(supervisor, runDeps, stop), {
    ...stopping,
    secret,
    access: accessTo(supervisor, runDeps),
    replaceTags: (tags: Tags) => supervisor.run.setTags(tags),
    serveMetrics: (addresses: readonly string[]) => security.moveMetrics(fronts.http, addresses),
    useSecretFile: (path: string) => secret.useFile(path),
  });
}

function supervisorOf(deps: RunDeps, close: () => Promise<void>): Supervisor {
  const { config, directory, log, fatal } = deps;
  return new Supervisor({
    build: (hints) => new RunningServer(hints, deps),
    reset: (giveUp) => directory.reset(giveUp),
    setAside: async (giveUp) => {
      if (directory.membership !== null) await directory.setAside(directory.membership, { giveUp });
    },
    repaired: (error, giveUp) => repairDirectory(error, { config, directory, log }, giveUp),
    close,
    fatal,
  });
}

/** Opens the metrics port before the server starts. The start may take long, and the status page
 * shows its progress. */
async function openMetrics(
  supervisor: Supervisor,
  { fronts, config }: RunDeps,
  close: () => Promise<void>,
): Promise<void> {
  await fronts.http.listen(config.metricsListen).catch(async (error) => {
    await supervisor.run.abandon();
    await close();
    throw error;
  });
}

/** Opens the data directory, and chooses the secret that goes with it. */
function openWithSecret(
  secret: ServerSecret,
  deps: DirectoryDeps,
  giveUp: AbortSignal | undefined,
): Promise<OpenDirectory> {
  const { data: path, id: serverName, cluster: clusterName } = secret.config;
  const { scrubBytesPerSecond, segmentBytesMax } = secret.config;
  const owner = { path, serverName, clusterName, scrubBytesPerSecond, segmentBytesMax };
  const accept = (directory: OpenDirectory) => secret.settle(directory);
  return openDataDirectory(owner, { ...deps, accept }, giveUp);
}

function serverOf(supervisor: Supervisor, deps: RunDeps, stop: Server['stop']): InnerServer {
  return {
    setTags: (changes) => {
      const tags = changedTags(deps.tags, changes);
      if (supervisor.isStopping) throw new QuorateError('STOPPING', 'the server has stopped');
      supervisor.run.setTags(tags);
    },
    // This is a getter, because the peer id changes when a damaged server starts over with a new
    // key.
    get peerId() {
      return peerIdOfKey(deps.directory.identity.privateKey);
    },
    get addresses() {
      return supervisor.run.addresses;
    },
    status: () => supervisor.run.status(),
    ready: (options) => whenReady(supervisor, options),
    dialer: () => localDialer(accessTo(supervisor, deps), deps.config.open),
    stop,
    ended: supervisor.ended,
    [Symbol.asyncDispose]: stop,
  };
}

function accessTo(supervisor: Supervisor, { config, directory, log }: RunDeps): LocalAccess {
  return {
    identity: () => ({
      peerId: peerIdOfKey(directory.identity.privateKey),
      addresses: supervisor.run.addresses,
      keys: config.secret?.understood ?? null,
    }),
    accept: (port, clientId) => {
      if (supervisor.isStopping) return false;
      supervisor.run.accept(new LocalStream(port, clientId, (work) => guarded(work, log)));
      return true;
    },
  };
}
