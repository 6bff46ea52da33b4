/**
 * Limits how long readers keep compacted changes on this server (`KeyValues.hold`). It also holds
 * changes for readers that come back later and may never do so: a list in pages, or a watch that
 * receives a large revision in parts. Source: docs/adr/0018.
 *
 * Readers also hold views of the store, and the log. `isDiskShort` is the limit for all of these.
 *
 * Invariant: every hold ends, after a limited time or when the disk needs its space.
 */

import { mebibyte } from '../../base/text/units.js';
import type { KeyStoreView } from '../../state/keys/key-values.js';
import type { DiskError } from '../../storage/disk/disk.js';
import type { GuardedStore } from '../checkpoints/guarded-store.js';
import type { PartDeps } from '../part-deps.js';

/** How long a client may take between two pages, and for all of them after their revision was
 * compacted, milliseconds. */
const pauseMillisMax = 30_000;
const totalMillisMax = 5 * 60_000;

/** Most revisions that are held for clients. A hold also protects all later revisions. */
const renewedHoldsMax = 1000;

/** Any hold lasts for this time after its revision was compacted, and at most twice as long,
 * milliseconds. It must suffice for the state check, which reads all keys slowly. */
const periodMillis = 30 * 60_000;

/** The disk is short when less than this share of the held bytes is free. Fewer held bytes than
 * `heldBytesMin` are not worth the failure of a read. */
const freeShare = 0.5;
const heldBytesMin = mebibyte;

/** Whether a reader must give up the space that it holds. So no reader fills the disk. */
export function isDiskShort(heldBytes: number, freeBytes: number): boolean {
  return heldBytes >= heldBytesMin && freeBytes < heldBytes * freeShare;
}

/** The free space of the disk, bytes; infinite: unknown. */
export function freeBytesOf({ diskSpace }: PartDeps<'diskSpace'>): number {
  return diskSpace?.()?.freeBytes ?? Number.POSITIVE_INFINITY;
}

/** Why such a reader fails. */
export const shortDisk: DiskError = {
  code: 'ABORT_ERR',
  message: 'it took so long that the old data which it needs would have filled the disk',
};

export interface ReadHoldsDeps extends PartDeps<'clock' | 'diskSpace'> {
  readonly rows: Pick<GuardedStore, 'endViews'>;
}

/** A hold that ends unless it is renewed. Its times are monotonic milliseconds. */
interface RenewedHold {
  readonly release: () => void;
  usedAt: number;
  /** The last use before the revision was compacted. */
  currentAt: number;
}

/** The holds of one member. */
export class ReadHolds {
  readonly #keys: KeyStoreView;
  readonly #deps: ReadHoldsDeps;
  readonly #byRevision = new Map<number, RenewedHold>();
  /** When the present period began, and what was compacted by then. */
  #period = { beganAt: Number.NEGATIVE_INFINITY, historyFrom: 0 };

  constructor(keys: KeyStoreView, deps: ReadHoldsDeps) {
    this.#keys = keys;
    this.#deps = deps;
  }

  /** Holds the changes from a revision on until their reader comes back. Only time ends this: a
   * server cannot tell the readers of a revision apart, and a client may repeat its last page. */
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

  /** Once a tick. */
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
