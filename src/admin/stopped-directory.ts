/**
 * Opens the data directory of a stopped member for a tool. That changes only what a start of the
 * server would change.
 */

import { QuorateError } from '../base/errors.js';
import { silentLog } from '../base/log.js';
import { nodeClock } from '../network/node-clock.js';
import type { Membership } from '../raft/types.js';
import { directoryAt } from '../server/directory/directory-access.js';
import { type Identity, loadIdentity } from '../storage/directory/directory-files.js';
import { promised } from '../storage/disk/disk-errors.js';
import { type OpenedWal, openWal } from '../storage/log/open-wal.js';
import type { WalDeps } from '../storage/log/wal-options.js';
import { completeRescue } from '../storage/offline/rescue.js';

/** @param consequence ends the error for a server that is no member @throws QuorateError */
export async function memberIdentity(
  path: string,
  consequence: string,
): Promise<Identity & { readonly membership: Membership }> {
  const identity = await promised<Identity | null>((done) => loadIdentity(directoryAt(path), done));
  if (identity?.membership) return { ...identity, membership: identity.membership };
  throw new QuorateError('NOT_MEMBER', `${path} belongs to no cluster: ${consequence}`);
}

/** Opens the log. The directory must be locked. @throws QuorateError when it is damaged. */
export async function openStoppedLog(path: string, owner: Membership): Promise<OpenedWal> {
  const { clusterId, memberId } = owner;
  await completeRescue(directoryAt(path), clusterId);
  const options = { directory: `${path}/log`, clusterId, memberId, waitsForDiskSpace: false };
  return await promised((done) => openWal(options, toolWalDeps(path), done));
}

/** `onFatal` does nothing: each step of a tool reports its own write errors. */
export function toolWalDeps(path: string): WalDeps {
  return { ...directoryAt(path), clock: nodeClock, log: silentLog, onFatal: () => {} };
}
