/**
 * Runs code with promises on a disk in memory, which may lose its power before the code ends.
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import type { MemoryDisk } from './memory-disk.ts';

/** Lets the disk work until nothing happens. Rejects if `work` does.
 * @param turn runs what waits for the end of a turn, and returns how much that was
 * @returns the result of `work`; 'none': it has none, because the power went */
export async function untilIdle<T>(
  disk: MemoryDisk,
  work: () => Promise<T>,
  turn = (): number => 0,
): Promise<T | 'none'> {
  disk.isManual = true;
  const running = work();
  running.catch(() => {});
  do await nextTurn();
  while (disk.drain() + turn() > 0);
  return Promise.race([running, 'none' as const]);
}
