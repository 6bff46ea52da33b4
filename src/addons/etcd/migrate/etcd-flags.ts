/**
 * Translates etcd's flags, environment variables and configuration file into Quorate's settings. So
 * a systemd unit or a static pod for etcd only needs to name another program. etcd-settings.ts
 * reads them, and etcd-cluster-flags.ts has those for peers. Source: etcd's `etcdmain/help.go`.
 *
 * Invariant: no setting is dropped silently. Each is used, rejected, or named in a warning. A
 * setting that limits who may connect is rejected if it cannot be used.
 */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { hostOf, isLoopbackHost } from '../../../core/base/encoding/addresses.ts';
import { invalidInput } from '../../../core/base/errors.ts';
import { commandBytesMax } from '../../../core/base/limits.ts';
import { oneLine } from '../../../core/base/text/one-line.ts';
import { txnOpsMax } from '../../../service/model/limits.ts';
import type { RawConfig } from '../../../service/server/settings/config.ts';
import { clusterFlags, type EtcdStart, listenAddressOf, urlsOf } from './etcd-cluster-flags.ts';
import { type EtcdSettings, itemsOf, millisOf } from './etcd-settings.ts';

/** Quorate's settings, and warnings for the log. */
export interface Translation {
  readonly flags: RawConfig;
  readonly warnings: readonly string[];
}

/** The settings of etcd that only need another name, with their names in Quorate. */
const renamed: Readonly<Record<string, string>> = {
  'cert-file': 'certFile',
  'key-file': 'keyFile',
  'trusted-ca-file': 'trustedCaFile',
  'client-crl-file': 'clientCrlFile',
};

/** The lowest and the highest value that a setting of Quorate takes. etcd takes any. */
type Bounds = readonly [least: number, most: number];

/** The numbers of etcd, each with its name and its bounds in Quorate. */
const numbers: Readonly<Record<string, readonly [string, Bounds]>> = {
  'max-txn-ops': ['maxTxnOps', [1, txnOpsMax]],
  'max-request-bytes': ['maxRequestBytes', [1, commandBytesMax]],
  'snapshot-count': ['snapshotEntries', [1, 1e9]],
  // A negative quota means none in etcd, as 0 does in Quorate.
  'quota-backend-bytes': ['stateBytesMax', [0, 1e15]],
  'bcrypt-cost': ['bcryptCost', [4, 31]],
};

const dayMillis = 86_400_000;

/** The size limit for the history of keys, MiB. etcd keeps its history until its quota is full,
 * which is 2 GiB by default. */
const historyMib = 2048;

const ownAuthority = 'use an authority that signs only the allowed clients';

/** The longest list of ignored settings in a warning: enough for all of etcd's, but not for the
 * keys of a wrong file. */
const ignoredBytesMax = 3000;

/** The settings of etcd that Quorate neither supports nor may ignore, each with advice on what to
 * do instead. */
const rejected: Readonly<Record<string, string>> = {
  'client-cert-allowed-hostname': ownAuthority,
  // These two are the names that the restrictions on client certificates have in etcd's
  // configuration file.
  'allowed-hostname': ownAuthority,
  'allowed-cn': ownAuthority,
  'force-new-cluster': 'use quorate members force-new-cluster',
};

/** Translates the settings with which etcd would be started into Quorate's settings.
 * @throws QuorateError BAD_REQUEST if Quorate cannot do what a setting asks for */
export function translateEtcdFlags(given: EtcdSettings, start: EtcdStart): Translation {
  for (const [name, todo] of Object.entries(rejected)) {
    if (given.take(name) !== undefined) throw invalidInput(`${name} is not supported: ${todo}`);
  }
  const data = given.directory;
  if (existsSync(join(data, 'member', 'snap'))) {
    const todo =
      'restore a snapshot of it into another directory, as docs/guides/from-etcd.md describes';
    throw invalidInput(`${data} contains the data of etcd: ${todo}`);
  }
  const warnings: string[] = [];
  const flags: Record<string, unknown> = { data, mdns: false, historyMib };
  for (const [name, own] of Object.entries(renamed)) flags[own] = given.take(name);
  Object.assign(flags, clusterFlags(given, start, warnings), timeFlags(given, warnings));
  Object.assign(flags, monitoringFlags(given), compactionFlags(given, warnings));
  Object.assign(flags, clientFlags(given, flags, start.hasSecret, warnings));
  Object.assign(flags, tokenFlags(given, warnings));
  for (const [name, [own, bounds]] of Object.entries(numbers)) {
    flags[own] = within(name, given.number(name), bounds, warnings);
  }
  // etcd listens only on localhost by default. So flags that name another address show that the
  // operator wants the server reachable, and `open` is set for them. But an open peer port would be
  // a way around the certificates of clients.
  const { QUORATE_OPEN: open, QUORATE_TRUSTED_CA_FILE: authorities } = start.environment;
  const demandsCertificates = Boolean(flags['trustedCaFile'] ?? authorities);
  const decides = !start.hasSecret && !open && !demandsCertificates;
  if (decides && reachesOthers(flags)) flags['open'] = true;
  const ignored = oneLine(given.rest.join(', '), ignoredBytesMax);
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

/** The allowed value that is nearest to the value of a setting. */
function within(name: string, value: number | undefined, bounds: Bounds, warnings: string[]) {
  if (value === undefined) return undefined;
  const nearest = Math.min(Math.max(value, bounds[0]), bounds[1]);
  if (nearest !== value)
    warnings.push(`${name} is ${nearest < value ? 'lowered' : 'raised'} to ${nearest}`);
  return nearest;
}

function clientFlags(
  given: EtcdSettings,
  flags: RawConfig,
  hasSecret: boolean,
  warnings: string[],
): RawConfig {
  const named = [...given.urls('listen-client-urls'), ...given.urls('listen-client-http-urls')];
  const listen = named.length > 0 ? named : [new URL('http://localhost:2379')];
  if (hasSecret && flags['trustedCaFile'] === undefined) {
    for (const { origin } of listen.filter((url) => !isLocalUrl(url)))
      warnings.push(`${origin} serves other machines only if they log in`);
  }
  const advertised = given.urls('advertise-client-urls');
  const allowed = itemsOf(given.take('host-whitelist') ?? '*');
  const names = [...advertised.map(({ hostname }) => hostname), ...allowed].filter((name) =>
    /^[\w.-]+$/.test(name),
  );
  return {
    ...tlsFlags(given, listen, flags, warnings),
    etcdListen: listenAddressesOf(listen),
    advertiseClientUrls: urlsOf(advertised),
    allowHost: names.join(',') || undefined,
    hostWhitelist: allowed.join(','),
  };
}

/** Translates how the client URLs are protected. etcd decides that for each URL, and Quorate for
 * all of them, so URLs that disagree are rejected. */
function tlsFlags(
  given: EtcdSettings,
  listen: readonly URL[],
  flags: RawConfig,
  warnings: string[],
): RawConfig {
  const secure = listen.find(({ protocol }) => protocol === 'https:');
  const plain = listen.filter(({ protocol }) => protocol === 'http:');
  const exposed = plain.find((url) => !isLocalUrl(url));
  // As in etcd, `auto-tls` has no effect unless a client URL uses https.
  const autoTls = (secure && given.isOn('auto-tls')) || undefined;
  const hasCert = flags['certFile'] !== undefined || autoTls;
  const hasCa = flags['trustedCaFile'] !== undefined;
  const namesAreUsers = given.isOn('client-cert-auth');
  if (namesAreUsers && !hasCa) throw invalidInput('client-cert-auth needs trusted-ca-file');
  if (secure && !hasCert) throw invalidInput(`${secure.origin} needs cert-file and key-file`);
  const disagreeing = hasCa ? plain[0] : (secure || flags['metricsTls']) && exposed;
  if (disagreeing instanceof URL) {
    const todo = 'with these certificates, clients must use TLS: write https';
    throw invalidInput(`${disagreeing.origin}: ${todo}`);
  }
  if (exposed === undefined) return { autoTls, certUsers: hasCa ? namesAreUsers : undefined };
  if (hasCert) warnings.push('cert-file has no effect, because no client URL has https');
  // As in etcd, a client URL with http beyond loopback is the operator's decision against TLS.
  return { certFile: undefined, keyFile: undefined, cleartextPasswords: true };
}

function isLocalUrl(url: URL): boolean {
  return isLoopbackHost(hostOf(listenAddressOf(url)));
}

function listenAddressesOf(urls: readonly URL[]): string | undefined {
  return [...new Set(urls.map(listenAddressOf))].join(',') || undefined;
}

function tokenFlags(given: EtcdSettings, warnings: string[]): RawConfig {
  const [type = 'simple', ...options] = itemsOf(given.take('auth-token'));
  const lasting = (name: string, millis: number | undefined): RawConfig => ({
    tokenTtl: within(name, millis, [1000, 365 * dayMillis], warnings),
  });
  if (type === 'simple') return lasting('auth-token-ttl', given.millis('auth-token-ttl', 1000));
  if (type !== 'jwt') throw invalidInput('auth-token: write simple or jwt');
  warnings.push('auth-token: the cluster signs tokens with its own key, and accepts no others');
  const ttl = options.find((option) => option.startsWith('ttl='))?.slice('ttl='.length);
  return ttl === undefined ? {} : lasting('auth-token', millisOf('auth-token', ttl));
}

function timeFlags(given: EtcdSettings, warnings: string[]): RawConfig {
  const heartbeatInterval = given.millis('heartbeat-interval', 1);
  // If only the heartbeat interval is given, the election timeout is etcd's default. The interval
  // was chosen for that timeout, and may not fit Quorate's default.
  const timeout = given.millis('election-timeout', 1) ?? (heartbeatInterval && 1000);
  // In etcd's configuration file, this interval is a plain number of nanoseconds.
  const name = 'watch-progress-notify-interval';
  const progress = within(name, given.millis(name, 1e-6), [100, dayMillis], warnings);
  return {
    heartbeatInterval,
    electionTimeoutMin: timeout,
    electionTimeoutMax: timeout && 2 * timeout,
    watchProgressNotifyInterval: progress,
  };
}

function compactionFlags(given: EtcdSettings, warnings: string[]): RawConfig {
  const name = 'auto-compaction-retention';
  const autoCompactionMode = given.take('auto-compaction-mode');
  const retention = given.take(name);
  if (retention === undefined || /^\d+$/.test(retention))
    return { autoCompactionMode, autoCompactionRetention: retention };
  const millis = millisOf(name, retention);
  if (autoCompactionMode !== 'revision')
    return { autoCompactionMode, autoCompactionRetention: `${millis}ms` };
  // etcd takes the nanoseconds for a number of revisions, and so never compacts.
  warnings.push(`${name} has no effect: with mode revision, give a number of revisions`);
  return { autoCompactionMode };
}

function monitoringFlags(given: EtcdSettings): RawConfig {
  const urls = given.urls('listen-metrics-urls');
  const plain = urls.filter(({ protocol }) => protocol === 'http:');
  const metricsTls = plain.length < urls.length || undefined;
  return {
    metricsListen: listenAddressesOf(urls),
    metricsTls,
    plainMetrics: metricsTls && plain.map(listenAddressOf),
    logLevel: given
      .take('log-level')
      ?.replace(/^(?:d?panic|fatal)$/i, 'error')
      .replace(/^warning$/i, 'warn'),
    logFormat: given.take('log-format')?.replace('console', 'text'),
  };
}
