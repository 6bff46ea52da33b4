/**
 * What a data directory does when its disk has no space even for identity.json: it waits, or it
 * records a decision as an empty file, which needs no block of the disk.
 *
 * Invariant: a mark counts only for the incarnation that made it, so a new identity ends it.
 */

import * as fs from 'node:fs';
import type { Clock } from '../../base/clock.js';
import type { Log } from '../../base/log.js';
import { SpaceWaiter } from '../../replica/health/space-waiter.js';
import { type DiskError, isOutOfSpace } from '../../storage/disk/disk.js';
import { diskErrorOf } from '../../storage/disk/disk-errors.js';
import { syncDirectory } from '../../storage/store/store-files.js';

/** `discarded`: the member is gone, and its server starts over. `distrusted`: its state is wrong. */
export type Mark = 'discarded' | 'distrusted';

const markPattern = /^(discarded|distrusted)-[0-9a-f]+$/;

/** Makes a mark, durably. @throws Error of the file system */
export function makeMark(path: string, mark: Mark, incarnation: string): void {
  fs.writeFileSync(`${path}/${mark}-${incarnation}`, '', { mode: 0o600, flush: true });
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

/** The full disk that has caused an exception; null: it has another cause. */
export function shortageIn(error: unknown): DiskError | null {
  return [error as DiskError, diskErrorOf(error)].find(isOutOfSpace) ?? null;
}

/** Repeats `work` while it fails for lack of space.
 * @param giveUp ends the wait, with the last error */
export function whenSpace<T>(
  work: () => Promise<T>,
  deps: { readonly clock: Clock; readonly log: Log },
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
