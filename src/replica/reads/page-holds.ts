/**
 * Keeps the revision of a list that a client reads in pages, so that a compaction does not end it.
 *
 * Invariant: each hold ends after a limited time, because it keeps disk space in use.
 */

import type { Clock } from '../../base/clock.js';
import type { KeyBook } from '../../machine/keys/key-values.js';

/** How long a client may take between two pages, and for all of them, milliseconds. */
const pauseMillisMax = 30_000;
const totalMillisMax = 5 * 60_000;

/** Most revisions that are held. Further lists are not protected once the older ones have ended. */
const holdsMax = 1000;

interface Hold {
  readonly release: () => void;
  /** Monotonic milliseconds. */
  readonly beganAt: number;
  usedAt: number;
  /** How many lists have begun and not ended. */
  lists: number;
}

/** The holds of one member. */
export class PageHolds {
  readonly #keys: Pick<KeyBook, 'hold'>;
  readonly #clock: Clock;
  readonly #byRevision = new Map<number, Hold>();

  constructor(keys: Pick<KeyBook, 'hold'>, clock: Clock) {
    this.#keys = keys;
    this.#clock = clock;
  }

  /** A page of a revision was read just now. @param more whether another one will follow */
  pageRead(revision: number, page: 'first' | 'next', more: boolean): void {
    const now = this.#clock.monotonicMillis();
    const hold = this.#byRevision.get(revision);
    if (hold !== undefined) {
      hold.usedAt = now;
      hold.lists += Number(more) - Number(page === 'next');
      if (hold.lists === 0) this.#end(revision, hold);
    } else if (more && page === 'first' && this.#byRevision.size < holdsMax) {
      const release = this.#keys.hold(revision);
      this.#byRevision.set(revision, { release, beganAt: now, usedAt: now, lists: 1 });
    }
  }

  /** Once a tick. */
  ticked(): void {
    if (this.#byRevision.size === 0) return;
    const now = this.#clock.monotonicMillis();
    for (const [revision, hold] of this.#byRevision) {
      const isOver = now - hold.usedAt >= pauseMillisMax || now - hold.beganAt >= totalMillisMax;
      if (isOver) this.#end(revision, hold);
    }
  }

  #end(revision: number, hold: Hold): void {
    this.#byRevision.delete(revision);
    hold.release();
  }
}
