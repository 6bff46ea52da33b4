/**
 * What the commands that create a new cluster from old data say about it.
 */

import { printable } from '../../../core/base/text/one-line.ts';
import type { RestoredCluster } from '../../tools/backup/restore-backup.ts';
import { warn } from '../common/context.ts';

/**
 * Warns if this machine's clock is behind the restored data. The new revisions may then be lower
 * than those of an earlier restore.
 */
export function warnOfClock({ isClockBehind }: RestoredCluster<unknown>): void {
  if (!isClockBehind) return;
  warn(
    "the data is ahead of this machine's clock, so revisions may be below those of an " +
      'earlier restore: correct the clock and restore again, or use snapshot restore --bump-revision',
  );
}

/** The lines that name a restored cluster, and say how to start it. */
export function startLines(restored: RestoredCluster<unknown>): readonly string[] {
  const { cluster, clusterId, server, data } = restored;
  const start = `quorate start --id ${server} --cluster ${cluster} --data ${data}`;
  return [
    `${printable(server)} is the first server of a new cluster "${printable(cluster)}" (${clusterId})`,
    ...(restored.hasAuthentication ? [authenticationText] : []),
    `start it with your usual options:   ${printable(start)}`,
    'then start the other servers with empty data directories and --peers set to this one',
    'or restore the same data on each of them, and start all with --peers set to the others',
  ];
}

const authenticationText =
  'authentication is on: start the servers without --open, or anyone can join as a server';
