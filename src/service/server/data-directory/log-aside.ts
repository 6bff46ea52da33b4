/**
 * Sets aside the log of a server that was evicted or damaged: moves it within the data directory to
 * a name with the time and the member id, and keeps it for people. The two newest are kept, or one
 * if space is short. If the disk has no room for a new log, even that one is emptied: the server
 * could not join again beside it. Every deletion is logged.
 *
 * Invariant: the identity contains the new name before anything moves. So the next opening
 * completes an interrupted move, and a log that was set aside is never overwritten.
 */

import * as fs from 'node:fs';
import type { Log } from '../../../core/base/log.ts';
import { spaceOf } from '../../../core/storage/disk/node-disk.ts';
import { syncDirectory } from '../../../core/storage/store/store-files.ts';
import { segmentBytesFor } from './segment-bytes.ts';

/** How many logs that were set aside are kept: the newest, and one more to compare it with. */
const keptMax = 2;

/** The number of segments that a new log needs: the current one, the next, and the reserve. */
const newLogSegments = 3;

/** Matches the directory name of a log that was set aside. It is strict, so that an operator's
 * archive or renamed copy of such a log is never deleted. */
const namePattern = /^put-out-(.{10}T)(..)-(..)-(.{7})-member-\d+$/;

/** A name for the log of a member that is set aside in `directory`. Names sort by age, even if the
 * clock was set back, so the newest log is never the one that is deleted. */
export function asideName(directory: string, memberId: number, wallMillis: number): string {
  const newestMillis = Math.max(0, ...namesAside(directory).map(millisOf));
  const when = new Date(Math.max(wallMillis, newestMillis + 1));
  return `put-out-${when.toISOString().replaceAll(':', '-')}-member-${memberId}`;
}

/** The time in the name of a log that was set aside, milliseconds since 1970; 0: the name has
 * none. */
function millisOf(name: string): number {
  const [, day = '', ...time] = namePattern.exec(name) ?? [];
  return Date.parse(day + time.join(':')) || 0;
}

/** The names of all logs that were set aside in a data directory, oldest first. */
function namesAside(directory: string): readonly string[] {
  const names = fs.readdirSync(directory);
  return names.filter((name) => namePattern.test(name)).sort();
}

/**
 * Renames the subdirectory `log` to `former.log`, unless that name exists. The rename is durable
 * when this returns. A `log` that appears after the rename belongs to a new attempt to join, and
 * stays.
 * @param freeBytes the disk's free space before the server has deleted anything
 * @throws Error of the file system.
 */
export function setLogAside(
  directory: string,
  former: { readonly log: string },
  log: Log,
  freeBytes = freeBytesAt(directory),
): void {
  const from = `${directory}/log`;
  const to = `${directory}/${former.log}`;
  const isMoved = fs.existsSync(to);
  if (!isMoved && fs.existsSync(from)) {
    fs.renameSync(from, to);
    log.info({ log: to }, 'log set aside');
  }
  // The sync is needed even if an earlier process has moved the log, because that rename may not be
  // on disk yet.
  syncDirectory(directory);
  deleteOldest(directory, log);
  if (freeBytes >= newLogSegments * segmentBytesFor(directory) || !fs.existsSync(to)) return;
  // The empty directory stays, because its name shows that the move is done.
  const names = fs.readdirSync(to);
  if (names.length > 0) log.warn({ log: to }, 'the old log is deleted, because the disk is full');
  for (const name of names) fs.rmSync(`${to}/${name}`, { recursive: true });
}

function deleteOldest(directory: string, log: Log): void {
  const names = namesAside(directory);
  if (names.length <= 1) return;
  const kept = hasSpaceLike(`${directory}/${names.at(-1)}`) ? keptMax : 1;
  for (const name of names.slice(0, -kept)) {
    log.warn({ log: `${directory}/${name}` }, 'an older log that was set aside was deleted');
    fs.rmSync(`${directory}/${name}`, { recursive: true });
  }
}

/** Whether the disk has free space for twice the size of the log at `path`: for a new log, and as
 * much again to work with. */
function hasSpaceLike(path: string): boolean {
  const sizes = fs.readdirSync(path).map((name) => fs.lstatSync(`${path}/${name}`).size);
  return freeBytesAt(path) >= 2 * sizes.reduce((sum, bytes) => sum + bytes, 0);
}

/** The free space on the disk of `path`, bytes. Some network file systems report 0 blocks. They
 * count as having enough space. */
export function freeBytesAt(path: string): number {
  const { totalBytes, freeBytes } = spaceOf(fs.statfsSync(path));
  return totalBytes === 0 ? Number.POSITIVE_INFINITY : freeBytes;
}
