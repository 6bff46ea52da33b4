/**
 * Reads the configuration of a server: defaults, then a YAML file, then environment variables
 * (QUORATE_…), then flags; later ones win. settings.ts defines each setting for all sources. All
 * errors are reported together, each with its source. The result of `readConfig` is complete,
 * checked and frozen.
 */

import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import * as v from 'valibot';
import { unknownOption } from '../../../core/base/arguments.ts';
import { hostOf, isWildcardHost, portOf } from '../../../core/base/encoding/addresses.ts';
import { oneLine } from '../../../core/base/text/one-line.ts';
import { fileErrorText } from '../../../core/transport/network/file-errors.ts';
import { type NetworkSecret, parseSecret } from '../../../core/transport/network/network-secret.ts';
import { readSecretFile } from '../../../core/transport/network/secret-file.ts';
import { readSmallFile, smallFileBytesMax } from '../../../core/transport/network/small-file.ts';
import { nearVariables, variableOf } from './near-variables.ts';
import { hasPeers } from './seed-sources.ts';
import type { Setting } from './setting.ts';
import { addedSettings, type SettingValues, settingName, settings } from './settings.ts';

/** A checked server configuration: the settings of docs/reference/configuration.md, in camel case.
 * Times are milliseconds, and sizes are bytes. */
export interface ServerConfig extends Omit<SettingValues, 'listen'> {
  /** The host of `listen`. */
  readonly host: string;
  /** The port of `listen`; 0: any free port. */
  readonly port: number;
  /** Data directory. @default data/<id> */
  readonly data: string;
  /** The contents of `secretFile`; null: none was given (server-secret.ts). */
  readonly secret: NetworkSecret | null;
  /** True if `quorate etcd` has started the server. Its client URLs then keep etcd's rules. */
  readonly asEtcd: boolean;
  /** True if `quorate etcd` has set `open` by itself, because other machines can reach a URL. */
  readonly isOpenImplied: boolean;
  /** The addresses of `metricsListen` whose URLs for `quorate etcd` have no TLS, if others have. */
  readonly plainMetrics: readonly string[];
  /** True if the system does not tell which account has connected. The server finds that out at
   * its start. */
  readonly hidesAccounts?: boolean;
}

/** Unchecked settings: strings from flags and environment, any YAML value from a file. */
export type RawConfig = Readonly<Record<string, unknown>>;

/** Either a configuration, or all errors in it, one line each. */
export type ConfigResult =
  | { readonly ok: true; readonly config: ServerConfig }
  | {
      readonly ok: false;
      readonly errors: readonly string[];
      /** The settings that are needed to log the errors. If one of them is invalid, it has its
       * default. */
      readonly readable: Pick<ServerConfig, 'id' | 'logFormat'>;
    };

/** The sources of settings. */
export interface ConfigSources {
  /** Flags by setting name in camelCase; `config` names the YAML file, and `quorate etcd` sets
   * `asEtcd` and `plainMetrics`. */
  readonly flags: RawConfig;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Options of a program that embeds a server, by setting name in camelCase. They override all
   * other sources. */
  readonly options?: RawConfig;
  /** The text of a secret, from a program that does not keep it in a file. */
  readonly secret?: string | undefined;
}

/** A wrong file gets a few lines of errors: these limit the unknown settings that are named, and
 * the length of an error that quotes a value. */
const unknownShownMax = 5;
const errorBytesMax = 2000;

/** The error for a setting of 0.3.0. The usual error would suggest settings with similar names. */
const modeIsGone =
  'there is no setting "mode" any more: remove it. All protocols are always served';

/** Reads and checks all sources. */
export function readConfig(sources: ConfigSources): ConfigResult {
  const errors: string[] = [];
  const file = readFile(sources, errors);
  const values: Record<string, unknown> = {};
  for (const [name, setting] of Object.entries(settings)) {
    values[name] = setting.fallback;
    const given = findValue(name, setting, file, sources);
    if (given === null) continue;
    const read = v.safeParse(setting.schema, given.value, { abortEarly: true });
    if (read.success) values[name] = read.output;
    else errors.push(`${given.source}: ${read.issues[0].message}`);
  }
  errors.push(...validateNames(file, sources), ...nearVariables(sources.environment));
  const { listen, ...rest } = values as SettingValues;
  const data = rest.data ?? `data/${rest.id}`;
  const secret = secretOf(rest.secretFile, sources.secret, errors);
  const asEtcd = sources.flags['asEtcd'] === true;
  const plainMetrics = (sources.flags['plainMetrics'] ?? []) as readonly string[];
  const etcd = { asEtcd, isOpenImplied: asEtcd && sources.flags['open'] === true, plainMetrics };
  const config = { ...rest, host: listen.host, port: listen.port, data, secret, ...etcd };
  errors.push(...validateCombinations(config));
  if (errors.length > 0) {
    return {
      ok: false,
      errors: errors.map((error) => oneLine(error, errorBytesMax)),
      readable: config,
    };
  }
  return { ok: true, config: Object.freeze(withMissedHeartbeats(config)) };
}

/** Makes all paths in a configuration absolute, because a program that embeds a server may change
 * its working directory. */
export function withAbsolutePaths(config: ServerConfig): ServerConfig {
  const values: Record<string, unknown> = { ...config };
  for (const [name, { placeholder }] of Object.entries(settings)) {
    const value = values[name];
    if (typeof value !== 'string' || value.startsWith('s3://')) continue;
    if (['file', 'dir', 'location'].includes(placeholder ?? '')) values[name] = resolve(value);
  }
  return Object.freeze({ ...config, ...values });
}

/** Errors for names that are no settings. The command line checks its flags itself. */
function validateNames(given: RawConfig, sources: ConfigSources): string[] {
  const { mode: inFile, ...file } = given;
  const { mode: inOptions, ...options } = sources.options ?? {};
  const hasMode = [inFile, inOptions, sources.flags['mode']].some((mode) => mode !== undefined);
  const names = Object.keys(settings);
  const keys = names.map(settingName);
  const unknown = Object.keys(file).filter((key) => !keys.includes(key));
  const more = unknown.length - unknownShownMax;
  return [
    ...(hasMode ? [modeIsGone] : []),
    ...unknown.slice(0, unknownShownMax).map((key, at) => {
      const known = at === 0 ? ` (known: ${keys.join(', ')})` : '';
      return `config file: unknown setting "${oneLine(key, 100)}"${known}`;
    }),
    ...(more > 0 ? [`config file: ${more} more settings are unknown`] : []),
    ...Object.keys(options)
      .filter((name) => !names.includes(name))
      .map((name) => unknownOption(name, names)),
  ];
}

/** Reads and checks the secret; null: none. */
function secretOf(
  path: string | null,
  given: string | undefined,
  errors: string[],
): NetworkSecret | null {
  try {
    if (given !== undefined) return parseSecret(given);
    return path === null ? null : parseSecret(readSecretFile(path));
  } catch (error) {
    errors.push(`secret${given === undefined ? '-file' : ''}: ${(error as Error).message}`);
    return null;
  }
}

/** Finds a setting in the source with the highest priority. Returns its raw value, and the source's
 * name for errors; null: no source has the setting. */
function findValue(
  name: string,
  { fallback }: Setting,
  file: RawConfig,
  { flags, environment, options = {} }: ConfigSources,
): { readonly value: unknown; readonly source: string } | null {
  const option = options[name];
  // Null in a program's options means that the setting is not given.
  if (option !== undefined && option !== null) {
    // An empty list from a program is intended, and selects the default. The schema of `peers`
    // would reject it, because from other sources it may come from an unset variable.
    const isNone = Array.isArray(option) && option.length === 0;
    return isNone ? null : { value: option, source: name };
  }
  const flag = flags[name];
  if (flag !== undefined) return { value: flag, source: `--${settingName(name)}` };
  const variable = variableOf(name);
  const value = environment[variable];
  // An empty variable counts as unset: make passes on unset variables as empty ones.
  if (value !== undefined && value !== '') return { value, source: variable };
  const inFile = file[settingName(name)];
  // In the file, a key without a value normally counts as unset. For a list or `peers-command` it
  // is an error, because the file was probably made with an empty variable.
  const needsValue = Array.isArray(fallback) || name === 'peersCommand';
  if (inFile === undefined || (inFile === null && !needsValue)) return null;
  return { value: inFile ?? '', source: `config file: ${settingName(name)}` };
}

/** The path of the YAML file with settings; null: none was given. */
export function configPath({ flags, environment }: ConfigSources): string | null {
  return String(flags['config'] ?? environment['QUORATE_CONFIG'] ?? '') || null;
}

function readFile(sources: ConfigSources, errors: string[]): RawConfig {
  const path = configPath(sources);
  if (path === null) return {};
  try {
    const text = String(readSmallFile(path, smallFileBytesMax.settings));
    // The YAML parser is loaded only here, because it has 72 files, and most starts read no config
    // file.
    const yaml = createRequire(import.meta.url)('yaml') as typeof import('yaml');
    const read: unknown = yaml.parse(text, { logLevel: 'error' });
    if (read === null) return {};
    if (typeof read !== 'object' || Array.isArray(read)) {
      throw new Error('it should be a list of "setting: value"');
    }
    return read as RawConfig;
  } catch (error) {
    const [firstLine] = fileErrorText(error).split('\n');
    errors.push(`config file ${path}: ${firstLine}`);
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
  if (config.clientCrlFile !== null && !tls && trustedCaFile === null) {
    errors.push('client-crl-file needs tls or trusted-ca-file');
  }
  if (config.metricsTls && !tls && !config.autoTls && certFile === null) {
    errors.push('metrics-tls needs tls, auto-tls or cert-file');
  }
  return errors;
}

/** Errors in combinations of the settings for backups. */
function validateBackups(config: ServerConfig): string[] {
  const errors: string[] = [];
  const { backupTo, restoreFrom } = config;
  if (backupTo === null && config.backupEvery !== settings.backupEvery.fallback) {
    errors.push('backup-every needs backup-to');
  }
  if (restoreFrom === null && config.restoreTo !== null)
    errors.push('restore-to needs restore-from');
  if (restoreFrom !== null && config.role === 'replica') {
    errors.push('a replica does not vote, so it restores no cluster: omit restore-from');
  }
  return errors;
}

/** Errors in combinations of settings. */
function validateCombinations(config: ServerConfig): string[] {
  const errors: string[] = [];
  const { electionTimeoutMin: min, electionTimeoutMax: max, heartbeatInterval } = config;
  if (max < min)
    errors.push(`election-timeout-max (${max}) is below election-timeout-min (${min})`);
  if (min < heartbeatInterval * 3) {
    errors.push(
      `election-timeout-min (${min}) is below three heartbeats (heartbeat-interval ` +
        `${heartbeatInterval}): a single late heartbeat would start an election`,
    );
  }
  const { host, port, metricsListen } = config;
  const isTaken = (one: string): boolean =>
    portOf(one) === port && (isWildcardHost(host) || hostOf(one) === host);
  if (port > 0 && metricsListen.some(isTaken)) {
    errors.push(`metrics-listen: port ${port} is that of listen: choose another`);
  }
  errors.push(...validateBackups(config), ...validateTls(config));
  errors.push(...addedSettings.flatMap((part) => part.validate?.(config) ?? []));
  if (config.voters % 2 === 0) errors.push(`voters (${config.voters}) should be odd`);
  if (config.role === 'replica' && (config.leader || config.expect !== null)) {
    errors.push('a replica does not vote, so it creates no cluster: omit expect and leader');
  }
  if (config.expect === 'srv') {
    if (config.peersSrv.length === 0 || hasPeers({ ...config, peersSrv: [] })) {
      errors.push('expect srv counts SRV records: give peers-srv, and no other peers');
    }
  } else if ((config.expect ?? 1) > 1) {
    if (config.leader) {
      errors.push('use either expect or leader: create the cluster with others, or alone');
    }
    if (!hasPeers(config) && !config.mdns) {
      errors.push(
        `expect (${config.expect}) needs peers or mDNS: otherwise no other server can be ` +
          'found',
      );
    }
  }
  return errors;
}

/** Raises both election timeouts, if the shortest is below `max-missed-heartbeats` heartbeats.
 * Their distance stays the same. */
function withMissedHeartbeats(config: ServerConfig): ServerConfig {
  const least = config.heartbeatInterval * config.maxMissedHeartbeats;
  if (least <= config.electionTimeoutMin) return config;
  const spread = config.electionTimeoutMax - config.electionTimeoutMin;
  return { ...config, electionTimeoutMin: least, electionTimeoutMax: least + spread };
}
