/**
 * What all client commands share: the global options, a client that is open while the command runs,
 * and standard output. The time limit includes connecting.
 */

import type { Client } from '../../client/client.js';
import { defaultTargets } from '../../client/default-targets.js';
import { UsageError } from './error-text.js';
import { interruptible } from './interruptible.js';
import type { LoginFlags } from './login.js';

/** Options that every command takes, as the parser gives them. */
export interface GlobalOptions extends LoginFlags {
  readonly json?: true;
  readonly targets?: readonly string[];
  /** Milliseconds. */
  readonly timeout?: number;
  readonly secretFile?: string;
  readonly clusterId?: string;
  /** The shell that runs the command, if any. */
  readonly shell?: ShellSide;
}

/** What the shell provides to its commands. */
export interface ShellSide {
  /** The shell's own options: the defaults for its commands. */
  readonly options: GlobalOptions;
  /** Returns the shell's only connection, opened on first use. */
  client(): Promise<Client>;
  /** Aborted by Ctrl-C, which ends the command but not the shell. */
  readonly signal: AbortSignal;
}

const timeoutMillisDefault = 5000;
/**
 * Default time limit for removing a member. A new leader waits for the stabilisation time (5 s)
 * before it changes members. After 20 s it gives up and reports the reason.
 */
const changeMillisDefault = 30_000;
/** Time for a request when connecting took nearly the whole time limit. */
const requestMillisMin = 200;
const closeMillisMax = 300;

/** What a running command works with. */
export interface CommandContext {
  readonly client: Client;
  readonly json: boolean;
  /** The rest of the time limit, milliseconds, for the first request. */
  readonly timeoutMillis: number;
  /** The whole time limit, for each request of a command with many. */
  readonly timeoutMillisEach: number;
  /**
   * Set only in the shell: an option for calls that continue until Ctrl-C, which then ends only the
   * command. Elsewhere Ctrl-C ends the process.
   */
  readonly interrupt?: { readonly signal: AbortSignal };
}

/** Like `withClient`, for a command that removes a member: its default time limit is longer. */
export function withPatientClient(
  options: GlobalOptions,
  command: (context: CommandContext) => Promise<void>,
): Promise<void> {
  if (timeoutOf(options) !== undefined) return withClient(options, command);
  const limits = { timeoutMillis: changeMillisDefault, timeoutMillisEach: changeMillisDefault };
  // Connecting has the usual time limit.
  return withClient(options, (context) => command({ ...context, ...limits }));
}

/**
 * Connects, runs `command`, and always closes the client. A command of the shell uses the shell's
 * connection, unless its options name servers, a cluster, a secret or a user.
 */
export async function withClient(
  options: GlobalOptions,
  command: (context: CommandContext) => Promise<void>,
): Promise<void> {
  const timeoutMillis = timeLimitOf(options);
  // The time limit does not include the time to type a password.
  await credentialsOf(options);
  const startMillis = performance.now();
  const { shell, targets, secretFile, clusterId, user, tlsCert } = options;
  const own = targets ?? secretFile ?? clusterId ?? user ?? tlsCert;
  const isLent = shell !== undefined && own === undefined;
  const client = await (isLent ? shell.client() : openClient(options));
  try {
    const leftMillis = timeoutMillis - (performance.now() - startMillis);
    await command({
      client: shell === undefined ? client : interruptible(client, shell.signal),
      json: options.json === true,
      timeoutMillis: Math.max(requestMillisMin, Math.round(leftMillis)),
      timeoutMillisEach: timeoutMillis,
      ...(shell === undefined ? {} : { interrupt: { signal: shell.signal } }),
    });
  } finally {
    if (!isLent) {
      await Promise.race([client.close(), new Promise((go) => setTimeout(go, closeMillisMax))]);
    }
  }
}

/** Like `withClient`, for a command that only shows a state: it accepts any cluster. */
export function withReadOnlyClient(
  options: GlobalOptions,
  command: (context: CommandContext) => Promise<void>,
): Promise<void> {
  const isOfShell = options.shell !== undefined;
  return withClient(isOfShell ? options : { ...options, clusterId: 'any' }, command);
}

/** Connects to the servers that the options name. */
export async function openClient(options: GlobalOptions): Promise<Client> {
  const { connect } = await import('../../client/connect.js');
  const targets = await checkedTargets(targetsOf(options));
  const secret = await credentialsOf(options);
  const timeoutMillis = timeLimitOf(options);
  const ending = options.shell === undefined ? {} : { signal: options.shell.signal };
  // A command is too short for a move to the leader to pay off. People mean the first server.
  const habits = { preferLeader: false, inOrder: true };
  const clusterId = clusterIdOf(options);
  return await connect({ targets, timeoutMillis, clusterId, ...habits, ...secret, ...ending });
}

/** The cluster that a command may use; null: the first that it reaches. */
function clusterIdOf({ clusterId, shell }: GlobalOptions): string | null {
  const named = clusterId ?? shell?.options.clusterId ?? process.env['QUORATE_CLUSTER_ID'] ?? '';
  return named === '' ? null : named;
}

/** The time limit of a command, milliseconds. */
export function timeLimitOf(options: GlobalOptions): number {
  return timeoutOf(options) ?? timeoutMillisDefault;
}

/** The time limit of the command or of the whole shell. */
function timeoutOf({ timeout, shell }: GlobalOptions): number | undefined {
  return timeout ?? shell?.options.timeout;
}

/** Targets with defaults filled in. @throws UsageError that lists all errors. */
export async function checkedTargets(named: readonly string[]): Promise<readonly string[]> {
  const { resolveTargets } = await import('../../client/options.js');
  const errors: string[] = [];
  const targets = resolveTargets(named, errors);
  if (errors.length > 0) throw new UsageError(`-t: ${errors.join('; ')}`);
  return targets;
}

/** The servers to try: -t, those of the shell, QUORATE_TARGETS, or this machine. */
export function targetsOf(options: GlobalOptions): readonly string[] {
  if (options.targets && options.targets.length > 0) return options.targets;
  if (options.shell !== undefined) return targetsOf(options.shell.options);
  const targets = defaultTargets();
  if (targets.length > 0) return targets;
  // "$A,$B" with unset variables does not mean this machine.
  const named = process.env['QUORATE_TARGETS'];
  throw new UsageError(`QUORATE_TARGETS="${named}" has no server: expected HOST:PORT`);
}

/**
 * The secret of a closed cluster, for `connect`: from the file that --secret-file or
 * QUORATE_SECRET_FILE names.
 */
export async function secretOf(options: GlobalOptions): Promise<{ secret?: string }> {
  const given = options.secretFile ?? options.shell?.options.secretFile;
  const path = given ?? process.env['QUORATE_SECRET_FILE'] ?? '';
  if (path === '') return {};
  const { readSecretFile } = await import('../../server/secret-file.js');
  try {
    return { secret: readSecretFile(path) };
  } catch (error) {
    throw new UsageError(`secret-file: ${(error as Error).message}`);
  }
}

/** The secret, the login and the certificates, for `connect`. It may ask for a password. */
export async function credentialsOf(options: GlobalOptions) {
  const { loginOf } = await import('./login.js');
  return {
    ...(await secretOf(options)),
    ...(await loginOf({ ...options.shell?.options, ...options })),
  };
}

/** Writes a line to standard output. */
export function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Writes a value as one line of JSON. A bigint becomes a string: parsers would round a number. */
export function printJson(value: unknown): void {
  print(JSON.stringify(value, (_name, part) => (typeof part === 'bigint' ? String(part) : part)));
}

/**
 * Waits until all output has been written. Writes to a pipe are asynchronous: without this, a slow
 * reader would lose the end, or the waiting output would fill the memory.
 */
export function taken(): Promise<void> {
  const { stdout } = process;
  if (stdout.writableLength === 0) return Promise.resolve();
  return new Promise((resolve) => stdout.write('', () => resolve()));
}
