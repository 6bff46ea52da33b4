/**
 * Tells whether a server is protected if other machines can reach it. Each such address needs a
 * secret, or the setting `open`. For the additional ports (etcd, ZooKeeper, metrics), trusted
 * authorities are enough.
 */

import type { Clock } from '../../../core/base/clock.ts';
import { hostOf, isLoopbackHost } from '../../../core/base/encoding/addresses.ts';
import type { Log } from '../../../core/base/log.ts';
import type { NetworkSecret } from '../../../core/transport/network/network-secret.ts';
import type { ReplicaApi } from '../../serving/api.ts';
import type { SettingValues } from '../settings/settings.ts';
import { addedListeners, addedSettings } from '../settings/settings.ts';

interface Exposed extends Omit<SettingValues, 'listen'> {
  readonly host: string;
  readonly secret: NetworkSecret | null;
  readonly plainMetrics: readonly string[];
  readonly hidesAccounts?: boolean;
}

/** What an unauthenticated client could do at the address of a setting. */
function dangerAt(setting: string): string {
  if (setting === 'listen') return 'join, read and write';
  return setting === 'metrics-listen' ? 'see the status and the metrics' : 'read and write';
}

/** The first listen setting, with its host, at which other machines are served without
 * authentication; null: there is none. */
function unprotected(config: Exposed): readonly [setting: string, host: string] | null {
  if (config.secret !== null) return null;
  if (!isLoopbackHost(config.host)) return ['listen', config.host];
  const needsCertificate = config.metricsTls && config.trustedCaFile !== null;
  const further = {
    ...(config.trustedCaFile === null && addedListeners(config)),
    'metrics-listen': needsCertificate ? config.plainMetrics : config.metricsListen,
  };
  for (const [setting, addresses] of Object.entries(further)) {
    const host = addresses.map(hostOf).find((each) => !isLoopbackHost(each));
    if (host !== undefined) return [setting, host];
  }
  return null;
}

/** Whether a server must find or make a secret: it was given none, is not `open`, and other
 * machines can reach it, it makes certificates, or nothing else would keep other accounts out. */
export function needsSecret(config: Exposed): boolean {
  if (config.secret !== null || config.open) return false;
  const servesOthers = config.hidesAccounts === true && !config.localAccounts.includes('all');
  return config.tls || servesOthers || unprotected(config) !== null;
}

/** Refuses new settings of a running server that would let other machines in without a secret.
 * @returns the error, with two solutions; null: the settings are safe, or `open` allows them */
export function validateExposure(config: Exposed): string | null {
  const [setting, host] = unprotected(config) ?? [];
  if (setting === undefined || config.open) return null;
  return (
    `${setting}: other machines can reach ${host}, so anyone there could ${dangerAt(setting)}: ` +
    'restart the server, which then uses a secret, or allow this with --open'
  );
}

/** What unauthenticated clients can do at this server, one line for its status; null: nothing. */
export function openness(config: Exposed): string | null {
  const [setting, host] = unprotected(config) ?? [];
  if (setting !== undefined) {
    const despite = config.trustedCaFile === null ? '' : ' without a certificate';
    return `anyone who can reach ${host} (${setting}) can ${dangerAt(setting)}${despite}`;
  }
  if (config.open && config.secret === null) {
    return `every account of this machine can ${dangerAt('listen')}`;
  }
  return addedSettings.flatMap((part) => part.openness?.(config) ?? [])[0] ?? null;
}

/** The warning about unauthenticated access that a server logs at each start; null: none is
 * needed. */
export function exposureWarning(config: Exposed): string | null {
  const open = openness(config);
  if (open !== null) return `this server is open: ${open}`;
  if (config.secret !== null || config.trustedCaFile === null) return null;
  return 'without a secret, admitted accounts can use the library without a certificate';
}

/** How long users may exist while authentication is off before the log says so, milliseconds. A
 * script or a replay of the log passes through that state in less time. */
const uncheckedMillisMax = 10_000;

/** Warns of users that limit nobody, after the server's start and after each change of users. */
export function warnOfUsers(replica: ReplicaApi, clock: Clock, log: Log): void {
  const check = (): void => {
    const { tokenKey, users } = replica.auth?.state ?? {};
    if (tokenKey !== null || !users?.size || replica.isAuthDue) return;
    log.warn({}, 'authentication is off, so the users limit nobody: run "quorate auth enable"');
  };
  let timer = clock.after(uncheckedMillisMax, check);
  replica.onAuthChanged(() => {
    timer.cancel();
    timer = clock.after(uncheckedMillisMax, check);
  });
}
