/**
 * The size of the disk of the data directory, and how full it is. The disk is asked in the
 * background, once a second at most, so a disk that hangs blocks nobody.
 */

import { type StatsFs, statfs } from 'node:fs';
import type { DiskSpace } from '../../../core/replica/part-deps.ts';
import { spaceOf } from '../../../core/storage/disk/node-disk.ts';

const refreshMillis = 1000;

/** The reported percentage of used disk space changes at most this often, milliseconds, because
 * gossip sends each new value to all members. */
const percentMillis = 60_000;

/** The last known size and free space of a disk, refreshed in the background. */
export class DiskUse {
  readonly #path: string;
  #stats: StatsFs | null = null;
  #refreshAt = 0;
  #percent: number | null = null;
  #percentAt = 0;

  constructor(path: string) {
    this.#path = path;
    this.#refresh();
  }

  /** The disk's total and free bytes; null: unknown. Some network file systems do not report their
   * size. */
  space(): DiskSpace | null {
    this.#refresh();
    if (this.#stats === null || this.#stats.blocks === 0) return null;
    return spaceOf(this.#stats);
  }

  /** The used share, in whole percent as `df` shows it; null: unknown. */
  percent(): number | null {
    this.#refresh();
    if (this.#stats === null || performance.now() < this.#percentAt) return this.#percent;
    this.#percentAt = performance.now() + percentMillis;
    const used = this.#stats.blocks - this.#stats.bfree;
    this.#percent = used > 0 ? Math.ceil((100 * used) / (used + this.#stats.bavail)) : null;
    return this.#percent;
  }

  #refresh(): void {
    if (performance.now() < this.#refreshAt) return;
    this.#refreshAt = Number.POSITIVE_INFINITY;
    statfs(this.#path, (error, stats) => {
      this.#refreshAt = performance.now() + refreshMillis;
      if (error === null) this.#stats = stats;
    });
  }
}
