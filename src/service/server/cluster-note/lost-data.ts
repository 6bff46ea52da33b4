/**
 * Decides how a server starts whose data directory is empty, although its note (cluster-note.ts)
 * says that it was in a cluster with other machines. Those may all be down, so silence is no reason
 * to create a cluster. The noted addresses become the server's peers, unless it was given some.
 *
 * Invariant: such a server creates a cluster only with `expect`, with `leader`, or if the person at
 * its terminal says so.
 */

import { type Log, silentLog } from '../../../core/base/log.ts';
import { createInsteadAdvice } from '../../../core/cluster/bootstrap/rules/first-start-words.ts';
import { isUnclaimed } from '../data-directory/server-name.ts';
import type { ServerConfig } from '../settings/config.ts';
import { hasPeers } from '../settings/seed-sources.ts';
import { ClusterNote } from './cluster-note.ts';
import { type Ask, offerNewCluster } from './new-cluster-offer.ts';
import { safeCommandAdvice } from './safe-command.ts';

export interface LostDataDeps {
  readonly log: Log;
  /** Asks the person at the terminal. @default nobody is asked */
  readonly ask?: Ask | undefined;
}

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
  // With `expect` the note is kept only for a later start without it, so a failure is no warning.
  const noteLog = expect === null ? deps.log : silentLog;
  const note = new ClusterNote(data, noteLog, safeCommandAdvice(config, deps.log));
  const asGiven = { config, note, hasLostData: false };
  if (expect !== null || leader || restoreFrom !== null || !(await isUnclaimed(data)))
    return asGiven;
  const noted = await note.read();
  if (noted === null || (cluster !== null && cluster !== noted.clusterName)) return asGiven;
  if (hasPeers(config)) return { config, note, hasLostData: true };
  const { addresses: peers } = noted;
  deps.log.warn(
    { data, cluster: noted.clusterName, peers, todo: createInsteadAdvice },
    'the data directory is empty, but was in a cluster with other machines; looking for them',
  );
  if (deps.ask && config.role !== 'replica' && (await offerNewCluster(peers, deps.ask))) {
    return { ...asGiven, config: { ...config, leader: true } };
  }
  return { config: { ...config, peers }, note, hasLostData: true };
}
