/**
 * Checks that a server is protected if other machines can reach it. Its address then needs either a
 * secret, which keeps out everyone without it, or the setting `open`.
 */

import type { Log } from '../../base/log.js';
import type { ReplicaApi } from '../../replica/api.js';
import type { NetworkSecret } from '../../transport/gate/network-secret.js';
import { hostOf, isLoopbackHost } from '../../wire/bytes/addresses.js';

interface Exposed {
  readonly host: string;
  readonly secret: NetworkSecret | null;
  readonly open: boolean;
  readonly etcdListen: readonly string[];
  readonly zookeeperListen: readonly string[];
  readonly zookeeperOpen: boolean;
  readonly trustedCaFile: string | null;
}

/** A setting and its host, at which other machines need no proof; null: there is none. */
function unprotected(config: Exposed): readonly [setting: string, host: string] | null {
  if (config.secret !== null) return null;
  if (!isLoopbackHost(config.host)) return ['listen', config.host];
  if (config.trustedCaFile !== null) return null;
  const further = { 'etcd-listen': config.etcdListen, 'zookeeper-listen': config.zookeeperListen };
  for (const [setting, addresses] of Object.entries(further)) {
    const host = addresses.map(hostOf).find((each) => !isLoopbackHost(each));
    if (host !== undefined) return [setting, host];
  }
  return null;
}

/** Why a server must not start with these settings, and two solutions; null: it may start. */
export function exposureFault(config: Exposed): string | null {
  const [setting, host] = unprotected(config) ?? [];
  if (setting === undefined || config.open) return null;
  return (
    `${setting}: other machines can reach ${host}, so anyone there could join, read and ` +
    'write: protect the cluster with a secret (--secret-file FILE; quorate secret new ' +
    'FILE creates one), or allow this with --open'
  );
}

/** The warning to log at each start; null: none. */
export function exposureWarning(config: Exposed): string | null {
  if (unprotected(config) !== null) {
    return 'this server is open: anyone who can reach this port can join, read and write';
  }
  if (config.zookeeperOpen) {
    return "anyone who reaches this server can use ZooKeeper's protocol: only ACLs protect znodes";
  }
  if (config.secret !== null || config.trustedCaFile === null) return null;
  return 'without a secret, programs on this machine can use the library without a certificate';
}

/** Warns whenever a server without a secret learns that authentication is on. */
export function warnOfOpenPeers(replica: ReplicaApi, log: Log): void {
  let wasOn = false;
  replica.onAuthChanged(() => {
    const isOn = replica.auth?.state.tokenKey != null;
    const message =
      'authentication is on, but the cluster has no secret: anyone who can reach this port can ' +
      'join as a server and get all data; give all servers a secret (--secret-file FILE)';
    if (isOn && !wasOn) log.warn({}, message);
    wasOn = isOn;
  });
}
