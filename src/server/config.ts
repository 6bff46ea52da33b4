/**
 * Reads the configuration of a server: defaults, then a YAML file, then environment variables
 * (QUORATE_…), then flags; later ones win. One table defines each setting for all sources. All
 * faults are reported together, each with its source. The result of `readConfig` is complete,
 * checked and frozen.
 */

import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { unknownOption } from '../base/arguments.js';
import {
  commandBytesMax,
  keyHistorySetting,
  recordBytesMaxDefault,
  txnOpsMax,
} from '../base/limits.js';
import { formatDuration, mebibyte, parseDuration, parseSize } from '../base/units.js';
import { addressOf } from '../front/etcd/listed-members.js';
import { listingLimits } from '../machine/commands/cluster-commands.js';
import { type NetworkSecret, parseSecret } from '../transport/gate/network-secret.js';
import { addressesMax } from '../wire/bytes/address-list.js';
import {
  type Address,
  formatAddress,
  isWildcardHost,
  parseTypedAddress,
} from '../wire/bytes/addresses.js';
import { consoleModes, logFormats, logLevels, modes } from './choices.js';
import { exposureFault } from './process/exposure.js';
import { readSecretFile } from './secret-file.js';

/** Default ports: for servers and clients, for Prometheus, of etcd and of ZooKeeper. */
const portDefault = 5555;
const metricsPortDefault = 9464;
const etcdPort = 2379;
const zooKeeperPort = 2181;

/** A checked server configuration. Times are milliseconds. */
export interface ServerConfig {
  /** SERVER_ID: a label for people. @default server1 */
  readonly id: string;
  /** Address to listen on. @default 127.0.0.1 */
  readonly host: string;
  /** 0: any free port. @default 5555 */
  readonly port: number;
  /** Addresses at which others reach this server, `host:port`; port 0: that of `listen`.
   * @default none: the server detects them */
  readonly advertise: readonly string[];
  /** Addresses of servers of the cluster, `host:port`. @default none: create a cluster, unless an
   * existing one has lost a member with this name */
  readonly peers: readonly string[];
  /** The file with the secret of a closed cluster. @default null: the cluster is open */
  readonly secretFile: string | null;
  /** The contents of that file. */
  readonly secret: NetworkSecret | null;
  /** Allow any server or client that reaches the port to join, read and write. @default false */
  readonly open: boolean;
  /** Data folder. @default data/<id> */
  readonly data: string;
  /** Name of the cluster. @default quorate */
  readonly cluster: string;
  /** The location, such as a rack or a site: a label for people. @default null: none */
  readonly zone: string | null;
  /** How many servers create the cluster together; 1 or null: this one alone, if it creates one.
   * @default null */
  readonly expect: number | null;
  /** Whether to search the local network for servers with mDNS. @default true */
  readonly mdns: boolean;
  /** Address for metrics, health and status over HTTP, open to all. @default null: none */
  readonly metricsListen: { readonly host: string; readonly port: number } | null;
  /** What the web console may do: off, read or write. @default read */
  readonly console: string;
  /** More addresses for gRPC and JSON, `host:port`, such as etcd's port 2379. @default none */
  readonly etcdListen: readonly string[];
  /** Host names that HTTP requests may use, besides those in `listen` and `advertise`.
   * @default none */
  readonly allowHost: readonly string[];
  /** As in etcd, the only host names for JSON without TLS; `*`: all. It does not apply to the
   * console. @default none: the names of this server */
  readonly hostWhitelist: readonly string[];
  /** PEM files with the certificate and key for gRPC and JSON over TLS. @default null: no TLS */
  readonly certFile: string | null;
  readonly keyFile: string | null;
  /** PEM file with the authorities for clients of gRPC and JSON. Each client then needs a
   * certificate of one of them. @default null: clients need none */
  readonly trustedCaFile: string | null;
  /** Use certificates of the cluster's own authority, in place of these three files. It needs a
   * secret. @default false */
  readonly tls: boolean;
  /** With `tls`, a password does not replace a client's certificate. @default false */
  readonly requireClientCert: boolean;
  /** Without other certificates, use one that clients cannot verify. @default false */
  readonly autoTls: boolean;
  /** The common name in a client's certificate is its user. @default true */
  readonly certUsers: boolean;
  /** Time after which a token that is not used expires. @default 300,000 */
  readonly tokenTtl: number;
  /** Cost of new password hashes. Each step doubles the time of a login. @default 10 */
  readonly bcryptCost: number;
  /** File for the log of changes, refused requests and failed logins. @default null: none */
  readonly auditLog: string | null;
  /** Time between progress reports for etcd's watches that ask for them. @default 600,000 */
  readonly watchProgressNotifyInterval: number;
  /** The URLs that etcd's MemberList shows. @default none: from `etcdListen` and `advertise` */
  readonly advertiseClientUrls: readonly string[];
  readonly advertisePeerUrls: readonly string[];
  /** etcd's limit for the operations of a transaction. @default 128 */
  readonly maxTxnOps: number;
  /** etcd's limit for a request that writes, bytes. @default 1.5 MiB */
  readonly maxRequestBytes: number;
  /** `periodic` or `revision`. @default periodic */
  readonly autoCompactionMode: string;
  /** The history that automatic compactions leave: a number of revisions, or of hours, or a time
   * such as `30m`. @default 0: there are none */
  readonly autoCompactionRetention: string;
  /** Becomes the policy's `history-mib`, if it has none. @default null */
  readonly historyMib: number | null;
  /** More addresses for ZooKeeper's protocol, such as its port 2181. @default none */
  readonly zookeeperListen: readonly string[];
  /** Serve ZooKeeper's clients without the secret and without a certificate. @default false */
  readonly zookeeperOpen: boolean;
  /** The range of session timeouts for ZooKeeper's clients. @default 4000 and 40,000 */
  readonly zookeeperTimeoutMin: number;
  readonly zookeeperTimeoutMax: number;
  /** Longest request of such a client, bytes: `jute.maxbuffer`. @default 1,048,575 */
  readonly zookeeperRequestBytesMax: number;
  /** The `user:hash` of the scheme `digest` that no ACL restricts. @default null: none */
  readonly zookeeperSuperDigest: string | null;
  /** ZooKeeper's JAAS file, with the users of SASL. @default null: no SASL */
  readonly zookeeperJaasFile: string | null;
  /** A protocol that must be served. It has no other effect, as all are on. @default null */
  readonly mode: string | null;
  /** Create a cluster: at once without peers, else if none of them is in one. @default false */
  readonly leader: boolean;
  /** @default 300 */
  readonly electionTimeoutMin: number;
  /** @default 600 */
  readonly electionTimeoutMax: number;
  /** Time between two heartbeats of a leader. @default 50 */
  readonly heartbeatInterval: number;
  /** Raises the election timeout to at least this many heartbeats; 0: no change. @default 0 */
  readonly maxMissedHeartbeats: number;
  /** error, warn, info or debug. @default info */
  readonly logLevel: string;
  /** text or json. @default null: text on a terminal, else json */
  readonly logFormat: string | null;
  /** How often the cluster is backed up, by one of the servers that have this setting.
   * @default null: never */
  readonly backupEvery: number | null;
  /** Folder for backups. @default null: none */
  readonly backupDir: string | null;
  /** How many backups to keep there. @default 28 */
  readonly backupKeep: number;
  /** Largest record or value, bytes. @default 1 MiB */
  readonly recordBytesMax: number;
  /** Whether a member with a damaged log sets it aside and rejoins, if its cluster has a leader.
   * @default true */
  readonly repair: boolean;
  /** Wanted number of voters, odd. @default 5 */
  readonly voters: number;
  /** How long a new server must be healthy before it gets a vote. @default 5000 */
  readonly stabilisation: number;
  /** Log entries between two checkpoints, at most. @default 50,000 */
  readonly snapshotEntries: number;
  /** Limit for all snapshots that are sent to other servers together. @default 128 MiB */
  readonly snapshotBytesPerSecond: number;
  /** How much of the log to keep for servers that are behind, though snapshots cover it, bytes.
   * @default 512 MiB */
  readonly catchUpBytes: number;
  /** How often members' states are compared while this server leads; 0: never. @default 600,000 */
  readonly stateCheck: number;
  /** Rate at which a running server checks its files for damage; 0: never. @default 4 MiB */
  readonly scrubBytesPerSecond: number;
  /** Limit of the stored data, bytes; 0: none. At the limit this server, as leader, refuses writes
   * that add to the state. @default null: a third of the disk */
  readonly stateBytesMax: number | null;
  /** Memory of this server, bytes. @default null: its container's, or half of the machine's */
  readonly memoryBytesMax: number | null;
}

/** Unchecked settings: strings from flags and environment, any YAML value from a file. */
export type RawConfig = Readonly<Record<string, unknown>>;

/** Either a configuration, or all faults in it, one line each. */
export type ConfigResult =
  | { readonly ok: true; readonly config: ServerConfig }
  | {
      readonly ok: false;
      readonly faults: readonly string[];
      /** Settings needed to log the faults; an invalid one has its default. */
      readonly readable: Pick<ServerConfig, 'id' | 'logFormat'>;
    };

/** The sources of settings. */
export interface ConfigSources {
  /** Flags by setting name in camelCase; `config` names the YAML file. */
  readonly flags: RawConfig;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Options of a program that embeds a server, by setting name in camelCase. They win. */
  readonly options?: RawConfig;
  /** The text of a secret, from a program that does not keep it in a file. */
  readonly secret?: string | undefined;
}

interface Setting {
  readonly name: string;
  readonly fallback: unknown;
  /** Returns the value, or throws an Error that describes valid values. */
  readonly read: (raw: unknown) => unknown;
}

/** Reads and checks all sources. */
export function readConfig(sources: ConfigSources): ConfigResult {
  const faults: string[] = [];
  const file = readFile(sources, faults);
  const values: Record<string, unknown> = {};
  for (const setting of settings) {
    const said = whoSays(setting, file, sources);
    values[setting.name] = setting.fallback;
    if (said === null) continue;
    try {
      values[setting.name] = setting.read(said.value);
    } catch (error) {
      faults.push(`${said.where}: ${(error as Error).message}`);
    }
  }
  for (const key of Object.keys(file)) {
    if (!settings.some(({ name }) => settingName(name) === key)) {
      faults.push(`config file: unknown setting "${key}" (known: ${known()})`);
    }
  }
  const names = settings.map(({ name }) => name);
  for (const key of Object.keys(sources.options ?? {})) {
    if (!names.includes(key)) faults.push(unknownOption(key, names));
  }
  const { listen, ...rest } = values;
  const { host, port } = listen as Address;
  const data = values['data'] ?? `data/${String(values['id'])}`;
  const secret = secretOf(values['secretFile'], sources.secret, faults);
  const config = { ...rest, host, port, data, secret } as unknown as ServerConfig;
  faults.push(...crossFaults(config));
  if (faults.length > 0) return { ok: false, faults, readable: config };
  return { ok: true, config: Object.freeze(timed(config)) };
}

const hostPattern = text('a host name, an address or *', /^(?:[\w.:-]{1,253}|\*)$/);

const settings: readonly Setting[] = [
  { name: 'id', fallback: 'server1', read: text('a name', /^[\w.-]{1,64}$/) },
  {
    name: 'listen',
    fallback: { host: '127.0.0.1', port: 5555 },
    read: (raw) => listener(String(raw), portDefault),
  },
  { name: 'advertise', fallback: [], read: advertised },
  { name: 'peers', fallback: [], read: addresses },
  { name: 'secretFile', fallback: null, read: pathOf('a file') },
  { name: 'open', fallback: false, read: yesOrNo },
  { name: 'data', fallback: null, read: pathOf('a folder') },
  { name: 'cluster', fallback: 'quorate', read: text('a name', /^[\w.-]{1,64}$/) },
  { name: 'zone', fallback: null, read: text('a name', /^[\w.-]{1,64}$/) },
  { name: 'expect', fallback: null, read: whole(1, 99) },
  { name: 'mdns', fallback: true, read: yesOrNo },
  {
    name: 'metricsListen',
    fallback: null,
    read: (raw) => listener(String(raw), metricsPortDefault),
  },
  {
    name: 'etcdListen',
    fallback: [],
    read: listOf((one) => formatAddress(listener(one, etcdPort))),
  },
  { name: 'console', fallback: 'read', read: oneOf(consoleModes) },
  { name: 'allowHost', fallback: [], read: listOf(text('a host name', /^[\w.-]{1,253}$/)) },
  { name: 'hostWhitelist', fallback: [], read: listOf((one) => hostPattern(one.toLowerCase())) },
  { name: 'certFile', fallback: null, read: pathOf('a file') },
  { name: 'keyFile', fallback: null, read: pathOf('a file') },
  { name: 'trustedCaFile', fallback: null, read: pathOf('a file') },
  { name: 'tls', fallback: false, read: yesOrNo },
  { name: 'requireClientCert', fallback: false, read: yesOrNo },
  { name: 'autoTls', fallback: false, read: yesOrNo },
  { name: 'certUsers', fallback: true, read: yesOrNo },
  { name: 'tokenTtl', fallback: 300_000, read: duration(1000, 365 * 86_400_000) },
  { name: 'bcryptCost', fallback: 10, read: whole(4, 31) },
  { name: 'auditLog', fallback: null, read: pathOf('a file') },
  { name: 'watchProgressNotifyInterval', fallback: 600_000, read: duration(100, 86_400_000) },
  { name: 'advertiseClientUrls', fallback: [], read: urls },
  { name: 'advertisePeerUrls', fallback: [], read: urls },
  { name: 'maxTxnOps', fallback: 128, read: whole(1, txnOpsMax) },
  { name: 'maxRequestBytes', fallback: 1_572_864, read: size(1, commandBytesMax) },
  { name: 'autoCompactionMode', fallback: 'periodic', read: oneOf(['periodic', 'revision']) },
  { name: 'autoCompactionRetention', fallback: '0', read: retention },
  {
    name: 'historyMib',
    fallback: null,
    read: size(keyHistorySetting.least, keyHistorySetting.most, mebibyte),
  },
  {
    name: 'zookeeperListen',
    fallback: [],
    read: listOf((one) => formatAddress(listener(one, zooKeeperPort))),
  },
  { name: 'zookeeperOpen', fallback: false, read: yesOrNo },
  { name: 'zookeeperTimeoutMin', fallback: 4000, read: duration(1000, 2 ** 31 - 1) },
  { name: 'zookeeperTimeoutMax', fallback: 40_000, read: duration(1000, 2 ** 31 - 1) },
  { name: 'zookeeperRequestBytesMax', fallback: 0xf_ffff, read: size(1024, 4_000_000) },
  { name: 'zookeeperSuperDigest', fallback: null, read: text('user:hash', /^[^:]*:[\w+/]{27}=$/) },
  { name: 'zookeeperJaasFile', fallback: null, read: pathOf('a file') },
  { name: 'mode', fallback: null, read: oneOf(modes) },
  { name: 'leader', fallback: false, read: yesOrNo },
  { name: 'electionTimeoutMin', fallback: 300, read: duration(10, 600_000) },
  { name: 'electionTimeoutMax', fallback: 600, read: duration(10, 600_000) },
  { name: 'heartbeatInterval', fallback: 50, read: duration(1, 60_000) },
  { name: 'maxMissedHeartbeats', fallback: 0, read: whole(0, 1000) },
  { name: 'logLevel', fallback: 'info', read: oneOf(logLevels) },
  { name: 'logFormat', fallback: null, read: oneOf(logFormats) },
  { name: 'backupEvery', fallback: null, read: duration(60_000, 31 * 86_400_000) },
  { name: 'backupDir', fallback: null, read: pathOf('a folder') },
  { name: 'backupKeep', fallback: 28, read: whole(1, 10_000) },
  { name: 'recordBytesMax', fallback: recordBytesMaxDefault, read: size(1, commandBytesMax / 2) },
  { name: 'repair', fallback: true, read: yesOrNo },
  { name: 'voters', fallback: 5, read: whole(1, 7) },
  { name: 'stabilisation', fallback: 5000, read: duration(0, 3_600_000) },
  { name: 'snapshotEntries', fallback: 50_000, read: whole(1, 1_000_000_000) },
  { name: 'snapshotBytesPerSecond', fallback: 134_217_728, read: size(1024, 10_000_000_000) },
  { name: 'catchUpBytes', fallback: 536_870_912, read: size(0, 1_000_000_000_000_000) },
  { name: 'stateCheck', fallback: 600_000, read: duration(0, 1_000_000_000) },
  { name: 'scrubBytesPerSecond', fallback: 4_194_304, read: size(0, 10_000_000_000) },
  { name: 'stateBytesMax', fallback: null, read: size(0, 1_000_000_000_000_000) },
  { name: 'memoryBytesMax', fallback: null, read: size(256 * mebibyte, 1_000_000_000_000_000) },
];

/** Reads and checks the secret; null: none. */
function secretOf(
  path: unknown,
  given: string | undefined,
  faults: string[],
): NetworkSecret | null {
  try {
    if (given !== undefined) return parseSecret(given);
    return typeof path === 'string' ? parseSecret(readSecretFile(path)) : null;
  } catch (error) {
    faults.push(`secret${given === undefined ? '-file' : ''}: ${(error as Error).message}`);
    return null;
  }
}

interface Said {
  readonly value: unknown;
  readonly where: string;
}

function whoSays(
  { name, fallback }: Setting,
  file: RawConfig,
  { flags, environment, options = {} }: ConfigSources,
): Said | null {
  const option = options[name];
  // Null in a program's options means that the setting is not given.
  if (option !== undefined && option !== null) {
    // An empty list from a program is intended, not an unset variable.
    const isNone = Array.isArray(option) && option.length === 0;
    return isNone ? null : { value: option, where: name };
  }
  const flag = flags[name];
  if (flag !== undefined) return { value: flag, where: `--${settingName(name)}` };
  const variable = `QUORATE_${settingName(name).replaceAll('-', '_').toUpperCase()}`;
  const value = environment[variable];
  // An empty variable counts as unset: make passes on unset variables as empty ones.
  if (value !== undefined && value !== '') return { value, where: variable };
  const inFile = file[settingName(name)];
  // A list without a value is an error: it probably contained an empty variable.
  const isEmptyList = inFile === null && Array.isArray(fallback);
  if (inFile === undefined || (inFile === null && !isEmptyList)) return null;
  return { value: inFile ?? '', where: `config file: ${settingName(name)}` };
}

function readFile({ flags, environment }: ConfigSources, faults: string[]): RawConfig {
  const path = flags['config'] ?? environment['QUORATE_CONFIG'];
  if (path === undefined || path === '') return {};
  try {
    const text = readFileSync(String(path), 'utf8');
    // Loaded only when needed: it has 72 files, and most starts read no file.
    const yaml = createRequire(import.meta.url)('yaml') as typeof import('yaml');
    const read: unknown = yaml.parse(text);
    if (read === null) return {};
    if (typeof read !== 'object' || Array.isArray(read)) {
      throw new Error('it should be a list of "setting: value"');
    }
    return read as RawConfig;
  } catch (error) {
    const [firstLine] = (error as Error).message.split('\n');
    faults.push(`config file ${path}: ${firstLine}`);
    return {};
  }
}

/** Errors in combinations of the settings for TLS. */
function validateTls(config: ServerConfig): string[] {
  const errors: string[] = [];
  const { tls, certFile, keyFile, trustedCaFile } = config;
  if ((certFile ?? keyFile ?? trustedCaFile) !== null && (certFile === null || keyFile === null)) {
    errors.push('TLS needs both cert-file and key-file');
  }
  if (tls && certFile !== null) errors.push('use either tls or cert-file');
  if (config.requireClientCert && !tls && trustedCaFile === null) {
    errors.push('require-client-cert needs tls or trusted-ca-file');
  }
  return errors;
}

/** Faults in combinations of settings. */
function crossFaults(config: ServerConfig): string[] {
  const faults: string[] = [];
  const { electionTimeoutMin: min, electionTimeoutMax: max, heartbeatInterval } = config;
  if (max < min)
    faults.push(`election-timeout-max (${max}) is below election-timeout-min (${min})`);
  if (min < heartbeatInterval * 3) {
    faults.push(
      `election-timeout-min (${min}) is below three heartbeats (heartbeat-interval ` +
        `${heartbeatInterval}): a single late heartbeat would start an election`,
    );
  }
  const { host, port, metricsListen } = config;
  const meets = ['0.0.0.0', '::', metricsListen?.host].includes(host);
  if (port > 0 && metricsListen?.port === port && meets) {
    faults.push(`metrics-listen: port ${port} is that of listen: choose another`);
  }
  const exposed = exposureFault(config);
  // If the secret file cannot be read, report only that.
  if (exposed !== null && config.secretFile === null) faults.push(exposed);
  if ((config.backupEvery === null) !== (config.backupDir === null)) {
    faults.push('backups need both backup-every (such as 6h) and backup-dir');
  }
  faults.push(...validateTls(config));
  if (config.zookeeperTimeoutMax < config.zookeeperTimeoutMin) {
    faults.push('zookeeper-timeout-max is below zookeeper-timeout-min');
  }
  if (config.autoCompactionMode === 'revision' && /\D/.test(config.autoCompactionRetention)) {
    faults.push('auto-compaction-retention: with mode revision, give a number of revisions');
  }
  if (config.voters % 2 === 0) faults.push(`voters (${config.voters}) should be odd`);
  if ((config.expect ?? 1) > 1) {
    if (config.leader) {
      faults.push('use either expect or leader: create the cluster with others, or alone');
    }
    if (config.peers.length === 0 && !config.mdns) {
      faults.push(
        `expect (${config.expect}) needs peers or mDNS: otherwise no other server can be ` +
          'found',
      );
    }
  }
  return faults;
}

/** Applies MAX_MISSED_HEARTBEATS to the election timeout. */
function timed(config: ServerConfig): ServerConfig {
  const least = config.heartbeatInterval * config.maxMissedHeartbeats;
  if (least <= config.electionTimeoutMin) return config;
  const spread = config.electionTimeoutMax - config.electionTimeoutMin;
  return { ...config, electionTimeoutMin: least, electionTimeoutMax: least + spread };
}

/** The name of a setting in files and flags. */
export function settingName(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

function known(): string {
  return settings.map(({ name }) => settingName(name)).join(', ');
}

function pathOf(what: string): (raw: unknown) => string {
  return (raw) => {
    if (raw === '-') throw new Error(`"-" is not ${what}: give a path`);
    return text(what, /^.{1,4096}$/s)(raw);
  };
}

function text(what: string, pattern: RegExp): (raw: unknown) => string {
  return (raw) => {
    const value = String(raw);
    if (!pattern.test(value)) throw new Error(`"${value}" is not ${what} (${pattern.source})`);
    return value;
  };
}

function whole(min: number, max: number): (raw: unknown) => number {
  return (raw) => {
    const value = typeof raw === 'number' ? raw : Number(String(raw).trim() || Number.NaN);
    if (!Number.isInteger(value) || value < min || value > max) {
      throw new Error(`"${String(raw)}" is not a whole number from ${min} to ${max}`);
    }
    return value;
  };
}

/** A time in milliseconds, or with a unit, such as 6h. */
function duration(min: number, max: number): (raw: unknown) => number {
  return (raw) => {
    const millis = parseDuration(String(raw).trim(), 1);
    if (millis !== null && millis >= min && millis <= max) return millis;
    const range = `${formatDuration(min)} to ${formatDuration(max)}`;
    throw new Error(`"${String(raw)}" is not a time from ${range} (units: ms, s, m, h, d)`);
  };
}

/** A number of `unitBytes`, or a size with a unit, such as 2GiB. */
function size(min: number, max: number, unitBytes = 1): (raw: unknown) => number {
  return (raw) => {
    const value = parseSize(String(raw).trim(), unitBytes);
    if (value !== null && value >= min && value <= max) return value;
    const range = `${min} to ${max} ${unitBytes === mebibyte ? 'MiB' : 'bytes'}`;
    throw new Error(`"${String(raw)}" is not a size from ${range} (units: KiB, MiB, GiB, MB, GB)`);
  };
}

/** It stays text, because the mode decides what a number means. */
function retention(raw: unknown): string {
  const value = String(raw);
  if (parseDuration(value, 1) !== null) return value;
  throw new Error(`"${value}" is not a number, or a time such as 30m`);
}

function oneOf(choices: readonly string[]): (raw: unknown) => string {
  return (raw) => {
    const value = String(raw).toLowerCase();
    if (!choices.includes(value)) {
      throw new Error(`"${String(raw)}" is unknown; it should be one of ${choices.join(', ')}`);
    }
    return value;
  };
}

function yesOrNo(raw: unknown): boolean {
  const value = String(raw).toLowerCase();
  if (['true', '1', 'yes', 'on'].includes(value)) return true;
  if (['false', '0', 'no', 'off'].includes(value)) return false;
  throw new Error(`"${String(raw)}" is neither yes nor no (1 or 0)`);
}

/** A list, or text with commas. */
function listOf(read: (one: string) => string): (raw: unknown) => readonly string[] {
  return (raw) =>
    String(raw)
      .split(',')
      .map((one) => read(one.trim()));
}

function urls(raw: unknown): readonly string[] {
  const all = listOf((url) => {
    if (addressOf(url) !== null && Buffer.byteLength(url) <= listingLimits.urlBytes) return url;
    throw new Error(`"${url}" is not a URL such as http://10.0.0.4:2379`);
  })(raw);
  if (all.length <= listingLimits.urls) return all;
  throw new Error(`${all.length} URLs, at most ${listingLimits.urls}`);
}

function addresses(raw: unknown): readonly string[] {
  if (Array.isArray(raw) && !raw.every((one) => typeof one === 'string')) {
    throw new Error('each address must be text, such as 10.0.0.4:5555');
  }
  const list = Array.isArray(raw) ? raw.map(String) : String(raw).split(',');
  const wanted = list.map((one) => one.trim()).filter((one) => one !== '');
  if (wanted.length === 0) {
    throw new Error(
      'it is empty (is a variable not set?): give host:port, or omit it to create a cluster',
    );
  }
  return wanted.map((one) => formatAddress(address(one, portDefault)));
}

function advertised(raw: unknown): readonly string[] {
  const list = Array.isArray(raw) ? raw.map(String) : String(raw).split(',');
  if (list.length > addressesMax)
    throw new Error(`${list.length} addresses, at most ${addressesMax}`);
  return list.map((one) => {
    const parsed = parseTypedAddress(one, { port: 0 });
    if (!parsed.ok) throw new Error(parsed.fault);
    if (!isWildcardHost(parsed.address.host)) return formatAddress(parsed.address);
    throw new Error(
      `"${one}" is only an address to listen on: give one that others can connect to`,
    );
  });
}

function listener(raw: string, port: number): Address {
  if (!/^\s*https:\/\//i.test(raw)) return address(raw, port);
  throw new Error('https:// does not turn TLS on: write host:port, and see tls and cert-file');
}

function address(raw: string, port: number): Address {
  const parsed = parseTypedAddress(raw, { host: '127.0.0.1', port });
  if (!parsed.ok) throw new Error(parsed.fault);
  return parsed.address;
}
