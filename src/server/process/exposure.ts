/**
 * Tells whether a server is protected if other machines can reach it. Each such address needs a
 * secret, or the setting `open`. For the additional ports (etcd, ZooKeeper, metrics), trusted
 * authorities are enough.
 */

import { hostOf, isLoopbackHost } from '../../base/encoding/addresses.ts';
import type { Log } from '../../base/log.ts';
import type { ReplicaApi } from '../../replica/api.ts';
import type { NetworkSecret } from '../../transport/network/network-secret.ts';
import type { SettingValues } from '../settings/settings.ts';

interface Exposed extends Omit<SettingValues, 'listen'> {
  readonly host: string;
  readonly secret: NetworkSecret | null;
  readonly plainMetrics: readonly string[];
}

/** What an unauthenticated client could do at the address of each setting. */
const dangers = {
  listen: 'join, read and write',
  'etcd-listen': 'read and write',
  'zookeeper-listen': 'read and write',
  'metrics-listen': 'see the status and the metrics',
} as const;

/** The first listen setting, with its host, at which other machines are served without
 * authentication; null: there is none. */
function unprotected(config: Exposed): readonly [keyof typeof dangers, host: string] | null {
  if (config.secret !== null) return null;
  if (!isLoopbackHost(config.host)) return ['listen', config.host];
  const withoutTrust = (addresses: readonly string[]): readonly string[] =>
    config.trustedCaFile === null ? addresses.map(hostOf) : [];
  const needsCertificate = config.metricsTls && config.trustedCaFile !== null;
  const further = [
    ['etcd-listen', withoutTrust(config.etcdListen)],
    ['zookeeper-listen', withoutTrust(config.zookeeperListen)],
    ['metrics-listen', (needsCertificate ? config.plainMetrics : config.metricsListen).map(hostOf)],
  ] as const;
  for (const [setting, hosts] of further) {
    const host = hosts.find((each) => !isLoopbackHost(each));
    if (host !== undefined) return [setting, host];
  }
  return null;
}

/** Whether a server must find or make a secret: it was given none, is not `open`, and other
 * machines can reach it, or it makes certificates. */
export function needsSecret(config: Exposed): boolean {
  return config.secret === null && !config.open && (config.tls || unprotected(config) !== null);
}

/** Refuses new settings of a running server that would let other machines in without a secret.
 * @returns the error, with two solutions; null: the settings are safe, or `open` allows them */
export function validateExposure(config: Exposed): string | null {
  const [setting, host] = unprotected(config) ?? [];
  if (setting === undefined || config.open) return null;
  return (
    `${setting}: other machines can reach ${host}, so anyone there could ${dangers[setting]}: ` +
    'restart the server, which then uses a secret, or allow this with --open'
  );
}

/** What unauthenticated clients can do at this server, one line for its status; null: nothing. */
export function openness(config: Exposed): string | null {
  const [setting, host] = unprotected(config) ?? [];
  if (setting !== undefined) {
    const despite = config.trustedCaFile === null ? '' : ' without a certificate';
    return `anyone who can reach ${host} (${setting}) can ${dangers[setting]}${despite}`;
  }
  if (config.open && config.secret === null) {
    return `every account of this machine can ${dangers.listen}`;
  }
  if (!config.zookeeperOpen) return null;
  return "anyone who can reach this server can use ZooKeeper's protocol: only ACLs protect znodes";
}

/** The warning about unauthenticated access that a server logs at each start; null: none is
 * needed. */
export function exposureWarning(config: Exposed): string | null {
  const open = openness(config);
  if (open !== null) return `this server is open: ${open}`;
  if (config.secret !== null || config.trustedCaFile === null) return null;
  return 'without a secret, admitted accounts can use the library without a certificate';
}

/** Warns whenever a server without a secret learns that authentication is on. */
export function warnOfOpenPeers(replica: ReplicaApi, log: Log): void {
  let wasOn = false;
  replica.onAuthChanged(() => {
    const isOn = replica.auth?.state.tokenKey != null;
    const message =
      'authentication is on, but the cluster has no secret: anyone whom this server admits ' +
      'can join as a server and get all data; give all servers a secret (--secret-file FILE)';
    if (isOn && !wasOn) log.warn({}, message);
    wasOn = isOn;
  });
}
