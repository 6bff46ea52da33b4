/**
 * Access to a data directory: creates it, checks that this user may write to it, and locks it
 * against other processes. Whoever gets the lock finds no half-finished migration or
 * `force-new-cluster`.
 */

import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { crc32 } from 'node:zlib';
import { type ErrorCode, hasCode, QuorateError } from '../../../core/base/errors.ts';
import {
  type DirectoryLock,
  type DirectoryLockOptions,
  lockDirectory,
} from '../../../core/storage/directory/directory-lock.ts';
import { diskErrorOf } from '../../../core/storage/disk/disk-errors.ts';
import { NodeDisk } from '../../../core/storage/disk/node-disk.ts';
import { finishSwitch, switchPaths } from '../../../core/storage/offline/directory-switch.ts';
import { syncDirectory } from '../../../core/storage/store/store-files.ts';
import { settleMigration } from '../migrations/migrate-directory.ts';

/** A directory on this machine, with all that storage/ needs to read and write its files. */
export function directoryAt(directory: string, disk = new NodeDisk()) {
  return { directory, disk, checksum: crc32, newHash: () => createHash('sha256') };
}

/** Creates the directory if it does not exist. @throws QuorateError when it cannot be used. */
export function makeDirectory(path: string): void {
  try {
    makeDirectories(path);
    fs.accessSync(path, fs.constants.R_OK | fs.constants.W_OK | fs.constants.X_OK);
  } catch (error) {
    const { code = 'EIO' } = error as NodeJS.ErrnoException;
    const problem = errors[code] ?? ` (${code}): choose another with --data`;
    const message = `data directory ${path} cannot be used${problem}`;
    throw Object.assign(new QuorateError('DISK_FAILED', message), { cause: error });
  }
}

const noRight = ': allow this user to write to it, or choose another with --data';

/** What is wrong with a directory, and what to do, by the error code of the system. */
const errors: Readonly<Record<string, string>> = {
  ENOTDIR: ': it, or a directory above it, is a file; choose another with --data',
  EEXIST: ': it, or a directory above it, is a broken link; choose another with --data',
  EACCES: ` (EACCES)${noRight}`,
  EPERM: ` (EPERM)${noRight}`,
  EROFS: ' (EROFS): its file system is read-only; choose another with --data',
  ENOENT: ' (ENOENT): no directory can be created there; choose another with --data',
};

/** Creates a directory and its parents. Node's own `recursive` option tries for ever where nothing
 * can be created, as in /proc. */
function makeDirectories(path: string): void {
  const found = fs.statSync(path, { throwIfNoEntry: false });
  if (found !== undefined) {
    if (!found.isDirectory()) throw Object.assign(new Error(path), { code: 'ENOTDIR' });
    return;
  }
  const parent = dirname(path);
  if (parent !== path) makeDirectories(parent);
  try {
    fs.mkdirSync(path, { mode: 0o700 });
    syncDirectory(parent);
  } catch (error) {
    // The error is ignored if the directory exists now: another process may have just created it,
    // or this user may be unable to open the parent for the sync.
    if ((error as NodeJS.ErrnoException).code === 'EIO' || !fs.existsSync(path)) throw error;
  }
}

/** Takes the directory's lock. @throws QuorateError when another process holds it. */
export function takeLock(path: string, options: DirectoryLockOptions): Promise<DirectoryLock> {
  return locked(path, options, 'CONFLICT', 'stop it first, or use another directory');
}

/** Takes the lock of a stopped server's directory, for a tool.
 * @throws QuorateError when a server runs on it. */
export function lockStopped(path: string): Promise<DirectoryLock> {
  return locked(path, {}, 'BAD_REQUEST', 'stop that server first');
}

/** Takes the lock of a stopped server's data directory, after checking that it has one of the files
 * in `names`.
 * @throws QuorateError if it has none, or a server runs on it */
export function lockDataDirectory(path: string, names = ['identity.json']): Promise<DirectoryLock> {
  if (names.some((name) => fs.existsSync(`${path}/${name}`))) return lockStopped(path);
  const message = `${path} is not the data directory of a server (data/<SERVER_ID>)`;
  throw new QuorateError('NOT_FOUND', message);
}

async function locked(
  path: string,
  options: DirectoryLockOptions,
  code: ErrorCode,
  advice: string,
): Promise<DirectoryLock> {
  const lock = await lockDirectory(path, options).catch((error: unknown) => {
    if (!hasCode(error, 'CONFLICT')) throw error;
    throw new QuorateError(code, `${error.message}: ${advice}`);
  });
  try {
    await settleMigration(directoryAt(path));
    await settleSwitch(path);
    return lock;
  } catch (error) {
    lock.release();
    throw error;
  }
}

/** Finishes a `force-new-cluster` that was interrupted after its commit point, and deletes the
 * temporary files of any such command. The directory must be locked.
 * @throws QuorateError when the disk fails. */
export async function settleSwitch(path: string): Promise<void> {
  const { work } = switchPaths(path);
  if (!fs.existsSync(work)) return;
  try {
    await finishSwitch(directoryAt(path));
    fs.rmSync(work, { recursive: true });
  } catch (error) {
    const advice = 'correct that and start this server, which finishes the work';
    const message = `force-new-cluster is unfinished (${diskErrorOf(error).message}): ${advice}`;
    throw new QuorateError('DISK_FAILED', message);
  }
}
