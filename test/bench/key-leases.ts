/**
 * What leases cost a server: the share of a core that keeping many of them alive takes, and how
 * long after its time one ends when nobody renews it any more. One server, a real process; this one
 * is its client and renews as the library does: every third of a life, all leases at once.
 */

import type { Client } from '../../src/service/client/client.ts';
import type { Servers } from '../support/process/servers.ts';
import { cpuSeconds } from './process-cost.ts';

/** Leases that are renewed by one call: as many as a command holds. */
const renewedTogether = 10_000;

/** So many leases have a key, by whose end it is seen when they end. */
const watched = 1000;

/** How it is done. */
export interface KeyLeasesOptions {
  readonly leases: number;
  readonly ttlMillis: number;
  readonly report: (line: string) => void;
}

/** What was found. */
export interface KeyLeasesCosts {
  /** Of one core, while all are kept alive; null: not known here. */
  readonly coreShare: number | null;
  /** From the time at which a lease was over until its key was heard to be gone, milliseconds. */
  readonly lateP50: number;
  readonly lateP99: number;
}

/** Measures it on a server of its own. */
export async function measureLeases(
  servers: Servers,
  { leases, ttlMillis, report }: KeyLeasesOptions,
): Promise<KeyLeasesCosts> {
  const server = await servers.add('server1');
  await servers.untilVoters(1);
  const client = await servers.client({ timeoutMillis: 60_000 });
  const ids = Array.from({ length: leases }, (_, i) => i + 1);
  for (let at = 0; at < leases; at += renewedTogether) {
    const batch = ids.slice(at, at + renewedTogether);
    await Promise.all(batch.map((id) => client.grantLease({ id, ttlMillis })));
  }
  await renew(client, ids);
  const marked = ids.filter((id) => id % Math.ceil(leases / watched) === 0);
  await Promise.all(marked.map((id) => client.put(`lease/${id}`, '', { lease: id })));
  report(`${leases} leases of ${ttlMillis / 1000} s are granted`);
  const everyMillis = ttlMillis / 3;
  const pids = [server.pid ?? 0];
  const before = cpuSeconds(pids);
  const begunAt = performance.now();
  for (let turn = 1; turn <= 3; turn++) {
    await renew(client, ids);
    const waitMillis = begunAt + turn * everyMillis - performance.now();
    await new Promise((resolve) => setTimeout(resolve, waitMillis));
  }
  const after = cpuSeconds(pids);
  const seconds = (performance.now() - begunAt) / 1000;
  const ends = client.watch({ prefix: 'lease/', only: 'delete' });
  const overAt = new Map<string, number>();
  const lastMillis = performance.now();
  await renew(client, ids);
  // A life is promised from the moment at which its keepalive was asked for.
  for (const id of marked) overAt.set(`lease/${id}`, lastMillis + ttlMillis);
  const late: number[] = [];
  for await (const { events } of ends) {
    const now = performance.now();
    for (const { key } of events) {
      late.push(now - (overAt.get(Buffer.from(key).toString()) ?? Number.NaN));
    }
    if (late.length >= marked.length) break;
  }
  late.sort((one, other) => one - other);
  const share = (part: number): number => late[Math.floor(part * (late.length - 1))] ?? Number.NaN;
  return {
    coreShare: before === null || after === null ? null : (after - before) / seconds,
    lateP50: share(0.5),
    lateP99: share(0.99),
  };
}

async function renew(client: Client, ids: readonly number[]): Promise<void> {
  const batches = Math.ceil(ids.length / renewedTogether);
  const renewed = await Promise.all(
    Array.from({ length: batches }, (_, n) =>
      client.renewLeases(ids.slice(n * renewedTogether, (n + 1) * renewedTogether)),
    ),
  );
  if (renewed.flat().includes(0)) throw new Error('a lease ended before its time');
}
