/**
 * Opens the log of a member at its start, unless the server gives up its unused cluster
 * (cluster/bootstrap/rules/giving-up.ts). The network is not open yet, so no client and no other
 * server can use that cluster meanwhile.
 */

import { givesUpAtStart } from '../../../core/cluster/bootstrap/rules/giving-up.ts';
import { checkUnused, mayBeUnused } from '../../../core/cluster/bootstrap/unused-log.ts';
import type { Membership } from '../../../core/raft/types.ts';
import type { OpenedLog } from '../../../core/replica/data-directory.ts';
import type { Machine } from '../../state/machine.ts';
import { namesOtherServer } from '../own-machine.ts';
import type { ServerConfig } from '../settings/config.ts';
import type { OpenDirectory } from './data-directory.ts';

/**
 * @param giveUp ends a wait for disk space
 * @returns null if the server gives up its cluster. The log is closed then.
 * @throws QuorateError as `OpenDirectory.openLog` does.
 */
export async function openLogAtStart(
  directory: OpenDirectory,
  membership: Membership,
  config: ServerConfig,
  giveUp: AbortSignal,
): Promise<OpenedLog<Machine> | null> {
  const opened = await directory.openLog(membership, giveUp);
  if (!mayBeUnused(membership, opened)) return opened;
  const namesOthers = await namesOtherServer(config);
  if (!givesUpAtStart({ namesOthers, leader: config.leader })) return opened;
  const isUnused = await new Promise<boolean>((done) => checkUnused(opened, done));
  return isUnused ? null : directory.openLog(membership, giveUp);
}
