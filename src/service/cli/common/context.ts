/**
 * What all commands share: the global options, a client that is open while the command runs, and
 * standard output. The time limit includes connecting.
 */

import { printable, printableLines } from '../../../core/base/text/one-line.ts';
import type { Client } from '../../client/client.ts';
import { defaultTargets, splitTargets } from '../../client/default-targets.ts';
import type { LocalServer } from '../../client/options.ts';
import type { CallOptions } from '../../client/types/calls.ts';
import { terminalText } from '../text/printable.ts';
import { exitCodes, UsageError } from './error-text.ts';
import type { GlobalOptions } from './global-options.ts';
import { withNotedMembers } from './noted-members.ts';

/** What the shell provides to its commands. */
export interface ShellSide {
  /** The shell's own options: the defaults for its commands. */
  readonly options: GlobalOptions;
  /** Defaults that the shell sets for parameters, by their keys, such as `-s, --stream <name>`. */
  readonly defaults: Readonly<Record<string, unknown>>;
  /** Returns the shell's only connection, opened on first use. */
  client(): Promise<Client>;
  /** Aborted by Ctrl-C, which ends the command but not the shell. */
  readonly signal: AbortSignal;
}

const timeoutMillisDefault = 5000;
/** Time for a request when connecting took nearly the whole time limit. */
const requestMillisMin = 200;
const closeMillisMax = 300;

/** Options for `connect` that accept any cluster, for commands that only show a state. */
export const anyCluster: GlobalOptions = { clusterId: 'any' };

/**
 * What a running command works with: options, client and output. The arrow functions are bound, so
 * commands may destructure them.
 */
export class CommandContext {
  /** The options on the line of this command. */
  readonly ownOptions: GlobalOptions;
  /** The options of this command, with the options of `quorate shell` as defaults. */
  readonly options: GlobalOptions;
  readonly json: boolean;
  /** The shell that runs the command, if any. */
  readonly shell: ShellSide | undefined;
  /**
   * In `quorate shell`, the signal that Ctrl-C aborts. Undefined elsewhere: Ctrl-C ends the
   * process.
   */
  readonly signal: AbortSignal | undefined;
  #ownClient: Client | null = null;
  /**
   * How long connecting took, milliseconds. It is subtracted from the first request's time limit.
   */
  #spentMillis = 0;

  constructor(ownOptions: GlobalOptions, shell?: ShellSide) {
    this.ownOptions = ownOptions;
    this.options = { ...shell?.options, ...ownOptions };
    this.json = ownOptions.json === true;
    this.shell = shell;
    this.signal = shell?.signal;
  }

  /**
   * Returns the client, which the first call opens. A command of the shell uses the shell's
   * connection, unless its options name servers, a cluster, a secret or a user.
   */
  readonly connect = async (overrides: GlobalOptions = {}): Promise<Client> => {
    if (this.#ownClient !== null) return this.#ownClient;
    // The password is asked for first, so that the time limit does not include the time to type it.
    if (!this.options.viaParent) await credentialsOf(this.options);
    const startMillis = performance.now();
    const { targets, secretFile, clusterId, user, tlsCert } = this.ownOptions;
    const own = targets ?? secretFile ?? clusterId ?? user ?? tlsCert;
    const lent = own === undefined ? await this.shell?.client() : undefined;
    const client = lent ?? (await openClient({ ...this.options, ...overrides }, this.signal));
    if (client !== lent) this.#ownClient = client;
    this.#spentMillis = Math.round(performance.now() - startMillis);
    return client;
  };

  /**
   * The time limit and signal for the next request. The first request gets the time that connecting
   * has left, and each later request the whole limit.
   * @param longMillis the limit without --timeout, for a request that takes longer than most
   */
  readonly limits = (longMillis?: number): Required<CallOptions> => {
    const leftMillis = Math.max(requestMillisMin, timeLimitOf(this.options) - this.#spentMillis);
    this.#spentMillis = 0;
    const isSet = this.options.timeout !== undefined;
    return {
      timeoutMillis: isSet ? leftMillis : (longMillis ?? leftMillis),
      signal: this.signal,
    };
  };

  /** Prints a result: `value` with --json, and `text` otherwise. */
  readonly report = (value: unknown, text: string): void => {
    if (this.json) printJson(value);
    else print(text);
  };

  /** Prints data: as text on a terminal or in the shell, elsewhere as its exact bytes. */
  readonly printData = (data: Uint8Array): void => {
    if (process.stdout.isTTY || this.shell !== undefined) print(terminalText(data));
    else process.stdout.write(data);
  };

  /** Closes the client, unless it is the shell's. */
  async close(): Promise<void> {
    const client = this.#ownClient;
    if (client === null) return;
    this.#ownClient = null;
    await Promise.race([client.close(), new Promise((go) => setTimeout(go, closeMillisMax))]);
  }
}

/** Connects to the servers that the options name. */
export async function openClient(options: GlobalOptions, signal?: AbortSignal): Promise<Client> {
  const { connect } = await import('../../client/connect.ts');
  const named = options.viaParent ? [] : targetsOf(options);
  const access = options.viaParent
    ? await viaParent()
    : { targets: await checkedTargets(named), ...(await credentialsOf(options)) };
  const timeoutMillis = timeLimitOf(options);
  // A command is too short for a move to the leader to pay off. The targets are tried in order,
  // because people expect the first server that they name to answer.
  const preferences = { preferLeader: false, inOrder: true };
  // With null, the client uses the first cluster that it reaches.
  const clusterId = options.clusterId ?? (process.env['QUORATE_CLUSTER_ID'] || null);
  try {
    return await connect({ ...access, timeoutMillis, clusterId, signal, ...preferences });
  } catch (error) {
    throw await withNotedMembers(error, named);
  }
}

/** The option of `connect` for a command that a server has started. The command ends with that
 * server, and ignores the targets and the login in its environment. */
async function viaParent(): Promise<{ readonly server: LocalServer }> {
  if (!process.connected) throw new UsageError('--via-parent is only for the commands of a server');
  process.once('disconnect', () => process.exit(exitCodes.interrupted));
  const { parentServer } = await import('../../server/backup/parent-channel.ts');
  return { server: parentServer() };
}

/** The time limit of a command, milliseconds. */
export function timeLimitOf(options: GlobalOptions): number {
  return options.timeout ?? timeoutMillisDefault;
}

/** Targets with defaults filled in. @throws UsageError that lists all errors. */
export async function checkedTargets(named: readonly string[]): Promise<readonly string[]> {
  const { resolveTargets } = await import('../../client/options.ts');
  return resolveTargets(named, (message) => new UsageError(`-t: ${message}`));
}

/** The servers to try: -t, QUORATE_TARGETS, or this machine. */
export function targetsOf(options: GlobalOptions): readonly string[] {
  const targets = options.targets ?? defaultTargets();
  if (targets.length > 0) return targets;
  // QUORATE_TARGETS is set but names no server, as "$A,$B" does with unset variables. That must not
  // fall back to the servers on this machine.
  const named = process.env['QUORATE_TARGETS'];
  throw new UsageError(`QUORATE_TARGETS="${named}" has no server: expected HOST:PORT`);
}

/** Only the servers that -t or QUORATE_TARGETS name: possibly none. */
export async function namedTargets(options: GlobalOptions): Promise<readonly string[]> {
  const named = options.targets ?? splitTargets(process.env['QUORATE_TARGETS'] ?? '');
  return named.length === 0 ? [] : checkedTargets(named);
}

/**
 * The secret of a closed cluster, for `connect`: from the file that --secret-file or
 * QUORATE_SECRET_FILE names.
 */
export async function secretOf(options: GlobalOptions): Promise<{ secret?: string }> {
  const path = options.secretFile ?? process.env['QUORATE_SECRET_FILE'] ?? '';
  if (path === '') return {};
  const { readSecretFile } = await import('../../../core/transport/network/secret-file.ts');
  try {
    return { secret: readSecretFile(path) };
  } catch (error) {
    throw new UsageError(`secret-file: ${(error as Error).message}`);
  }
}

/** The secret, the login and the certificates, for `connect`. May ask for a password. */
export async function credentialsOf(options: GlobalOptions) {
  const { loginOf } = await import('./login.ts');
  return { open: options.open, ...(await secretOf(options)), ...(await loginOf(options)) };
}

/** Writes lines to standard output, with their control characters escaped. */
export function print(text: string): void {
  process.stdout.write(`${printableLines(text)}\n`);
}

/** Writes one line to standard error, with its control characters escaped. */
export function warn(line: string): void {
  process.stderr.write(`quorate: ${printable(line)}\n`);
}

/** Writes a value as one line of JSON. A bigint becomes a string: parsers would round a number. */
export function printJson(value: unknown): void {
  print(JSON.stringify(value, (_name, part) => (typeof part === 'bigint' ? String(part) : part)));
}

/**
 * Waits until all output has been written. Writes to a pipe are asynchronous: without this, a slow
 * reader would lose the end, or the waiting output would fill the memory.
 */
export function outputFlushed(): Promise<void> {
  const { stdout } = process;
  if (stdout.writableLength === 0) return Promise.resolve();
  return new Promise((resolve) => stdout.write('', () => resolve()));
}
