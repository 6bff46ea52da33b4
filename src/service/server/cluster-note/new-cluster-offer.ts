/**
 * Offers the person at the terminal a new cluster, for as long as nothing listens at the addresses
 * of the old one. So a server that is left alone at a terminal still rejoins by itself.
 */

import { connect } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { hostOf, portOf } from '../../../core/base/encoding/addresses.ts';
import { socketLookup } from '../../../core/transport/network/names.ts';

/** How long a member may take to accept a connection, and the pause before the next attempt,
 * milliseconds. */
const dialMillis = 1000;

const question =
  'None of them answers. To begin a new, empty cluster, type "yes"; to wait, press Enter: ';

/** Asks a question, until `signal` withdraws it. Resolves with null if no answer came. */
export type Ask = (question: string, options: { signal: AbortSignal }) => Promise<string | null>;

/** @returns whether the person has chosen a new cluster */
export async function offerNewCluster(addresses: readonly string[], ask: Ask): Promise<boolean> {
  const isOneUp = async () => (await Promise.all(addresses.map(isListening))).includes(true);
  if (await isOneUp()) return false;
  const over = new AbortController();
  const { signal } = over;
  const watch = async (): Promise<void> => {
    while (!(await isOneUp())) await pause(dialMillis, null, { signal });
  };
  const end = (): void => over.abort();
  watch().then(end, end);
  const answer = await ask(question, { signal }).finally(end);
  return /^y(es)?$/i.test(answer?.trim() ?? '');
}

/** Whether anything accepts a connection at this address. */
function isListening(address: string): Promise<boolean> {
  const lookup = socketLookup(AbortSignal.timeout(dialMillis));
  const place = { host: hostOf(address), port: portOf(address) };
  const socket = connect({ ...place, lookup, autoSelectFamily: true, timeout: dialMillis });
  return new Promise<boolean>((resolve) => {
    const no = (): void => resolve(false);
    socket.once('connect', () => resolve(true));
    socket.once('timeout', no).on('error', no);
  }).finally(() => socket.destroy());
}
