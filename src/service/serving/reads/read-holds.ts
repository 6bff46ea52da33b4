/**
 * A hold keeps compacted changes of keys on this server for a reader (`KeyValues.hold`). This file
 * limits how long holds last, and also holds changes for readers that come back later and may never
 * do so: a list in pages, or a watch that receives a large revision in parts. Source:
 * docs/adr/0018.
 *
 * Readers also hold views of the store, and the log. `isDiskShort` is the limit for all of these.
 *
 * Invariant: every hold ends, after a limited time or when the disk needs its space.
 */

import type { GuardedStore } from '../../../core/replica/checkpoints/guarded-store.ts';
import { freeBytesOf, isDiskShort } from '../../../core/replica/health/short-disk.ts';
import type { PartDeps } from '../../../core/replica/part-deps.ts';
import type { KeyStoreView } from '../../state/keys/key-values.ts';

/** How long a client may take between two pages of a list (`pauseMillisMax`), and for all pages
 * after their revision was compacted (`totalMillisMax`), milliseconds. */
const pauseMillisMax = 30_000;
const totalMillisMax = 5 * 60_000;

/** The most revisions that are protected from compaction for returning clients. Each hold also
 * protects all later revisions. */
const renewedHoldsMax = 1000;

/** A reader can keep a compacted revision for at least this time, and at most twice as long,
 * milliseconds. The time must suffice for the state check, which reads all keys slowly. */
const periodMillis = 30 * 60_000;

export interface ReadHoldsDeps extends PartDeps<'clock' | 'diskSpace'> {
  readonly rows: Pick<GuardedStore, 'endViews'>;
}

/** Keeps a revision from being removed by compaction, and expires unless it is renewed. The times
 * are monotonic milliseconds. */
interface RenewedHold {
  readonly release: () => void;
  usedAt: number;
  /** When the hold was last renewed while its revision was not compacted yet. */
  currentAt: number;
}

/** Limits the old data that readers keep on one member, by time and by free disk space. */
export class ReadHolds {
  readonly #keys: KeyStoreView;
  readonly #deps: ReadHoldsDeps;
  readonly #byRevision = new Map<number, RenewedHold>();
  /** When the present period of `periodMillis` began, and the first revision that was not compacted
   * then. Holds on older revisions end with the period. */
  #period = { beganAt: Number.NEGATIVE_INFINITY, historyFrom: 0 };

  constructor(keys: KeyStoreView, deps: ReadHoldsDeps) {
    this.#keys = keys;
    this.#deps = deps;
  }

  /** Protects the changes from a revision on against compaction until their reader comes back. Only
   * a timeout ends the hold: a server cannot tell the readers of a revision apart, and a client may
   * repeat its last page. */
  renew(revision: number): void {
    const now = this.#deps.clock.monotonicMillis();
    const hold = this.#byRevision.get(revision);
    if (hold !== undefined) {
      hold.usedAt = now;
      if (revision >= this.#keys.historyFrom) hold.currentAt = now;
    } else if (this.#byRevision.size < renewedHoldsMax) {
      const release = this.#keys.hold(revision);
      this.#byRevision.set(revision, { release, usedAt: now, currentAt: now });
    }
  }

  /** Ends the holds that have expired, and the holds and store views whose space the disk needs.
   * Call it once a tick. */
  ticked(): void {
    const keys = this.#keys;
    const now = this.#deps.clock.monotonicMillis();
    for (const [revision, { release, usedAt, currentAt }] of this.#byRevision) {
      if (now - usedAt < pauseMillisMax && now - currentAt < totalMillisMax) continue;
      this.#byRevision.delete(revision);
      release();
    }
    if (now - this.#period.beganAt >= periodMillis) {
      keys.endHoldsBefore(this.#period.historyFrom);
      this.#period = { beganAt: now, historyFrom: keys.historyFrom };
    }
    const isShort = (bytes: number): boolean => isDiskShort(bytes, freeBytesOf(this.#deps));
    if (isShort(keys.heldBytes)) keys.endHoldsBefore(keys.historyFrom);
    this.#deps.rows.endViews(isShort);
  }
}
