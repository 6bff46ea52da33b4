/**
 * `quorate top` and `quorate disconnect`: show who causes the load of the cluster, and end the
 * connection of a client.
 */

import { printable } from '../../../core/base/text/one-line.ts';
import { sizeText } from '../../../core/base/text/units.ts';
import type { Client } from '../../client/client.ts';
import type { CallOptions } from '../../client/types/calls.ts';
import type { TopClient, TopReport } from '../../client/types/top-shapes.ts';
import { topRowsDefault, topRowsMax } from '../../model/limits.ts';
import { kind } from '../common/arguments.ts';
import { command } from '../common/command.ts';
import { oneOf } from '../common/parameters.ts';
import { shownKey } from '../text/notation.ts';
import { jsonBytes } from '../text/printable.ts';
import { table } from '../text/table.ts';
import { watchCluster } from './watch.ts';

/** Interval of the polls of `top --watch`, milliseconds. Each poll asks all servers. */
const askMillis = 2000;

/** The command `top`: shows the busiest clients and prefixes, and the slowest requests. */
export const top = command({
  description: 'show the busiest clients and prefixes of the cluster',
  parameters: {
    '--sort <order>': oneOf(['requests', 'bytes', 'watches'])('what to sort by', {
      default: 'requests',
    }),
    '--limit <rows>': kind.count(`rows in each table, up to ${topRowsMax}`, {
      default: topRowsDefault,
    }),
    '-w, --watch': kind.flag('show it again and again until Ctrl-C'),
  },
  notes:
    'Rates are those of the last 5 to 10 seconds. It also shows the largest prefixes,\n' +
    'and the slowest requests and programs of the last minute.',
  examples: ['top', 'top --sort bytes --watch', 'top --limit 50 --json'],
  async run({ sort: sortBy, limit, watch }, context) {
    const ask = async (client: Client, limits: CallOptions) => {
      const report = await client.top({ sortBy, limit, ...limits });
      return { value: topJson(report), text: await topText(report) };
    };
    if (watch) {
      return watchCluster(context, {
        askMillis,
        ask,
        draw: async ({ text }) => text,
        changes: (_, { value, text }) => [{ line: `${text}\n`, value }],
      });
    }
    const { value, text } = await ask(await context.connect(), context.limits());
    context.report(value, text);
  },
});

/** Closes the connection of a client. */
export const disconnect = command({
  description: 'close the connection of a client',
  parameters: {
    '<address>': kind.name('its HOST:PORT, as "top" shows it'),
    '--server <name>': kind.name('only at this server (default: at any)'),
  },
  notes:
    'Its session, leases, locks and ephemeral znodes stay, and most clients connect\n' +
    'again at once. To stop one for good, use "user limit" or "role revoke".',
  examples: ['disconnect 10.0.0.7:51234'],
  async run({ address, server }, { connect, limits, report }) {
    const client = await connect();
    const message = await client.disconnectClient(address, { server, ...limits() });
    report({ disconnected: address, message }, printable(message));
  },
});

function topJson(report: TopReport): object {
  const { busiest, largest, slowest } = report;
  const withPrefix = ({ prefix, ...rest }: { readonly prefix: Uint8Array }) => ({
    ...jsonBytes('prefix', prefix),
    ...rest,
  });
  return {
    ...report,
    busiest: busiest.map(withPrefix),
    largest: largest.map(withPrefix),
    slowest: slowest.map(({ name, ...rest }) => ({ ...jsonBytes('name', name), ...rest })),
  };
}

async function topText(report: TopReport): Promise<string> {
  const { connections, requestsPerSecond } = report;
  const clients = report.clients.map((one) => [
    ...[addressText(one), one.user || '-', one.protocol, one.server].map(printable),
    ...[one.requestsPerSecond, one.errorsPerSecond].map(numberText),
    bytesText(one.bytesPerSecond),
    String(one.watches),
  ]);
  const busiest = report.busiest.map((one) => [
    prefixText(one.prefix),
    printable(one.space),
    numberText(one.requestsPerSecond),
    bytesText(one.bytesPerSecond),
    clientText(one.client),
  ]);
  const largest = report.largest.map(({ prefix, space, count, bytes }) => {
    return [prefixText(prefix), space, String(count), bytesText(bytes)];
  });
  const slowest = report.slowest.map(({ operation, name, millis, agoMillis, client }) => [
    printable(operation),
    name.length === 0 ? '-' : shownKey(name),
    millisText(millis),
    `${Math.round(agoMillis / 1000)} s`,
    clientText(client),
  ]);
  const programs = report.slowPrograms.map(({ name, user, server, workload }) => [
    ...[name, user || '-', server].map(printable),
    millisText(workload.delayMillis),
    String(workload.runs),
    ...(workload.runs === 0
      ? ['-', '-', '-']
      : [
          millisText(workload.meanMillis),
          printable(workload.slowest),
          millisText(workload.slowestMillis),
        ]),
  ]);
  const who = ['CLIENT', 'USER', 'PROTOCOL', 'SERVER'];
  const tables = [
    [[...who, 'REQUESTS/S', 'ERRORS/S', 'BYTES/S', 'WATCHES'], clients],
    [['BUSIEST PREFIX', 'OF', 'REQUESTS/S', 'BYTES/S', 'MAIN CLIENT'], busiest],
    [['LARGEST PREFIX', 'OF', 'COUNT', 'SIZE'], largest],
    [['SLOWEST REQUEST', 'NAME', 'TOOK', 'AGO', 'CLIENT'], slowest],
    [['SLOW PROGRAM', 'USER', 'SERVER', 'LOOP DELAY', 'RUNS', 'MEAN', 'SLOWEST', 'TOOK'], programs],
  ] as const;
  const summary = [
    `connections: ${connections}, requests a second: ${numberText(requestsPerSecond)}`,
    ...report.missing.map(({ server, reason }) => printable(`without ${server}: ${reason}`)),
    ...(report.isMeasuring ? ['the largest prefixes are still being measured: ask again'] : []),
  ];
  const filled = tables.filter(([, rows]) => rows.length > 0);
  const texts = await Promise.all(filled.map(([head, rows]) => table(head, rows)));
  return [summary.join('\n'), ...texts].join('\n\n');
}

function addressText({ address, isClosed }: TopClient): string {
  return isClosed ? `${address} (closed)` : address;
}

function clientText(client: TopClient): string {
  return printable(`${addressText(client)} ${client.user}`.trimEnd());
}

function prefixText(prefix: Uint8Array): string {
  return prefix.length === 0 ? '(all)' : shownKey(prefix);
}

function numberText(value: number): string {
  return value.toFixed(value > 0 && value < 10 ? 1 : 0);
}

function millisText(millis: number): string {
  return `${numberText(millis)} ms`;
}

function bytesText(bytes: number): string {
  return sizeText(Math.round(bytes));
}
