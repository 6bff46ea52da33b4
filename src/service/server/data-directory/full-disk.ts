/**
 * What a data directory does when its disk has no space even for identity.json: it waits, it
 * shortens an unused file, or it records a decision as an empty file, which needs no block.
 *
 * Invariant: a mark counts only for the incarnation that made it, so a new identity ends it.
 */

import * as fs from 'node:fs';
import type { BaseDeps } from '../../../core/base/base-deps.ts';
import type { BootstrapStore } from '../../../core/cluster/bootstrap/bootstrap-runner.ts';
import { SpaceWaiter } from '../../../core/replica/health/space-waiter.ts';
import { type DiskError, isOutOfSpace, type Step } from '../../../core/storage/disk/disk.ts';
import { diskErrorOf } from '../../../core/storage/disk/disk-errors.ts';
import { writeSynced } from '../../../core/storage/disk/syncs.ts';
import { reserveName } from '../../../core/storage/log/disk-space-guard.ts';
import { segmentBytesMinDefault } from '../../../core/storage/log/wal-options.ts';
import { liveSegments } from '../../../core/storage/segments/manifest.ts';
import { segmentPath } from '../../../core/storage/segments/segment-files.ts';
import { endOfNonZero } from '../../../core/storage/segments/segment-scan.ts';
import { syncDirectory } from '../../../core/storage/store/store-files.ts';

/** `discarded`: the member is gone, and its server starts over. `distrusted`: a wrong state. */
export type Mark = 'discarded' | 'distrusted';

/** How much `freeSomeBlocks` frees at a time, bytes. A lock needs only two blocks, but btrfs frees
 * nothing until a whole MiB is cut, which then takes eight tries. */
const freedBytes = 128 * 1024;

const markPattern = /^(discarded|distrusted)-[0-9a-f]+$/;

/** Makes a mark, durably. @throws Error of the file system */
export function makeMark(path: string, mark: Mark, incarnation: string): void {
  writeSynced(`${path}/${mark}-${incarnation}`, '');
  syncDirectory(path);
}

/** Whether this incarnation has made the mark. */
export function hasMark(path: string, mark: Mark, incarnation: string): boolean {
  return fs.existsSync(`${path}/${mark}-${incarnation}`);
}

/** Removes all marks. A new identity must be on disk. */
export async function removeMarks(path: string): Promise<void> {
  const names = await fs.promises.readdir(path);
  for (const name of names) if (markPattern.test(name)) await fs.promises.rm(`${path}/${name}`);
}

/** Frees some blocks in a data directory that no server is using. They are cut from a file of zeros
 * of the log: the reserve, or else the next segment. The file is deleted only if it would become
 * too short, because another program might take all its space. */
export async function freeSomeBlocks(path: string): Promise<void> {
  const file = await unusedLogFile(`${path}/log`);
  if (file === null) return;
  const bytes = (await fs.promises.stat(file)).size - freedBytes;
  if (bytes >= segmentBytesMinDefault) await fs.promises.truncate(file, bytes);
  else await fs.promises.rm(file);
}

async function unusedLogFile(log: string): Promise<string | null> {
  const names = fs.existsSync(log) ? await fs.promises.readdir(log) : [];
  if (names.includes(reserveName)) return `${log}/${reserveName}`;
  const ids = liveSegments(names, null);
  if (ids.length < 2) return null;
  const newest = segmentPath(log, Math.max(...ids));
  return endOfNonZero(await fs.promises.readFile(newest), 0) === 0 ? newest : null;
}

/** Wraps the files of a server that creates a cluster with others, so that writes wait. */
export function waitingForSpace(store: BootstrapStore, space: SpaceWaiter): BootstrapStore {
  const waiting = (write: Step, done: (error: DiskError | null) => void): void => {
    space.repeat((ended) => write((error) => ended(error, null)), done);
  };
  return {
    keepIdentity: (done) => waiting((next) => store.keepIdentity(next), done),
    saveBootstrap: (signed, done) => waiting((next) => store.saveBootstrap(signed, next), done),
    saveIncarnation: (fresh, done) => waiting((next) => store.saveIncarnation(fresh, next), done),
  };
}

/** The full disk that has caused an exception; null: it has another cause. */
export function shortageIn(error: unknown): DiskError | null {
  return [error as DiskError, diskErrorOf(error)].find(isOutOfSpace) ?? null;
}

/** Repeats `work` while it fails for lack of space.
 * @param giveUp ends the wait, with the last error */
export function whenSpace<T>(
  work: () => Promise<T>,
  deps: BaseDeps,
  giveUp?: AbortSignal,
): Promise<T> {
  return new Promise((resolve) => {
    let last: Promise<T>;
    const attempt = (ended: (error: DiskError | null, result: null) => void): void => {
      last = work();
      last.then(
        () => ended(null, null),
        (error: unknown) => ended(shortageIn(error) ?? diskErrorOf(error), null),
      );
    };
    new SpaceWaiter(deps).repeat(attempt, () => resolve(last), giveUp);
  });
}
