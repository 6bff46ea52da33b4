/**
 * `quorate lease …`: commands for leases. A keepalive command ends when its lease has expired.
 */

import { setTimeout as pause } from 'node:timers/promises';
import { CommandError } from '../../../core/base/errors.ts';
import { formatLeaseId, type LeaseId, leaseNotFound } from '../../model/lease-id.ts';
import { consistencyOf, freshness, kind } from '../common/arguments.ts';
import { command } from '../common/command.ts';
import { outputFlushed, print, printJson } from '../common/context.ts';
import { counted } from '../text/folded.ts';
import { shownKey } from '../text/notation.ts';
import { jsonBytes } from '../text/printable.ts';

/** A lease is renewed this many times within its time to live. */
const keepaliveShare = 3;

/** Longest time between two renewals, milliseconds. Timers support at most 24 days. */
const keepaliveMillisMax = 24 * 60 * 60 * 1000;

const idText = 'id of the lease, in 16 hexadecimal digits';
const idExample = '000000000000002a';
const leaseId = { '<id>': kind.leaseId(idText) };

const ls = command({
  description: 'list the ids of all leases',
  parameters: freshness,
  examples: ['lease ls', 'lease ls --json'],
  async run(given, { connect, limits, json, report }) {
    const client = await connect();
    for (let after: LeaseId = 0; ;) {
      const page = await client.leases({ after, consistency: consistencyOf(given), ...limits() });
      for (const lease of page.leases.map(formatLeaseId)) report({ lease }, lease);
      if (page.leases.length === 0 && after === 0 && !json) print('no leases');
      await outputFlushed();
      if (!page.more) return;
      after = page.leases.at(-1) ?? after;
    }
  },
});

const info = command({
  description: 'show the remaining time and the keys of a lease',
  parameters: { ...leaseId, ...freshness },
  examples: [`lease info ${idExample}`],
  async run({ id, ...given }, { connect, limits, json }) {
    const client = await connect();
    const options = { withKeys: true, consistency: consistencyOf(given), ...limits() };
    const { ttlMillis, remainingMillis, keys, more } = await client.leaseStatus(id, options);
    const lease = formatLeaseId(id);
    if (json) {
      const named = keys.map((key) => jsonBytes('key', key));
      printJson({ lease, ttlMillis, remainingMillis, keys: named, more });
    } else {
      print(`lease    ${lease}`);
      print(`expires  in ${seconds(remainingMillis)} (TTL ${seconds(ttlMillis)})`);
      const shown = keys.map((key) => `"${shownKey(key)}"`);
      print(`keys     ${keys.length === 0 ? 'none' : shown.join(' ')}${more ? ' and more' : ''}`);
    }
    if (more)
      throw new CommandError(
        'the list of keys is incomplete: range --json has all, with their leases',
      );
  },
});

const grant = command({
  description: 'grant a lease; it expires unless it is renewed in time',
  parameters: {
    '--ttl <time>': kind.age('time to live, such as 90s or 10m; at least 1s', {
      default: 60_000,
      defaultText: '60s',
    }),
    '--id <id>': kind.leaseId(`${idText} (default: any free one)`),
  },
  examples: ['lease grant', 'lease grant --ttl 10s'],
  async run({ ttl, id }, { connect, limits, report }) {
    const client = await connect();
    // An id that is too large for a number is rounded here, but the client library then rejects it.
    const number = id === undefined ? undefined : Number(id);
    const granted = await client.grantLease({ ttlMillis: ttl, id: number, ...limits() });
    const [lease, ttlMillis] = [formatLeaseId(granted.id), granted.ttlMillis];
    report({ lease, ttlMillis }, `lease ${lease} granted for ${seconds(ttlMillis)}`);
  },
});

const keepAlive = command({
  description: 'renew a lease until Ctrl-C, or until it is revoked',
  parameters: { ...leaseId, '--once': kind.flag('renew it once and exit') },
  examples: [`lease keep-alive ${idExample} --once`],
  async run({ id, once }, { connect, limits, report, signal }) {
    const client = await connect();
    const lease = formatLeaseId(id);
    for (;;) {
      const [ttlMillis = 0] = await client.renewLeases([id], limits());
      if (ttlMillis === 0) throw new CommandError(leaseNotFound(id).message);
      report({ lease, ttlMillis }, `lease ${lease} renewed for ${seconds(ttlMillis)}`);
      if (once) return;
      await outputFlushed();
      await pause(keepalivePauseMillis(ttlMillis), undefined, { signal });
    }
  },
});

const revoke = command({
  description: 'end a lease and delete its keys',
  parameters: leaseId,
  examples: [`lease revoke ${idExample}`],
  async run({ id }, { connect, limits, report }) {
    const client = await connect();
    const { keys, revision } = await client.revokeLease(id, limits());
    const lease = formatLeaseId(id);
    report({ lease, keys, revision }, `lease ${lease} revoked, ${counted(keys, 'key')} deleted`);
  },
});

/** The commands for leases. */
export const lease = command({
  description: 'grant, renew, list and revoke leases',
  subcommands: { ls, info, grant, 'keep-alive': keepAlive, revoke },
});

/** The time from one renewal to the next, milliseconds. */
export function keepalivePauseMillis(ttlMillis: number): number {
  return Math.min(ttlMillis / keepaliveShare, keepaliveMillisMax);
}

function seconds(millis: number): string {
  return `${Math.round(millis / 100) / 10} s`;
}
