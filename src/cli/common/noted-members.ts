/**
 * The servers that a command uses if it names none, and none runs on this machine: the other
 * members of the cluster that this machine's server was in, as the account has noted them.
 *
 * Invariant: a command goes to another machine only if there is one such cluster, and says so.
 */

import { existsSync } from 'node:fs';
import { localTargets } from '../../client/default-targets.ts';
import { notesDirectory } from '../../transport/network/account-directories.ts';

/** The noted members; null: the command is to use the servers of this machine. */
export async function notedTargets(): Promise<readonly string[] | null> {
  // An account without a home has no notes.
  if (!(await Promise.try(() => existsSync(notesDirectory())).catch(() => false))) return null;
  const { isListening } = await import('../../server/cluster-note/new-cluster-offer.ts');
  if ((await Promise.all(localTargets.map(isListening))).includes(true)) return null;
  const { onlyNotedCluster } = await import('../../server/cluster-note/cluster-note.ts');
  const noted = await onlyNotedCluster();
  if (noted === null) return null;
  const members = `its cluster ${noted.clusterName} at ${noted.addresses}`;
  process.stderr.write(`no server runs on this machine; using ${members}\n`);
  return noted.addresses;
}
