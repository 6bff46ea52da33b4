/**
 * Opens the data directory of a stopped member for a tool. That changes only what a start of the
 * server would change.
 */

import * as fs from 'node:fs';
import { join, resolve } from 'node:path';
import { QuorateError } from '../../core/base/errors.ts';
import { silentLog } from '../../core/base/log.ts';
import { nodeClock } from '../../core/base/node-clock.ts';
import type { Membership } from '../../core/raft/types.ts';
import type { Identity } from '../../core/storage/directory/directory-files.ts';
import { promised } from '../../core/storage/disk/disk-errors.ts';
import { type OpenedWal, openWal } from '../../core/storage/log/open-wal.ts';
import { directoryAt } from '../server/data-directory/directory-access.ts';
import { shortageIn } from '../server/data-directory/full-disk.ts';
import {
  migrateDirectory,
  olderFormatOf,
  peekIdentity,
} from '../server/migrations/migrate-directory.ts';
import type { MigrationProgress } from '../server/migrations/migration.ts';
import { temporaryDirectoryIn } from './temporary-store.ts';

/**
 * Calls `use` with a locked data directory in the present format: `path` itself, or a stand-in if
 * an older version has written `path`. That version can then still start on `path`. The stand-in
 * has links to the subdirectories that no migration changes, and migrated copies of the others.
 * @param parent the directory for the stand-in
 * @throws QuorateError if the migration fails; errors of `use`
 */
export async function withMigratedDirectory<T>(
  path: string,
  parent: string,
  progress: MigrationProgress,
  use: (present: string) => Promise<T>,
): Promise<T> {
  if ((await olderFormatOf(directoryAt(path))) === null) return await use(path);
  const names = fs.readdirSync(path);
  using standIn = await temporaryDirectoryIn(parent, 'migration');
  try {
    for (const name of names) {
      const [from, to] = [resolve(path, name), join(standIn.path, name)];
      const stats = fs.statSync(from, { throwIfNoEntry: false });
      // Windows lets every user link directories as junctions, but not files.
      if (stats?.isDirectory()) fs.symlinkSync(from, to, 'junction');
      else if (stats?.isFile() && name.endsWith('.json')) fs.copyFileSync(from, to);
    }
    await migrateDirectory(directoryAt(standIn.path), { progress }).catch((error: unknown) => {
      if (shortageIn(error) === null) throw error;
      const advice = 'free some space there, or start the server once, which migrates it';
      const message = `${parent} has no room for a migrated copy of ${path}: ${advice}`;
      throw new QuorateError('DISK_FAILED', message);
    });
    return await use(standIn.path);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    throw new QuorateError(error.code, error.message.replaceAll(standIn.path, path));
  }
}

/** Loads the identity of a stopped member, and checks that its data may be copied.
 * @param consequence the end of the error message for a server that is no member
 * @throws QuorateError if the server is no member, or its data is marked as damaged */
export async function memberIdentity(
  path: string,
  consequence: string,
): Promise<Identity & { readonly membership: Membership }> {
  const identity = await peekIdentity(directoryAt(path));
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
