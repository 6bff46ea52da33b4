/**
 * `quorate lease …`: commands for leases. A keepalive command ends when its lease has expired.
 */

import { setTimeout as pause } from 'node:timers/promises';
import { formatLeaseId, type LeaseId, leaseNotFound } from '../../base/lease-id.js';
import type { Consistency } from '../base/arguments.js';
import { type CommandContext, print, printJson, taken } from '../base/context.js';
import { CommandError } from '../base/error-text.js';
import { shownKey } from '../text/notation.js';
import { jsonBytes } from '../text/printable.js';

/** A lease is renewed after this fraction of its TTL: one third. */
const keepaliveShare = 3;

/** Longest time between two renewals, milliseconds. Timers support at most 24 days. */
const keepaliveMillisMax = 24 * 60 * 60 * 1000;

/** Grants a lease. */
export async function grantLease(
  { client, json, timeoutMillis }: CommandContext,
  { ttl, id }: { readonly ttl: number; readonly id?: LeaseId },
): Promise<void> {
  // The library rejects an id that is too large for a number.
  const number = id === undefined ? {} : { id: Number(id) };
  const granted = await client.grantLease({ ttlMillis: ttl, ...number, timeoutMillis });
  const lease = formatLeaseId(granted.id);
  if (json) printJson({ lease, ttlMillis: granted.ttlMillis });
  else print(`lease ${lease} granted for ${seconds(granted.ttlMillis)}`);
}

/** Renews a lease once, or until it has expired. */
export async function keepAlive(
  { client, json, timeoutMillis, timeoutMillisEach, interrupt }: CommandContext,
  lease: LeaseId,
  isOnce: boolean,
): Promise<void> {
  for (let timeout = timeoutMillis; ; timeout = timeoutMillisEach) {
    const [ttlMillis = 0] = await client.renewLeases([lease], { timeoutMillis: timeout });
    if (ttlMillis === 0) throw new CommandError(leaseNotFound(lease).message);
    if (json) printJson({ lease: formatLeaseId(lease), ttlMillis });
    else print(`lease ${formatLeaseId(lease)} renewed for ${seconds(ttlMillis)}`);
    if (isOnce) return;
    await taken();
    await pause(keepalivePauseMillis(ttlMillis), undefined, interrupt);
  }
}

/** The time from one renewal to the next, milliseconds. */
export function keepalivePauseMillis(ttlMillis: number): number {
  return Math.min(ttlMillis / keepaliveShare, keepaliveMillisMax);
}

/** Revokes a lease. */
export async function revokeLease(
  { client, json, timeoutMillis }: CommandContext,
  lease: LeaseId,
): Promise<void> {
  const { keys, revision } = await client.revokeLease(lease, { timeoutMillis });
  if (json) printJson({ lease: formatLeaseId(lease), keys, revision });
  else
    print(`lease ${formatLeaseId(lease)} revoked, ${keys} ${keys === 1 ? 'key' : 'keys'} deleted`);
}

/** Lists leases, page by page. */
export async function listLeases(
  { client, json, timeoutMillis, timeoutMillisEach }: CommandContext,
  consistency: Consistency,
): Promise<void> {
  let after: LeaseId = 0;
  for (let timeout = timeoutMillis; ; timeout = timeoutMillisEach) {
    const page = await client.leases({ after, consistency, timeoutMillis: timeout });
    const leases = page.leases.map(formatLeaseId);
    if (json) for (const lease of leases) printJson({ lease });
    else if (leases.length > 0) print(leases.join('\n'));
    else if (after === 0) print('no leases');
    await taken();
    if (!page.more) return;
    after = page.leases.at(-1) ?? after;
  }
}

/** Shows one lease. */
export async function showLease(
  { client, json, timeoutMillis }: CommandContext,
  lease: LeaseId,
  consistency: Consistency,
): Promise<void> {
  const status = await client.leaseStatus(lease, { withKeys: true, consistency, timeoutMillis });
  const { ttlMillis, remainingMillis, keys, more } = status;
  if (json) {
    printJson({
      lease: formatLeaseId(lease),
      ttlMillis,
      remainingMillis,
      keys: keys.map((key) => jsonBytes('key', key)),
      more,
    });
    return;
  }
  print(`lease    ${formatLeaseId(lease)}`);
  print(`expires  in ${seconds(remainingMillis)} (TTL ${seconds(ttlMillis)})`);
  const shown = keys.map((key) => `"${shownKey(key)}"`);
  print(`keys     ${keys.length === 0 ? 'none' : shown.join(' ')}${more ? ' and more' : ''}`);
}

function seconds(millis: number): string {
  return `${Math.round(millis / 100) / 10} s`;
}
