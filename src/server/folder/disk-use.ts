/**
 * How full the disk of the data folder is. The disk is asked in the background, once a minute at
 * most, so a disk that hangs blocks nobody.
 */

import { statfs } from 'node:fs';

const lookMillis = 60_000;

/** Returns a function for the last known share, in whole percent as `df` shows it; null: unknown. */
export function diskUse(path: string): () => number | null {
  let percent: number | null = null;
  let lookAt = 0;
  const use = (): number | null => {
    if (performance.now() < lookAt) return percent;
    lookAt = Number.POSITIVE_INFINITY;
    statfs(path, (error, stats) => {
      lookAt = performance.now() + lookMillis;
      const used = error === null ? stats.blocks - stats.bfree : 0;
      percent = used > 0 ? Math.ceil((100 * used) / (used + stats.bavail)) : null;
    });
    return percent;
  };
  use();
  return use;
}
