/**
 * The options of `connect` with their defaults. `resolveOptions` checks them and reports all errors
 * at once.
 */

import * as v from 'valibot';
import {
  callback,
  count,
  flag,
  having,
  objectOf,
  optionsOf,
  text,
  wholeFrom,
  wrong,
} from '../../core/base/arguments.ts';
import { formatAddress, parseTypedAddress } from '../../core/base/encoding/addresses.ts';
import { invalidInput, type QuorateError } from '../../core/base/errors.ts';
import { labelPattern } from '../../core/transport/network/program-name.ts';
import type { ClientDialer } from '../../core/transport/transport.ts';
import { changedTags } from '../../core/wire/status/tags.ts';
import { loginBytesMax } from '../model/limits.ts';
import { signal } from './arguments.ts';
import { defaultTargets } from './default-targets.ts';
import type { JoinOptions } from './types/fleet-shapes.ts';

/** A server of this process, as `createServer` returns it. */
export interface LocalServer {
  /** The addresses on which it accepts connections. */
  readonly addresses: readonly string[];
  /** Returns a dialer that reaches this server without a socket, and other servers by network. */
  dialer(): ClientDialer;
  /** Resolves when it has ended. The reason is `stopped` if its program has asked for that. */
  readonly ended?: Promise<{ readonly reason: string }>;
}

/** Certificates and a private key, as PEM. */
export interface TlsOptions {
  /** The authorities that sign the certificates of servers. @default those that Node trusts */
  readonly ca?: string | undefined;
  /** The client's certificate, whose common name is its user. @default none */
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

/** A change of a client's connection. */
export interface ConnectionEvent {
  /** `connected`: the client uses a new connection, or its server answers again. `disconnected`:
   * the connection has ended, or its server has stopped answering. */
  readonly type: 'connected' | 'disconnected';
  /** The server, as `host:port`. */
  readonly address: string;
  /** Why the connection was lost, one line; empty for `connected`. */
  readonly reason: string;
}

/** Options of `connect`. */
export interface ConnectOptions {
  /** Servers to try, as `host:port` or as a URL. One is enough: the client learns the others.
   * @default `server`; else the servers in the environment variable QUORATE_TARGETS; else ports
   * 5555 to 5557 of this machine, where `quorate dev` starts its servers */
  readonly targets?: readonly string[];
  /** A server of this process. The client needs no socket and no `secret` for it. After
   * `server.stop()`, the client gives up its shards, and uses the other servers of the cluster. If
   * the server ends in another way, the client closes. @default none */
  readonly server?: LocalServer;
  /** Makes this program a member of the fleet, which others see and can call. It gets no data and
   * no vote. It keeps the process alive until `close`. @default false */
  readonly join?: boolean | JoinOptions | undefined;
  /** The id of the cluster to use, or its beginning. Servers of other clusters are rejected, except
   * those of a cluster that replaced it. `any` accepts every cluster. @default null: the cluster of
   * the first server reached */
  readonly clusterId?: string | null;
  /** Try the targets in the given order. @default false: each client uses an order of its own,
   * which spreads the clients over the servers */
  readonly inOrder?: boolean | undefined;
  /** Time limit of a request with all its attempts, milliseconds. Writes of a megabyte or more get
   * 2 s more, and 1 s for each megabyte in flight. @default 5000 */
  readonly timeoutMillis?: number | undefined;
  /** How long a server may leave a request without any reply before the client tries another one,
   * milliseconds. @default 1000 */
  readonly attemptTimeoutMillis?: number | undefined;
  /** Time limit for dialling one address, milliseconds. @default 1500 */
  readonly dialTimeoutMillis?: number | undefined;
  /**
   * Maximum number of writes in flight; more wait in the client. A batch of appends counts as one.
   * @default 1024
   */
  readonly inflightCommandsMax?: number | undefined;
  /** Maximum bytes of writes in flight. @default 8388608 */
  readonly inflightBytesMax?: number | undefined;
  /** Maximum number of unsent writes that wait in the client. Further calls reject with OVERLOADED.
   * @default 100000 */
  readonly waitingMax?: number | undefined;
  /** Maximum bytes of unsent writes that wait in the client. @default 67108864 */
  readonly waitingBytesMax?: number | undefined;
  /** Maximum number of appends of one turn of the event loop that are sent as one command, and so
   * commit together. With 1, every append has its own command and log entry. @default 64 */
  readonly groupRecordsMax?: number | undefined;
  /** Move to the leader for writes and linearizable reads, which saves them a hop. A client that
   * only follows stays where it is, and so does one with a much nearer server. @default true; with
   * `server`, false */
  readonly preferLeader?: boolean | undefined;
  /** Move to a server whose round trip is at least 25 ms shorter, such as a read replica in the
   * client's region. @default the value of `preferLeader` */
  readonly preferNear?: boolean | undefined;
  /** The secret of the cluster: the text of its file, or 64 hexadecimal digits. @default the file
   * that QUORATE_SECRET_FILE names; else the secret that this account keeps for the server */
  readonly secret?: string | undefined;
  /** Use a server without a secret on another machine, although this account keeps secrets. It has
   * no effect if a secret is given. @default QUORATE_OPEN, else false */
  readonly open?: boolean | undefined;
  /** Logs in as this user, with `password`. The client then has only the permissions of that user,
   * and needs no secret. @default none */
  readonly user?: string | undefined;
  readonly password?: string | undefined;
  /** Logs in with a token from `/v1/authenticate`. Each new connection needs a token that is still
   * valid, so a program that runs for long should use a password or a certificate. @default none */
  readonly token?: string | undefined;
  /** Sends the password or token also to a server on another machine that has not proved who it
   * is, by `tls` or the secret. @default false, unless QUORATE_CLEARTEXT_PASSWORDS is 1 */
  readonly cleartextPasswords?: boolean | undefined;
  /** Connects with certificates instead of the secret. @default none */
  readonly tls?: TlsOptions | undefined;
  /** Called for each new and each lost connection, for logs and health checks. Calls, watches and
   * locks go on by themselves. A move to a better server is only `connected`. Messages have a
   * connection of their own, whose losses `onGap` reports. @default none */
  readonly onConnection?: ((event: ConnectionEvent) => void) | undefined;
  /** Gets the error if the cluster keeps refusing something that the client repeats without a time
   * limit, such as `consume` while the quota is full, and of messages that no caller awaits. Each
   * code comes at most once in ten seconds. @default prints it with `console.error` */
  readonly onRefusal?: ((error: QuorateError) => void) | undefined;
  /** Aborts the attempt to connect. The signal has no effect on a connected client. */
  readonly signal?: AbortSignal | undefined;
}

/** The default port of a server. */
const portDefault = 5555;

const targets = v.pipe(
  v.custom<readonly string[]>(
    (given) => Array.isArray(given) && given.length > 0,
    'a list of servers, such as ["10.0.0.4:5555"]',
  ),
  v.transform((given) => resolveTargets([...given], wrong)),
);

const server = having<LocalServer>('what createServer gave', {
  addresses: 'object',
  dialer: 'function',
});

const clusterId = v.message(
  v.pipe(v.string(), v.regex(/^(any|[0-9a-f]{8,64})$/)),
  "'any', or the id of a cluster (8 hexadecimal digits or more)",
);

const ofLogin = v.message(
  v.pipe(v.string(), v.maxBytes(loginBytesMax)),
  `text of at most ${loginBytesMax} bytes`,
);

const joinOptions = objectOf<JoinOptions>()({
  label: v.optional(
    v.message(v.pipe(v.string(), v.regex(labelPattern)), '1 to 64 letters, digits or _ . -'),
  ),
  tags: v.optional(
    v.pipe(
      v.any(),
      v.transform((tags) => changedTags({}, tags)),
    ),
  ),
});

const readOptions = optionsOf<ConnectOptions>()({
  targets: v.exactOptional(targets),
  server: v.exactOptional(server),
  join: v.optional(v.lazy((given) => (typeof given === 'boolean' ? flag : joinOptions))),
  clusterId: v.exactOptional(v.nullable(clusterId), null),
  inOrder: v.optional(flag, false),
  timeoutMillis: v.optional(count, 5000),
  attemptTimeoutMillis: v.optional(count, 1000),
  dialTimeoutMillis: v.optional(count, 1500),
  // A session keeps at most 4,096 unacknowledged replies, so this limit stays well below that.
  inflightCommandsMax: v.optional(wholeFrom(1, 2048), 1024),
  inflightBytesMax: v.optional(count, 8 * 1024 * 1024),
  waitingMax: v.optional(count, 100_000),
  waitingBytesMax: v.optional(count, 64 * 1024 * 1024),
  groupRecordsMax: v.optional(wholeFrom(1, 10_000), 64),
  preferLeader: v.optional(flag),
  preferNear: v.optional(flag),
  secret: v.optional(text),
  open: v.optional(flag),
  user: v.optional(ofLogin),
  password: v.optional(ofLogin),
  token: v.optional(ofLogin),
  cleartextPasswords: v.optional(flag),
  tls: v.optional(
    objectOf<TlsOptions>()({ ca: v.optional(text), cert: v.optional(text), key: v.optional(text) }),
  ),
  onConnection: v.optional(callback<(event: ConnectionEvent) => void>()),
  onRefusal: v.optional(callback<(error: QuorateError) => void>()),
  signal: v.optional(signal),
});

/** The checked options with their defaults. */
export type ResolvedOptions = ReturnType<typeof resolveOptions>;

/** The options that a connected client uses. */
export type ClientSettings = Omit<
  ResolvedOptions,
  | 'server'
  | 'secret'
  | 'open'
  | 'user'
  | 'password'
  | 'token'
  | 'cleartextPasswords'
  | 'tls'
  | 'signal'
>;

/**
 * Checks the options and fills in the defaults.
 * @throws QuorateError BAD_REQUEST with all errors in one line.
 */
export function resolveOptions(options?: ConnectOptions) {
  const read = readOptions(options);
  const { server: local, preferLeader = local === undefined, preferNear = preferLeader } = read;
  const named = read.targets ?? local?.addresses;
  // The default targets are tried in order, so that the client uses the first of two clusters that
  // run on this machine.
  const inOrder = read.inOrder || named === undefined;
  const join: JoinOptions | null = read.join === true ? {} : read.join || null;
  const preferences = { preferLeader, preferNear, inOrder, join };
  return Object.freeze({ ...read, targets: named ?? targetsOfMachine(), ...preferences });
}

/**
 * The servers to use if the program names none: QUORATE_TARGETS, or the local default ports.
 * @throws QuorateError BAD_REQUEST if QUORATE_TARGETS is wrong.
 */
function targetsOfMachine(): readonly string[] {
  const errorOf = (message: string) => invalidInput(`QUORATE_TARGETS: ${message}`);
  const resolved = resolveTargets(defaultTargets(), errorOf);
  if (resolved.length > 0) return resolved;
  throw errorOf('expected HOST:PORT');
}

/** Returns the targets as `host:port`, with defaults filled in.
 * @throws what `errorOf` makes of a message that lists all errors */
export function resolveTargets(named: readonly string[], errorOf: (message: string) => Error) {
  const errors: string[] = [];
  const resolved = named.flatMap((target: unknown, at) => {
    if (typeof target !== 'string') {
      errors.push(`targets[${at}] must be text such as "10.0.0.4:5555", not ${typeof target}`);
      return [];
    }
    const parsed = parseTypedAddress(target, { port: portDefault, host: '127.0.0.1' });
    if (parsed.ok && parsed.address.port > 0) return [formatAddress(parsed.address)];
    errors.push(parsed.ok ? `"${target}": port 0 is not allowed here` : parsed.error);
    return [];
  });
  if (errors.length > 0) throw errorOf(errors.join('; '));
  return resolved;
}
