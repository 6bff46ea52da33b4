/**
 * Makes one server's part of the response to Top, from what it has counted
 * (base/metrics/activity.ts).
 *
 * Invariant: the report fits into a message between servers, whatever the clients do.
 */

import type {
  Activity,
  ClientMeter,
  Counts,
  KeptRequest,
} from '../../../../core/base/metrics/activity.ts';
import { byteText, textBytes } from '../../../../core/base/text/byte-text.ts';
import { oneLine } from '../../../../core/base/text/one-line.ts';
import type {
  TopResponse_BusyPrefix as BusyPrefix,
  TopResponse_Client as Client,
  TopResponse_SlowProgram as SlowProgram,
  TopResponse,
} from '../../../../proto/generated/quorate/v1/quorate.ts';
import { topicBytesMax, topRowsMax } from '../../../model/limits.ts';
import type { ProgramWorkload } from '../../../serving/programs.ts';
import { heaviest, prefixesOf } from './prefixes.ts';

/** The longest user name in a report, characters. Longer names are cut. */
const userCharsMax = 64;

/** The fewest sampled requests from which a rate is estimated. An estimate from fewer is mostly
 * chance. */
const evidenceMin = 3;

/** From this time on, a run or a delay makes a program slow, milliseconds. Pauses for garbage
 * collection are shorter. */
const slowMillis = 100;

/** The values by which the rows of Top can be sorted. Prefixes have no watches, so `watches` sorts
 * them by requests. */
export const topWeights = {
  requests: (row: BusyPrefix | Client) => row.requestsPerSecond,
  bytes: (row: BusyPrefix | Client) => row.bytesPerSecond,
  watches: (row: BusyPrefix | Client) => ('watches' in row ? row.watches : row.requestsPerSecond),
};

/** Estimates the totals of a group of requests from the sampled requests of that group. */
class Estimate implements Counts {
  requests = 0;
  errors = 0;
  bytes = 0;
  readonly first: KeptRequest;
  #kept = 0;

  constructor(first: KeptRequest) {
    this.first = first;
  }

  /** True if the totals are exact, or come from enough sampled requests. */
  get isReliable(): boolean {
    return this.#kept >= evidenceMin || this.#kept === this.requests;
  }

  add({ bytes, hasFailed }: KeptRequest, times: number): void {
    this.#kept += 1;
    this.requests += times;
    this.bytes += times * bytes;
    if (hasFailed) this.errors += times;
  }
}

function addTo(all: Map<string, Estimate>, id: string, request: KeptRequest, times: number): void {
  all.getOrInsertComputed(id, () => new Estimate(request)).add(request, times);
}

/** This server's part of the response to Top. It has the top rows for every sort order, so that the
 * asking server can merge by any order. */
export function topReport(activity: Activity, server: string): Partial<TopResponse> {
  const { seconds, clients, requests, slowest, clock } = activity;
  const rowOf = (client: ClientMeter, user: string, counts: Counts): Client => ({
    ...identityOf(client, user),
    server,
    requestsPerSecond: counts.requests / seconds,
    errorsPerSecond: counts.errors / seconds,
    bytesPerSecond: counts.bytes / seconds,
    watches: client.connection === null ? 0 : client.watches,
  });
  const estimated = (one: Estimate): Client => rowOf(one.first.client, one.first.user, one);
  const { closed, prefixes, senders } = estimatesOf(activity);
  const open = Array.from(clients, (client) => rowOf(client, client.user, client.recent));
  const busy = [...prefixes].flatMap(([id, estimate]) => {
    if (!estimate.isReliable) return [];
    const [main] = heaviest(senders.get(id)?.values() ?? [], (one) => one.requests, 1);
    return {
      space: id.slice(0, id.indexOf(' ')),
      prefix: textBytes(id.slice(id.indexOf(' ') + 1)),
      requestsPerSecond: estimate.requests / seconds,
      bytesPerSecond: estimate.bytes / seconds,
      client: estimated(main as Estimate),
    };
  });
  return {
    connections: clients.size,
    requestsPerSecond: requests / seconds,
    clients: firstRows([...open, ...closed.filter((one) => one.isReliable).map(estimated)]),
    busiest: firstRows(busy),
    slowest: slowest.map(({ client, user, operation, target, millis, at }) => ({
      operation,
      space: target?.space ?? '',
      name: target?.key ?? new Uint8Array(0),
      millis,
      agoMillis: clock.monotonicMillis() - at,
      client: rowOf(client, user, client.recent),
    })),
  };
}

/** How slow a program is, milliseconds. */
export function slownessOf({ workload }: Pick<SlowProgram, 'workload'>): number {
  return Math.max(workload?.slowestMillis ?? 0, workload?.delayMillis ?? 0);
}

/** The slow ones among this server's programs. Their reports may hold any text and any number. */
export function slowPrograms(all: readonly ProgramWorkload[], server: string): SlowProgram[] {
  const slow = all.filter((one) => {
    const { meanMillis } = one.workload;
    return slownessOf(one) >= slowMillis && Number.isFinite(slownessOf(one) + meanMillis);
  });
  return heaviest(slow, slownessOf, topRowsMax).map(({ name, user, workload }) => ({
    name,
    user: shortUser(user),
    server,
    workload: { ...workload, slowest: oneLine(workload.slowest, topicBytesMax) },
  }));
}

function shortUser(user: string): string {
  return user.length > userCharsMax ? `${user.slice(0, userCharsMax).toWellFormed()}…` : user;
}

function firstRows<Row extends BusyPrefix | Client>(rows: readonly Row[]): Row[] {
  return [...new Set(Object.values(topWeights).flatMap((by) => heaviest(rows, by, topRowsMax)))];
}

/** Estimates totals from the sampled requests: for the clients whose connections have closed, for
 * each prefix of keys, znodes or streams, and for each client within each prefix. */
function estimatesOf(activity: Activity) {
  const [closed, prefixes] = [new Map<string, Estimate>(), new Map<string, Estimate>()];
  const senders = new Map<string, Map<string, Estimate>>();
  for (const [request, times] of activity.sample()) {
    const { address, protocol, user, isClosed } = identityOf(request.client, request.user);
    const sender = `${address} ${protocol} ${user}`;
    if (isClosed) addTo(closed, sender, request, times);
    const { target } = request;
    for (const prefix of target === undefined
      ? []
      : prefixesOf(byteText(target.key), target.space ?? 'keys')) {
      const id = `${target?.space} ${prefix}`;
      const own = senders.getOrInsertComputed(id, () => new Map());
      addTo(prefixes, id, request, times);
      addTo(own, sender, request, times);
    }
  }
  return { closed: [...closed.values()], prefixes, senders };
}

/** The address, protocol and user under which Top shows a client. The address of a closed
 * connection has no port. So a client that connects for each request is one row, and not
 * thousands. */
function identityOf({ address, connection, protocol, transport }: ClientMeter, user: string) {
  const isClosed = connection === null;
  const names: Readonly<Record<string, string>> = {
    '': transport ?? 'grpc',
    'quorate.v1': transport ?? 'grpc',
    etcd: transport === 'json' ? 'etcd-json' : 'etcd',
  };
  return {
    address: isClosed ? address.slice(0, address.lastIndexOf(':')) : address,
    protocol: names[protocol] ?? protocol,
    user: shortUser(user),
    isClosed,
  };
}
