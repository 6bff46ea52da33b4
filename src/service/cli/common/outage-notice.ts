/**
 * Reports outages on standard error while a command waits for changes. Otherwise the command would
 * print nothing, as if nothing had changed. Each outage is reported once, with its reason, and once
 * more when it has ended.
 */

import { printable } from '../../../core/base/text/one-line.ts';
import type { Client } from '../../client/client.ts';
import { warn } from './context.ts';
import { describeError } from './error-text.ts';

/** Interval of the checks, milliseconds. */
const askMillis = 3000;

/**
 * Runs a command that continues until Ctrl-C, and meanwhile reports outages of the cluster.
 * @param everyMillis interval of the checks for an outage
 */
export async function withOutageNotice(
  client: Client,
  command: () => Promise<void>,
  everyMillis = askMillis,
): Promise<void> {
  const ending = new AbortController();
  void notice(client, everyMillis, ending.signal);
  try {
    await command();
  } finally {
    ending.abort();
  }
}

/**
 * Polls the server's status until `signal` is aborted. An outage is reported only at the second
 * failed check in a row, so that a normal election causes no warning.
 */
async function notice(client: Client, everyMillis: number, signal: AbortSignal): Promise<void> {
  let failedChecks = 0;
  for (;;) {
    await new Promise((resolve) => setTimeout(resolve, everyMillis).unref());
    if (signal.aborted) return;
    const outage = await outageAt(client, everyMillis);
    if (signal.aborted) return;
    if (outage === null && failedChecks > 1) warn(`${client.address} is available again`);
    failedChecks = outage === null ? 0 : failedChecks + 1;
    if (outage !== null && failedChecks === 2) warn(outage);
  }
}

/** Why the server in use cannot deliver changes at the moment; null: it can. */
async function outageAt(client: Client, timeoutMillis: number): Promise<string | null> {
  try {
    const { waitingFor } = (await client.status({ timeoutMillis })).self;
    return waitingFor === null ? null : `waiting for ${printable(waitingFor)}`;
  } catch (error) {
    return `waiting: ${describeError(error)}`;
  }
}
