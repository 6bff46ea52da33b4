/**
 * Tells before a start to whom a data directory belongs, and names an embedded server that was
 * given no `id`. Identical programs start such servers on many machines, and a cluster admits each
 * name only once.
 *
 * Invariant: a directory that has a name keeps it. Nothing on disk is changed here.
 */

import { hostname } from 'node:os';
import type { Membership } from '../../../core/raft/types.ts';
import { type Identity, loadBootstrap } from '../../../core/storage/directory/directory-files.ts';
import { attempted } from '../../../core/storage/disk/disk-errors.ts';
import { newestConfiguration } from '../../../core/storage/log/log-store.ts';
import { checkLog } from '../../../core/storage/offline/log-check.ts';
import type { SignedBootstrap } from '../../../core/wire/bootstrap-record.ts';
import { peekIdentity } from '../migrations/migrate-directory.ts';
import { settings } from '../settings/settings.ts';
import { randomHex } from './bootstrap.ts';
import { directoryAt } from './directory-access.ts';

/** The random part of a new name, bytes. Host names alone repeat, as in containers and clones. */
const randomBytes = 4;

/** The longest part of the host's name in a new name, which may have 64 characters in all. */
const hostCharactersMax = 32;

/** A name that no other server has. It begins with the host's name, so that people can find it. */
export function uniqueServerName(): string {
  const [host = 'server'] = hostname().match(/[A-Za-z0-9][\w-]*/) ?? [];
  return `${host.slice(0, hostCharactersMax)}-${randomHex(randomBytes)}`;
}

/** Whether no cluster has a claim on a data directory. Opening it reports any error. */
export async function isUnclaimed(path: string): Promise<boolean> {
  return await peekIdentity(directoryAt(path)).then(
    (identity) => identity?.membership == null && identity?.former === undefined,
    () => false,
  );
}

/** The name of the server to which a data directory belongs; null: it belongs to none yet. Errors
 * are ignored, because the start reads the same files and reports them. */
export async function serverNameIn(path: string): Promise<string | null> {
  const identity = await peekIdentity(directoryAt(path)).catch(() => null);
  if (identity === null) return null;
  // Version 0.1.0 and restores do not write the name into the identity.
  return identity.serverName ?? (await nameAmongMembers(path, identity)) ?? settings.id.fallback;
}

/** The name that this server has in its log, or in the bootstrap record that it has signed. */
async function nameAmongMembers(path: string, identity: Identity): Promise<string | undefined> {
  const { membership: owner, incarnation } = identity;
  if (owner === null) {
    const [, signed] = await attempted<SignedBootstrap>((done) =>
      loadBootstrap(directoryAt(path), done),
    );
    return signed?.record.bootstrapMembers.find((one) => one.incarnation === incarnation)?.name;
  }
  return (await membersInLog(path, owner))?.find(({ id }) => id === owner.memberId)?.name;
}

/** The members in the newest configuration of a stopped server's log; null: it cannot be read. */
export async function membersInLog(path: string, owner: Membership) {
  const unheard = { found() {}, read() {} };
  const log = await checkLog({ ...directoryAt(`${path}/log`), owner }, unheard).catch(() => null);
  return log && newestConfiguration(log).configuration.members;
}
