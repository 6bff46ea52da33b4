/**
 * Opens the data directory of a stopped member for a tool. That changes only what a start of the
 * server would change.
 */

import { QuorateError } from '../base/errors.js';
import { silentLog } from '../base/log.js';
import { nodeClock } from '../base/node-clock.js';
import type { Membership } from '../raft/types.js';
import { directoryAt } from '../server/data-directory/directory-access.js';
import { type Identity, loadIdentity } from '../storage/directory/directory-files.js';
import { promised } from '../storage/disk/disk-errors.js';
import { type OpenedWal, openWal } from '../storage/log/open-wal.js';

/** Loads the identity of a stopped member, and checks that its data may be copied.
 * @param consequence the end of the error message for a server that is no member
 * @throws QuorateError if the server is no member, or its data is marked as damaged */
export async function memberIdentity(
  path: string,
  consequence: string,
): Promise<Identity & { readonly membership: Membership }> {
  const identity = await promised<Identity | null>((done) => loadIdentity(directoryAt(path), done));
  if (!identity?.membership) {
    throw new QuorateError('NOT_MEMBER', `${path} belongs to no cluster: ${consequence}`);
  }
  if (identity.error === undefined) return { ...identity, membership: identity.membership };
  throw new QuorateError('DAMAGED', `${path}: ${identity.error}; use another member`);
}

/** Opens the log of a stopped member, whose directory must be locked.
 * @throws QuorateError when the log is damaged. */
export async function openStoppedLog(path: string, owner: Membership): Promise<OpenedWal> {
  const { clusterId, memberId } = owner;
  const options = { directory: `${path}/log`, clusterId, memberId, waitsForDiskSpace: false };
  // `onFatal` does nothing: a tool appends no entries, and opening reports its own errors.
  const deps = { ...directoryAt(path), clock: nodeClock, log: silentLog, onFatal: () => {} };
  return await promised((done) => openWal(options, deps, done));
}
