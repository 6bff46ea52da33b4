/**
 * Runs a server inside another program. It takes the settings of `quorate start` as an object,
 * checks them the same way, and uses no signals, exits or terminal. Of the environment's settings
 * it reads only QUORATE_SECRET_FILE.
 */

import * as v from 'valibot';
import { callback, having, optionsOf, take, text } from '../../core/base/arguments.ts';
import { invalidInput } from '../../core/base/errors.ts';
import type { Log } from '../../core/base/log.ts';
import type { InnerServer, Server, ServerSurroundings } from './server.ts';
import type { ServerConfig } from './settings/config.ts';

/** Settings of an embedded server: those of docs/reference/configuration.md, in camel case. Times
 * are milliseconds, and sizes are bytes. */
export interface ServerOptions
  extends Partial<
    Omit<
      ServerConfig,
      | 'host'
      | 'port'
      | 'secret'
      | 'secretFile'
      | 'metricsListen'
      | 'asEtcd'
      | 'isOpenImplied'
      | 'plainMetrics'
      | 'hidesAccounts'
    >
  > {
  /** The name of this server. @default the name in the data directory, or else a new, unique one */
  readonly id?: string;
  /** The file with the secret of the cluster. @default QUORATE_SECRET_FILE; else the server makes
   * or finds a secret for this account, if other machines or accounts can reach it */
  readonly secretFile?: string;
  /** The secret itself, instead of `secretFile`: its text, or 64 hexadecimal digits. */
  readonly secret?: string | undefined;
  /** Address to listen on, `host:port`; port 0: any free port. @default 127.0.0.1:5555 */
  readonly listen?: string;
  /** Addresses for metrics, health and status over HTTP, `host:port`. @default none */
  readonly metricsListen?: string | readonly string[];
  /** Receives the log messages of the server. @default warnings and errors go to standard error */
  readonly log?: Log | undefined;
  /**
   * Called when the disk failed, an invariant broke, or the server's thread crashed. The server has
   * ended then. @default throws an uncaught error
   */
  readonly onFatal?: ((reason: string) => void) | undefined;
  /**
   * Ends a start that waits. A damaged member can start over only when its cluster has a leader;
   * until then `createServer` is pending. When aborted, it rejects with the damage; nothing was
   * changed.
   * @default it waits without a limit
   */
  readonly signal?: AbortSignal | undefined;
}

const anyOptions = having<ServerOptions>('an object of settings', {});

/** Options that are not settings of `quorate start`. */
const ownOptions = optionsOf<Pick<ServerOptions, 'log' | 'onFatal' | 'secret' | 'signal'>>()({
  log: v.optional(
    having<Log>('an object of the functions error, warn, info and debug', {
      error: 'function',
      warn: 'function',
      info: 'function',
      debug: 'function',
    }),
  ),
  onFatal: v.optional(callback<(reason: string) => void>()),
  secret: v.optional(text),
  signal: v.optional(having<AbortSignal>('an AbortSignal', { aborted: 'boolean' })),
});

/**
 * Starts a server in a thread of this process.
 * @throws QuorateError BAD_REQUEST with all errors of the options, or the error of a failed start:
 * port taken, data directory unreadable, damaged, in use, or of another cluster or server.
 * @example
 * const server = await createServer({ listen: '127.0.0.1:0', mdns: false, data: 'data/test' });
 * const client = await connect({ server });
 */
export async function createServer(options: ServerOptions = {}): Promise<Server> {
  const server = await createServerBy(async (config, surroundings) => {
    const { startInThread } = await import('./thread/server-thread.ts');
    return startInThread(config, surroundings);
  }, options);
  // The server no longer stops with a program that hangs. It notices that by the program's pings.
  server.program.start();
  return server;
}

/** Does what `createServer` does, with a given way to start the server. Tests that only need a
 * server save the thread, which would load the server's code again. @internal */
export async function createServerBy(
  start: (config: ServerConfig, surroundings: ServerSurroundings) => Promise<InnerServer>,
  options: ServerOptions,
): Promise<Server & { readonly program: { start(): void } }> {
  const { log, onFatal, secret, signal, ...settings } = take(anyOptions, options, 'options');
  const own = ownOptions({ log, onFatal, secret, signal });
  // This code is loaded only here, because most programs are only clients.
  const [{ readConfig, withAbsolutePaths }, { stderrLog }, { withProgram }] = await Promise.all([
    import('./settings/config.ts'),
    import('./process/stderr-log.ts'),
    import('./with-program.ts'),
  ]);
  const { QUORATE_SECRET_FILE } = process.env;
  const environment = own.secret === undefined ? { QUORATE_SECRET_FILE } : {};
  const read = readConfig({ flags: {}, environment, options: settings, secret: own.secret });
  if (!read.ok) throw invalidInput(read.errors.join('; '));
  const given = withAbsolutePaths(read.config);
  if (process.permission) (await import('./needed-permissions.ts')).checkPermissions(given);
  const config = settings.id == null ? { ...given, id: await nameWithoutId(given) } : given;
  const logged =
    own.log ?? stderrLog(config.id, settings.logLevel == null ? 'warn' : config.logLevel);
  const surroundings = { log: logged, fatal: own.onFatal ?? crash, giveUp: own.signal };
  return withProgram(await start(config, surroundings), config, logged);
}

async function nameWithoutId({ data, restoreFrom }: ServerConfig): Promise<string> {
  const { serverNameIn, uniqueServerName } = await import('./data-directory/server-name.ts');
  const kept = await serverNameIn(data);
  if (kept === null && restoreFrom !== null) {
    throw invalidInput('restoreFrom needs id: only the same name can continue a failed restore');
  }
  return kept ?? uniqueServerName();
}

function crash(reason: string): void {
  // The error is thrown outside all promises and handlers, so that nothing catches it by accident
  // and the process ends.
  setImmediate(() => {
    throw new Error(`this server cannot continue: ${reason}`);
  });
}
