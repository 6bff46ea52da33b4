/**
 * Advice for a command that names no server, and finds none on this machine: the members of the
 * clusters that this machine's servers were in, as the account has noted them.
 *
 * Invariant: these members are only named, never dialled. A command that was meant for a cluster on
 * this machine would otherwise change the data of a real one.
 */

import { QuorateError } from '../../../core/base/errors.ts';
import { localTargets } from '../../client/default-targets.ts';
import type { Noted } from '../../server/cluster-note/cluster-note.ts';

/** Returns the error to report for a failed attempt to connect to `targets`. */
export async function withNotedMembers(
  error: unknown,
  targets: readonly string[],
): Promise<unknown> {
  const isUnreachable = error instanceof QuorateError && error.code === 'UNREACHABLE';
  if (!isUnreachable || targets !== localTargets) return error;
  const { notedClusters } = await import('../../server/cluster-note/cluster-note.ts');
  const advice = (await notedClusters()).map(adviceFor);
  if (advice.length === 0) return error;
  return new QuorateError(error.code, [error.message, ...advice].join('; '));
}

function adviceFor({ clusterName, addresses }: Noted): string {
  const list = addresses.join();
  // A shell would take the brackets of an IPv6 address for a pattern of file names.
  const word = list.includes('[') ? `'${list}'` : list;
  return `a server of this machine was in the cluster ${clusterName}: to use it, add -t ${word}`;
}
