/**
 * The methods that show the clients of all servers and their load, and that disconnect a client.
 * Source: docs/adr/0033.
 *
 * Invariant: these methods show users, and the names of any keys, znodes and streams, so only root
 * may call them. A caller who is not authenticated learns only of the znodes that `world:anyone`
 * could list.
 */

import type { Timer } from '../../../../core/base/clock.ts';
import { addressBytesMax } from '../../../../core/base/encoding/address-list.ts';
import { nameBytesMax } from '../../../../core/base/encoding/text-limits.ts';
import { Activity, periodMillis } from '../../../../core/base/metrics/activity.ts';
import { byteText, textBytes } from '../../../../core/base/text/byte-text.ts';
import type { Decoded } from '../../../../core/wire/protobuf.ts';
import * as v1 from '../../../../proto/generated/quorate/v1/quorate.ts';
import { topRowsDefault, topRowsMax } from '../../../model/limits.ts';
import { principalOf } from '../../auth/guarded-calls.ts';
import type { Backend } from '../../common/api.ts';
import { badRequest, failure, type Methods, oneOf, shortText } from '../calls.ts';
import { type BrowsingDeps, browsing, type View } from './browsing.ts';
import { LargestPrefixes } from './largest-prefixes.ts';
import { type MemberAnswers, memberCall } from './member-calls.ts';
import { heaviest, mostSpecific, prefixesOf } from './prefixes.ts';
import { Slices } from './slices.ts';
import { slownessOf, slowPrograms, topReport, topWeights } from './top-report.ts';
import { znodeVisibility } from './znode-methods.ts';

const { top, disconnectClient } = v1.QuorateDefinition.methods;

const orders = Object.keys(topWeights) as (keyof typeof topWeights)[];

type TopDeps = BrowsingDeps & Pick<Backend, 'replica'>;

/** The reports of all servers for Top, and the largest prefixes, which are null until they are
 * known. */
type Collected = readonly [
  MemberAnswers<v1.TopResponse>,
  readonly v1.TopResponse_LargePrefix[] | null,
];

/** Returns the handlers of Top and DisconnectClient, and a function that stops their timer.
 * @param counted the statistics of this server's clients
 * @default no client is counted */
export function topMethods(deps: TopDeps, counted: Activity | undefined) {
  const { clock, replica } = deps;
  const activity = counted ?? new Activity(clock);
  const askAll = memberCall(replica, top, () => {
    const { server } = replica.serverHello();
    const programs = slowPrograms(replica.programs.workloads(), server);
    return { ...topReport(activity, server), slowPrograms: programs };
  });
  const largest = new LargestPrefixes(replica, clock);
  /** The running collection of all members' reports; null: none runs. All calls of Top share it. It
   * begins with a pause, so any number of calls cause only one report in a turn of the event
   * loop. */
  let collecting: Promise<Collected> | null = null;
  const collect = async (): Promise<Collected> => {
    try {
      await new Slices(clock).pause();
      return await Promise.all([askAll({}), largest.get()]);
    } finally {
      collecting = null;
    }
  };
  const endPeriodLater = (): Timer =>
    clock.after(periodMillis, () => {
      activity.endPeriod();
      timer = endPeriodLater();
    });
  let timer = counted && endPeriodLater();
  const methods = {
    top: browsing(deps, 'root', async ({ sortBy, limit }, view) => {
      const order = oneOf('sort_by', sortBy || 'requests', orders);
      if (limit > topRowsMax) throw badRequest(`limit is at most ${topRowsMax}`);
      collecting ??= collect();
      const collected = await collecting;
      // All waiting calls resume together, and each merge takes up to a millisecond. Without this
      // pause, they would block the event loop.
      await new Slices(clock).pause();
      return merged(collected, view, order, limit || topRowsDefault);
    }),
    disconnectClient: disconnectMethod(deps, activity),
  } satisfies Partial<Methods>;
  return { methods, stop: () => timer?.cancel() };
}

function merged(
  [{ answers, missing }, largest]: Collected,
  view: View,
  order: keyof typeof topWeights,
  limit: number,
) {
  const isVisible = znodeVisibility(view);
  const first = <Row extends { readonly space: string; readonly prefix: Uint8Array }>(
    rows: Iterable<Row>,
    weightOf: (row: Row) => number,
  ): readonly Row[] => {
    const shown = heaviest(rows, weightOf, 3 * topRowsMax).filter(
      ({ space, prefix }) => space !== 'znodes' || isVisible(byteText(prefix)),
    );
    return mostSpecific(shown, weightOf).slice(0, limit);
  };
  const clients = answers.flatMap((answer) => answer.clients);
  // A program that moves is at two servers for a moment.
  const reported = answers.flatMap((answer) => answer.slowPrograms);
  const programs = new Map(reported.map((one) => [one.name, one]));
  const slow = answers.flatMap((answer) => answer.slowest);
  const slowest = heaviest(slow, ({ millis }) => millis, limit).map((request) => {
    const name = byteText(request.name);
    if (request.space !== 'znodes' || isVisible(name)) return request;
    return { ...request, name: textBytes(prefixesOf(name, 'znodes').findLast(isVisible) ?? '') };
  });
  return {
    connections: answers.reduce((sum, answer) => sum + answer.connections, 0),
    requestsPerSecond: answers.reduce((sum, answer) => sum + answer.requestsPerSecond, 0),
    clients: heaviest(clients, topWeights[order], limit),
    busiest: first(sumsOf(answers.flatMap((answer) => answer.busiest)), topWeights[order]),
    largest: first(largest ?? [], ({ bytes }) => bytes),
    isMeasuring: largest === null,
    slowest,
    slowPrograms: heaviest(programs.values(), slownessOf, limit),
    missing,
  };
}

/** Adds up the rows of each prefix, and keeps the client with the most requests. */
function sumsOf(rows: readonly Decoded<v1.TopResponse_BusyPrefix>[]) {
  const sums = new Map<string, (typeof rows)[number]>();
  for (const row of heaviest(rows, ({ client }) => client?.requestsPerSecond ?? 0, rows.length)) {
    const id = `${row.space} ${byteText(row.prefix)}`;
    const sum = sums.get(id) ?? { ...row, requestsPerSecond: 0, bytesPerSecond: 0 };
    sums.set(id, {
      ...sum,
      requestsPerSecond: sum.requestsPerSecond + row.requestsPerSecond,
      bytesPerSecond: sum.bytesPerSecond + row.bytesPerSecond,
    });
  }
  return sums.values();
}

function disconnectMethod(deps: TopDeps, activity: Activity): Methods['disconnectClient'] {
  const { replica, authorizer } = deps;
  // Each server answers with its name if it had such a client, and otherwise with none.
  const askAll = memberCall(replica, disconnectClient, ({ address, server }) => {
    const own = replica.serverHello().server;
    const all = server === '' || server === own ? [...activity.clients] : [];
    const found = all.filter((client) => client.address === address);
    for (const { connection, user } of found) {
      deps.log.info({ client: address, user }, 'an operator has disconnected a client');
      connection?.disconnect();
    }
    return { message: found.length > 0 ? own : '' };
  });
  const method: Methods['disconnectClient'] = browsing(deps, 'root', async (request, _, call) => {
    const address = shortText('address', request.address, addressBytesMax);
    const server = shortText('server', request.server, nameBytesMax);
    call.wrote?.();
    // Each server searches all its connections. The pause keeps many such calls from blocking the
    // event loop.
    await new Slices(deps.clock).pause();
    const asked = await askAll({ address, server });
    const servers = asked.answers.flatMap(({ message }) => message || []).join(', ');
    const silent = asked.missing.flatMap((one) =>
      server && server !== one.server ? [] : one.server,
    );
    const result = servers !== '' ? 'ok' : silent.length > 0 ? 'unknown' : 'NOT_FOUND';
    const target = { client: address, server: servers || server };
    authorizer.audit?.record(principalOf(call), 'disconnectClient', [target], result);
    if (servers !== '') return { message: `${address} was disconnected from ${servers}` };
    const todo = silent.length > 0 ? `${silent.join(', ')} did not answer` : 'see "quorate top"';
    throw failure({ code: 'NOT_FOUND', message: `no client was found at "${address}": ${todo}` });
  });
  // The state machine does not check the permission to disconnect a client, so the server catches
  // up before its own check.
  return { ...method, catchesUp: true };
}
