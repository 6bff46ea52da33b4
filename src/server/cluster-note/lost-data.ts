/**
 * Decides how a server starts whose data directory is empty, although its note (cluster-note.ts)
 * says that it was in a cluster with other machines. Those may all be down, so silence is no reason
 * to create a cluster. The noted addresses become the server's peers, unless it was given some.
 *
 * Invariant: such a server creates a cluster only with `expect`, with `leader`, or if the person at
 * its terminal says so.
 */

import { connect } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { hostOf, portOf } from '../../base/encoding/addresses.js';
import type { Log } from '../../base/log.js';
import { createInsteadAdvice } from '../../cluster/discovery/cluster-discovery.js';
import { type Identity, loadIdentity } from '../../storage/directory/directory-files.js';
import { attempted } from '../../storage/disk/disk-errors.js';
import { directoryAt } from '../data-directory/directory-access.js';
import type { ServerConfig } from '../settings/config.js';
import { hasPeers } from '../settings/seed-sources.js';
import { ClusterNote } from './cluster-note.js';

/** How long a noted member may take to accept a connection, and the pause before the next attempt,
 * milliseconds. */
const dialMillis = 1000;

const question =
  'None of them answers. To begin a new, empty cluster, type "yes"; to wait, press Enter: ';

export interface LostDataDeps {
  readonly log: Log;
  /** Asks the person at the terminal, until `signal` withdraws the question. Resolves with null
   * if no answer came. @default nobody is asked */
  readonly ask?: ((question: string, options: { signal: AbortSignal }) => Answer) | undefined;
}

type Answer = Promise<string | null>;

/** How a server starts, once the note of its data directory is read. */
export interface NotedStart {
  readonly config: ServerConfig;
  readonly note: ClusterNote;
  /** Whether the server looks for the cluster that its note names, and so creates none. */
  readonly hasLostData: boolean;
}

/** Applies the note of a data directory to the settings of its server. */
export async function heedNote(config: ServerConfig, deps: LostDataDeps): Promise<NotedStart> {
  const { data, expect, leader, restoreFrom, cluster } = config;
  const note = new ClusterNote(data, deps.log);
  const asGiven = { config, note, hasLostData: false };
  if (expect !== null || leader || restoreFrom !== null || !(await isEmpty(data))) return asGiven;
  const noted = await note.read();
  if (noted === null || (cluster !== null && cluster !== noted.clusterName)) return asGiven;
  if (hasPeers(config)) return { config, note, hasLostData: true };
  const { addresses: peers } = noted;
  deps.log.warn(
    { data, cluster: noted.clusterName, peers, todo: createInsteadAdvice },
    'the data directory is empty, but was in a cluster with other machines; looking for them',
  );
  if (config.role !== 'replica' && (await beginsAnew(peers, deps))) {
    return { ...asGiven, config: { ...config, leader: true } };
  }
  return { config: { ...config, peers }, note, hasLostData: true };
}

/** Whether no cluster has a claim on a data directory. Opening it reports any error. */
async function isEmpty(data: string): Promise<boolean> {
  const [error, identity] = await attempted<Identity>((done) =>
    loadIdentity(directoryAt(data), done),
  );
  return error === null && identity?.membership == null && identity?.former === undefined;
}

/** Offers a new cluster for as long as nothing listens at the noted addresses. */
async function beginsAnew(addresses: readonly string[], { ask }: LostDataDeps): Promise<boolean> {
  const isOneUp = async () => (await Promise.all(addresses.map(isListening))).includes(true);
  if (ask === undefined || (await isOneUp())) return false;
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

function isListening(address: string): Promise<boolean> {
  const socket = connect({ host: hostOf(address), port: portOf(address), timeout: dialMillis });
  return new Promise<boolean>((resolve) => {
    const no = (): void => resolve(false);
    socket
      .once('connect', () => resolve(true))
      .once('timeout', no)
      .on('error', no);
  }).finally(() => socket.destroy());
}
