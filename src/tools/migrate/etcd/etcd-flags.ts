/**
 * Translates etcd's flags, environment variables and configuration file into Quorate's settings. So
 * a systemd unit or a static pod for etcd only needs to name another program. Source: etcd's file
 * `etcdmain/help.go`.
 *
 * Invariant: no setting is dropped silently. Each is used, rejected, or named in a warning. A
 * setting that limits who may connect is rejected if it cannot be used.
 */

import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { hostOf, isLoopbackHost } from '../../../base/encoding/addresses.js';
import { invalidInput } from '../../../base/errors.js';
import { commandBytesMax, txnOpsMax } from '../../../base/limits.js';
import { parseDuration, parseSize } from '../../../base/text/units.js';
import type { RawConfig } from '../../../server/settings/config.js';

/** Quorate's settings, and warnings for the log. */
export interface Translation {
  readonly flags: RawConfig;
  readonly warnings: readonly string[];
}

/** The arguments and the environment with which etcd would be started. */
export interface EtcdStart {
  readonly args: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Whether the operator has given the cluster's secret, with which Quorate's servers trust each
   * other. */
  readonly hasSecret: boolean;
}

/** The settings of etcd that only need another name, with their names in Quorate. */
const renamed: Readonly<Record<string, string>> = {
  'cert-file': 'certFile',
  'key-file': 'keyFile',
  'trusted-ca-file': 'trustedCaFile',
  'client-crl-file': 'clientCrlFile',
  'heartbeat-interval': 'heartbeatInterval',
  'snapshot-count': 'snapshotEntries',
  'quota-backend-bytes': 'stateBytesMax',
  'bcrypt-cost': 'bcryptCost',
  'auto-compaction-mode': 'autoCompactionMode',
  'auto-compaction-retention': 'autoCompactionRetention',
};

/** The limits that may be higher in etcd than Quorate allows, each with its name in Quorate and its
 * highest value. */
const limits: Readonly<Record<string, readonly [string, number]>> = {
  'max-txn-ops': ['maxTxnOps', txnOpsMax],
  'max-request-bytes': ['maxRequestBytes', commandBytesMax],
};

/** The size limit for the history of keys, MiB. etcd keeps its history until its quota is full,
 * which is 2 GiB by default. */
const historyMib = 2048;

const ownAuthority = 'use an authority that signs only the allowed clients';

/** The settings of etcd that Quorate neither supports nor may ignore, each with advice on what to
 * do instead. */
const rejected: Readonly<Record<string, string>> = {
  'client-cert-allowed-hostname': ownAuthority,
  // These two are the names that the restrictions on client certificates have in etcd's
  // configuration file.
  'allowed-hostname': ownAuthority,
  'allowed-cn': ownAuthority,
  'force-new-cluster': 'use quorate members force-new-cluster',
  discovery: 'list the members in initial-cluster',
  'discovery-token': 'list the members in initial-cluster',
  'discovery-endpoints': 'list the members in initial-cluster',
};

/** Matches the names of settings whose values are text. For all other settings, false and 0 mean
 * the default. */
const textSetting = /(?:name|dir|file|token|cn|whitelist)$/;

/** The sections of etcd's configuration file, each with the prefix that turns its keys into names
 * of flags. */
const sections: Readonly<Record<string, string>> = {
  'client-transport-security': '',
  'peer-transport-security': 'peer-',
  'discovery-config': 'discovery-',
};

/** Translates the settings with which etcd would be started into Quorate's settings.
 * @throws QuorateError BAD_REQUEST if Quorate cannot do what a setting asks for */
export function translateEtcdFlags(start: EtcdStart): Translation {
  const given = new EtcdSettings(start);
  for (const [name, todo] of Object.entries(rejected)) {
    if (given.take(name) !== undefined) throw invalidInput(`${name} is not supported: ${todo}`);
  }
  const id = given.take('name') ?? 'default';
  const data = given.take('data-dir') ?? `${id}.etcd`;
  if (existsSync(join(data, 'member', 'snap'))) {
    const todo =
      'restore a snapshot of it into another directory, as docs/guides/from-etcd.md describes';
    throw invalidInput(`${data} contains the data of etcd: ${todo}`);
  }
  const flags: Record<string, unknown> = { id, data, mdns: false, historyMib };
  for (const [name, own] of Object.entries(renamed)) flags[own] = given.take(name);
  Object.assign(flags, peerFlags(given, id, start));
  const warnings: string[] = [];
  Object.assign(flags, otherFlags(given, flags['heartbeatInterval'] !== undefined, warnings));
  Object.assign(flags, clientFlags(given, flags, start.hasSecret, warnings));
  Object.assign(flags, tokenFlags(given, warnings));
  for (const [name, [own, most]] of Object.entries(limits)) {
    const value = given.take(name);
    const isHigher = (parseSize(value ?? '') ?? 0) > most;
    flags[own] = isHigher ? most : value;
    if (isHigher) warnings.push(`${name} is lowered to ${most}`);
  }
  // etcd listens only on localhost by default. So flags that name another address show that the
  // operator wants the server reachable, and `open` is set for them. But an open peer port would be
  // a way around the certificates of clients.
  const { QUORATE_OPEN: open, QUORATE_TRUSTED_CA_FILE: authorities } = start.environment;
  const demandsCertificates = Boolean(flags['trustedCaFile'] ?? authorities);
  const decides = !start.hasSecret && !open && !demandsCertificates;
  if (decides && reachesOthers(flags)) flags['open'] = true;
  const ignored = given.rest.join(', ');
  if (ignored !== '') warnings.push(`these settings have no effect: ${ignored}`);
  const replaced = given.replaced.join(', ');
  if (replaced !== '')
    warnings.push(`as in etcd, config-file replaces these settings: ${replaced}`);
  return { flags, warnings };
}

function reachesOthers({ listen, etcdListen, metricsListen }: RawConfig): boolean {
  const addresses = [listen, etcdListen, metricsListen ?? listen].join().split(',');
  return addresses.some((address) => !isLoopbackHost(hostOf(address)));
}

/** Translates etcd's settings for peers. etcd's peer port becomes the server's main port. */
function peerFlags(given: EtcdSettings, id: string, start: EtcdStart): RawConfig {
  const [listen = new URL('http://localhost:2380'), ...more] = given.urls('listen-peer-urls');
  if (more.length > 0)
    throw invalidInput('listen-peer-urls: give one URL; 0.0.0.0 is all interfaces');
  if (listen.protocol === 'https:' && !start.hasSecret) {
    const todo = 'create one with quorate secret new FILE, and set QUORATE_SECRET_FILE';
    throw invalidInput(`servers trust each other by a secret, not by peer certificates: ${todo}`);
  }
  const { peers, count } = initialCluster(given.take('initial-cluster'), id);
  const state = given.take('initial-cluster-state') ?? 'new';
  const isNew = state === 'new';
  if (!isNew && state !== 'existing')
    throw invalidInput('initial-cluster-state: write new or existing');
  const peersSrv = srvNames(given);
  if (peersSrv !== undefined && count > 0)
    throw invalidInput('use initial-cluster or discovery-srv');
  if (!isNew && peers.length === 0 && peersSrv === undefined) {
    throw invalidInput('initial-cluster: list the existing members');
  }
  // As in etcd, each DNS SRV record counts as a member of the new cluster.
  const ofRecords =
    peersSrv === undefined || start.environment['QUORATE_EXPECT'] ? undefined : 'srv';
  const expect = peers.length > 0 ? count : ofRecords;
  // Without any `expect`, empty servers with the same peers would create a cluster. With 1, a
  // server with peers only joins.
  const onlyJoins = peers.length === 0 || start.environment['QUORATE_EXPECT'] ? undefined : 1;
  const advertised = given.urls('initial-advertise-peer-urls');
  return {
    listen: listenAddressOf(listen),
    advertise: addressesOf(advertised),
    advertisePeerUrls: urlsOf(advertised),
    peers: peers.join(',') || undefined,
    peersSrv,
    expect: isNew ? expect : onlyJoins,
    cluster: given.take('initial-cluster-token'),
  };
}

/** The DNS SRV names that etcd looks up for `discovery-srv`. Their records have the peer ports.
 * Source: `GetDNSClusterNames` in etcd's file `embed/config.go`. */
function srvNames(given: EtcdSettings): string | undefined {
  const domain = given.take('discovery-srv');
  if (domain === undefined) return undefined;
  const name = given.take('discovery-srv-name');
  const rest = `${name === undefined ? '' : `-${name}`}._tcp.${domain}`;
  return `_etcd-server-ssl${rest},_etcd-server${rest}`;
}

/** Parses etcd's `initial-cluster`. Returns the number of members, and the addresses of all members
 * except `id`.
 * @throws QuorateError BAD_REQUEST if the text is malformed, or lacks the member `id` */
export function initialCluster(
  text: string | undefined,
  id: string,
): { readonly peers: readonly string[]; readonly count: number } {
  const members = new Map<string, URL[]>();
  for (const member of text?.split(',') ?? []) {
    const [name = '', url = ''] = member.trim().split('=');
    members.set(name, [...(members.get(name) ?? []), urlOf('initial-cluster', url)]);
  }
  if (members.size > 0 && !members.has(id))
    throw invalidInput(`initial-cluster has no member ${id}`);
  const peers = [...members].flatMap(([name, urls]) => (name === id ? [] : urls));
  return { peers: peers.map(addressOf), count: members.size };
}

function clientFlags(
  given: EtcdSettings,
  flags: RawConfig,
  hasSecret: boolean,
  warnings: string[],
): RawConfig {
  const named = [...given.urls('listen-client-urls'), ...given.urls('listen-client-http-urls')];
  const listen = named.length > 0 ? named : [new URL('http://localhost:2379')];
  // As in etcd, `auto-tls` has no effect unless a client URL uses https.
  const hasHttps = listen.some(({ protocol }) => protocol === 'https:');
  const autoTls = (hasHttps && given.take('auto-tls') !== undefined) || undefined;
  const hasCert = flags['certFile'] !== undefined || autoTls;
  const hasCa = flags['trustedCaFile'] !== undefined;
  const namesAreUsers = given.take('client-cert-auth') !== undefined;
  if (namesAreUsers && !hasCa) throw invalidInput('client-cert-auth needs trusted-ca-file');
  // As in etcd, a client URL with http beyond loopback is the operator's decision against TLS.
  let cleartextPasswords: true | undefined;
  for (const { protocol, origin, hostname } of listen) {
    const isLocal = isLoopbackHost(hostname.replace(/^\[|\]$/g, ''));
    if (protocol === 'http:' && !isLocal) cleartextPasswords = true;
    if (protocol === 'https:' && !hasCert)
      throw invalidInput(`${origin} needs cert-file and key-file`);
    if (protocol === 'http:' && (hasCa || (hasCert && !isLocal))) {
      throw invalidInput(`${origin}: with these certificates, clients must use TLS: write https`);
    }
    if (hasSecret && !hasCa && !isLocal) {
      warnings.push(`${origin} serves other machines only if they log in`);
    }
  }
  const advertised = given.urls('advertise-client-urls');
  const allowed = (given.take('host-whitelist') ?? '*').split(',').map((name) => name.trim());
  const names = [...advertised.map(({ hostname }) => hostname), ...allowed].filter((name) =>
    /^[\w.-]+$/.test(name),
  );
  return {
    etcdListen: [...new Set(listen.map(listenAddressOf))].join(','),
    autoTls,
    cleartextPasswords,
    certUsers: hasCa ? namesAreUsers : undefined,
    advertiseClientUrls: urlsOf(advertised),
    allowHost: names.join(',') || undefined,
    hostWhitelist: allowed.join(','),
  };
}

function tokenFlags(given: EtcdSettings, warnings: string[]): RawConfig {
  const [type = 'simple', ...options] = given.take('auth-token')?.split(',') ?? [];
  if (type === 'simple') return { tokenTtl: millisOf(given.take('auth-token-ttl'), 1000) };
  if (type !== 'jwt') throw invalidInput('auth-token: write simple or jwt');
  warnings.push('auth-token: the cluster signs tokens with its own key, and accepts no others');
  const ttl = options.find((option) => option.startsWith('ttl='))?.slice('ttl='.length);
  return { tokenTtl: millisOf(ttl) };
}

function otherFlags(given: EtcdSettings, hasHeartbeat: boolean, warnings: string[]): RawConfig {
  // If only the heartbeat interval is given, the election timeout is etcd's default. The interval
  // was chosen for that timeout, and may not fit Quorate's default.
  const timeout = millisOf(given.take('election-timeout'), 1) ?? (hasHeartbeat ? 1000 : undefined);
  const [metrics, ...more] = given.urls('listen-metrics-urls');
  if (more.length > 0) warnings.push('listen-metrics-urls: only the first URL is used');
  return {
    electionTimeoutMin: timeout,
    electionTimeoutMax: timeout && 2 * timeout,
    // In etcd's configuration file, this interval is a plain number of nanoseconds.
    watchProgressNotifyInterval: millisOf(given.take('watch-progress-notify-interval'), 1e-6),
    metricsListen: metrics && listenAddressOf(metrics),
    metricsTls: metrics?.protocol === 'https:' || undefined,
    logLevel: given.take('log-level')?.replace(/^(?:panic|fatal)$/, 'error'),
    logFormat: given.take('log-format')?.replace('console', 'text'),
  };
}

/** The settings that were given for etcd. `take` removes a setting, so the settings that remain at
 * the end are known to have no effect. */
class EtcdSettings {
  /** Flags and variables that have no effect because there is a configuration file. */
  readonly replaced: readonly string[] = [];
  readonly #values = new Map<string, string>();

  constructor({ args, environment }: EtcdStart) {
    for (const [name, value] of Object.entries(environment)) {
      if (name.startsWith('ETCD_'))
        this.#set(name.slice(5).toLowerCase().replaceAll('_', '-'), value);
    }
    for (let at = 0; at < args.length; at++) {
      const [, name, value] = /^--?([^=]+)(?:=(.*))?$/s.exec(args[at] as string) ?? [];
      if (name === undefined) throw invalidInput(`"${args[at]}" is not a flag of etcd`);
      const hasNext = args[at + 1]?.startsWith('-') === false;
      this.#set(name, value ?? (hasNext ? args[++at] : 'true'));
    }
    const file = this.take('config-file');
    if (file === undefined) return;
    this.replaced = this.rest;
    this.#values.clear();
    for (const [name, value] of Object.entries(readYaml(file))) {
      const prefix = sections[name];
      if (prefix === undefined) this.#set(name, value);
      else for (const [key, part] of Object.entries(value ?? {})) this.#set(prefix + key, part);
    }
  }

  /** The names of the settings that were not passed to `take`, and so have no effect. */
  get rest(): readonly string[] {
    return [...this.#values.keys()];
  }

  take(name: string): string | undefined {
    const value = this.#values.get(name);
    this.#values.delete(name);
    const isDefault = /^(?:0|0s|f|false)$/i.test(value ?? '') && !textSetting.test(name);
    return isDefault ? undefined : value;
  }

  urls(name: string): readonly URL[] {
    return (this.take(name)?.split(',') ?? []).map((text) => urlOf(name, text.trim()));
  }

  /** Stores a setting, without the prefix `experimental-`. An empty value unsets the setting,
   * except for `name`. */
  #set(name: string, value: unknown): void {
    const plain = name.replace(/^experimental-/, '');
    const text = String(value ?? '');
    if (text === '' && plain !== 'name') this.#values.delete(plain);
    else this.#values.set(plain, text);
  }
}

function readYaml(path: string): Readonly<Record<string, unknown>> {
  try {
    const yaml = createRequire(import.meta.url)('yaml') as typeof import('yaml');
    return { ...yaml.parse(readFileSync(path, 'utf8')) };
  } catch (error) {
    throw invalidInput(`config-file: ${(error as Error).message.split('\n')[0]}`);
  }
}

function urlOf(setting: string, text: string): URL {
  if (/^https?:\/\/.*:\d+\/?$/.test(text) && URL.canParse(text)) return new URL(text);
  if (/^unixs?:/.test(text))
    throw invalidInput(`${setting}: there are no Unix sockets: use 127.0.0.1`);
  throw invalidInput(`${setting}: "${text}" is not a URL such as http://10.0.0.4:2379`);
}

function addressOf({ hostname, port, protocol }: URL): string {
  return `${hostname}:${port || (protocol === 'https:' ? 443 : 80)}`;
}

/** For etcd, as for all programs in Go, 0.0.0.0 includes IPv6. */
function listenAddressOf(url: URL): string {
  return addressOf(url).replace(/^0\.0\.0\.0:/, '[::]:');
}

function addressesOf(urls: readonly URL[]): string | undefined {
  return urls.map(addressOf).join(',') || undefined;
}

function urlsOf(urls: readonly URL[]): string | undefined {
  return urls.map((url) => `${url.protocol}//${addressOf(url)}`).join(',') || undefined;
}

/** Parses a duration in Go's notation, such as `1m30s`, into milliseconds.
 * @param bareMillis the milliseconds per unit of a number that has no unit */
function millisOf(text: string | undefined, bareMillis?: number): number | undefined {
  const millis = text === undefined ? undefined : parseDuration(text, bareMillis);
  if (millis === null) throw invalidInput(`"${text}" is not a time such as 5s`);
  return millis;
}
