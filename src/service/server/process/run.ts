/**
 * Runs a server as a process: reads the configuration, starts the server and logs its addresses. It
 * ends on a signal, on removal from the cluster, or when it cannot continue. Exit codes: 0 stopped
 * as requested, 1 could not start or continue, 2 wrong usage.
 */

import { QuorateError } from '../../../core/base/errors.ts';
import type { Log } from '../../../core/base/log.ts';
import { backgroundClock } from '../../../core/base/node-clock.ts';
import { readInTime } from '../auth/watched-files.ts';
import { type StartedServer, startServer } from '../server.ts';
import {
  type ConfigResult,
  type ConfigSources,
  configPath,
  type RawConfig,
  readConfig,
  type ServerConfig,
} from '../settings/config.ts';
import { memoryBudget } from '../settings/memory-budget.ts';
import { hasPeers } from '../settings/seed-sources.ts';
import { wantsTraces } from '../traces/trace-settings.ts';
import { limitHeapGrowth } from './heap-growth.ts';
import { createLogger, logProcessEvents, type ProcessLog } from './logger.ts';
import { type Reloadable, Reloader } from './reload.ts';
import { notifySystemd } from './systemd.ts';
import { ask, canAsk, hasTerminal } from './terminal.ts';

/** The time limit for closing a server after its handover, milliseconds. */
const closeMillisMax = 3000;

/** A signal within this time after the first is taken for the same one, milliseconds. A signal for
 * a process group arrives twice if a parent such as make passes it on. */
const echoMillisMax = 100;

/** Signals that stop a server. */
const signals = ['SIGINT', 'SIGTERM'] as const;

/**
 * Starts a server from raw settings and waits for its end.
 * @param warnings about the settings, for the log
 * @returns the exit code
 */
export async function runServer(
  flags: RawConfig,
  warnings: readonly string[] = [],
): Promise<number> {
  const sources = { flags, environment: process.env };
  const read = readConfig(sources);
  const { id: name, logFormat: format } = read.ok ? read.config : read.readable;
  const log = createLogger({ level: read.ok ? read.config.logLevel : 'error', name, format });
  if (!read.ok) {
    for (const problem of read.errors) log.fatal(problem);
    log.end();
    return 2;
  }
  logProcessEvents(log, (reason) => die(log, reason));
  endWithParent(log);
  const { config } = read;
  for (const warning of warnings) log.warn({}, warning);
  limitHeapGrowth(memoryBudget(config.memoryBytesMax));
  // Each signal has one listener for the life of the process, and only `stop` is replaced. A signal
  // that arrives while listeners are exchanged would be lost.
  let stop = (): void => abandonStart(log);
  for (const signal of signals) process.on(signal, () => stop());
  const fatal = (reason: string): void => die(log, reason);
  const starting = startServer(config, { log, fatal, ...(canAsk() && { ask }) });
  const reloader = new Reloader(config, (active) => readAgain(sources, active), log);
  const target = reloadable(config, log, starting);
  process.on('SIGHUP', () => {
    // On a terminal, SIGHUP means that the window was closed.
    if (hasTerminal) stop();
    else void reloader.reload(target);
  });
  let server: StartedServer;
  try {
    server = await starting;
  } catch (error) {
    log.fatal(startErrorText(error));
    log.end();
    return 1;
  }
  stop = stopper(server, log);
  // The line "listening" must come after `stop` is set, because a process that waits for the line
  // may send a signal at once.
  announce(server, config, log);
  void notifySystemd(log);
  await server.ended;
  // With traces, the process exits explicitly. Their exporter may still wait for a collector that
  // does not answer, and would keep the process alive.
  return wantsTraces() ? quit(log, 0) : 0;
}

/** Reads the settings, unless their files are on a disk that hangs: `readConfig` would block. */
async function readAgain(sources: ConfigSources, active: ServerConfig): Promise<ConfigResult> {
  for (const path of [configPath(sources), active.secretFile]) {
    const error = path && (await readInTime(path, backgroundClock).catch((thrown) => thrown));
    if (error?.code === 'ETIMEDOUT')
      return { ok: false, errors: [error.message], readable: active };
  }
  return readConfig(sources);
}

/** The settings that SIGHUP can change. */
function reloadable(
  { secret }: ServerConfig,
  log: ProcessLog,
  starting: Promise<StartedServer>,
): Reloadable {
  return {
    logLevel: (level) => {
      log.level = level;
    },
    secretFile: async (path) => {
      // Adding the first secret or removing the last one needs a restart, so the server keeps
      // its old file in those cases.
      if (secret !== null && path !== null) (await starting).useSecretFile(path);
    },
    secret: async (next) => {
      if (secret !== null && next !== null) (await starting).secret.change(next);
      else throw new Error('to add the first secret or remove the last one, restart the server');
    },
    metricsListen: async (address) => (await starting).serveMetrics(address),
    tags: async (tags) => (await starting).replaceTags(tags ?? {}),
  };
}

function announce(server: StartedServer, config: ServerConfig, log: Log): void {
  const { addresses, peerId } = server;
  const { cluster: name, clusterId } = server.status();
  // A new server that was given no cluster name takes that of its peers.
  const cluster = clusterId === null && hasPeers(config) ? (config.cluster ?? undefined) : name;
  log.info({ addresses, cluster, data: config.data, peerId }, 'listening');
  const { keys: secretIds } = server.secret.greeting;
  if (secretIds.length > 0)
    log.info({ secretIds }, 'only servers and clients with the secret can connect');
}

/** Ends this process when its parent ends, if it has an IPC channel to the parent, as under
 * `quorate dev`. The channel closes even if the parent is killed. */
function endWithParent(log: ProcessLog): void {
  if (process.send === undefined) return;
  if (!process.connected) quit(log, 1);
  process.once('disconnect', () => quit(log, 1));
}

/** Handles a signal during the start, which may take long: a damaged member waits for a leader. No
 * requests are served yet, and any write may be interrupted, so the process ends at once. */
function abandonStart(log: ProcessLog): never {
  log.info({}, 'stopped before it had started');
  quit(log, 0);
}

/** Makes the signal handler of a running server. The first signal stops the server in order, within
 * a time limit. A second signal ends the handover. */
function stopper(server: StartedServer, log: ProcessLog): () => void {
  const exitSoon = (): void => {
    const late = setTimeout(() => {
      log.error({ closeMillisMax }, 'the shutdown took too long; exiting now');
      quit(log, 1);
    }, closeMillisMax);
    late.unref();
  };
  let firstAt: number | null = null;
  return () => {
    if (firstAt === null) {
      log.info({}, 'stopping');
      void Promise.race([server.stop(), server.timeUp]).then(exitSoon);
      firstAt = performance.now();
    } else if (performance.now() - firstAt > echoMillisMax) server.hurry();
  };
}

/** The disk or an invariant failed: nothing may be written any more, so the process ends at
 * once. */
function die(log: ProcessLog, reason: string): never {
  log.fatal(`this server cannot continue: ${reason}`);
  quit(log, 1);
}

function quit(log: ProcessLog, code: number): never {
  log.end();
  process.exit(code);
}

function startErrorText(error: unknown): string {
  if (error instanceof QuorateError) return error.message;
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
