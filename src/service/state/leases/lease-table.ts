/**
 * The leases, by id and by end. Their durations count in the lease time that leaders write into the
 * log as time checkpoints (leases.ts).
 *
 * Invariants: a duration begins with the next time checkpoint, so nothing ends early. Leases end in
 * the order of their end and id, which is the same on every replica.
 */

import sortedBTree from 'sorted-btree';
import { ascending } from '../../../core/base/byte-order.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import type { RowOf } from '../snapshots/state-rows.ts';

/** One lease. The object is never modified, only replaced, so that snapshots can share it. */
export type Lease = RowOf<'lease' | 'keyLease'>;

/** The most leases that one log entry expires. The next entry expires the rest, so that the event
 * loop can run in between. */
const endedAtOnceMax = 1000;

/** All leases, indexed by id and by the time of their expiry. No lease expires early. */
export class LeaseTable {
  readonly #rows = new sortedBTree.default<LeaseId, Lease>(undefined, ascending);
  /** The leases whose expiry time is known, the earliest first. */
  readonly #ends = new sortedBTree.default<Lease, undefined>(undefined, compareEnds);
  /** The leases that were granted or renewed since time last advanced, and have no expiry time
   * yet. */
  readonly #fresh = new Set<LeaseId>();

  get size(): number {
    return this.#rows.size;
  }

  /** Whether some lease waits for the next log entry that advances time, to begin its duration. */
  get hasFresh(): boolean {
    return this.#fresh.size > 0;
  }

  /** The lease time at which the next lease expires; null: no lease has an expiry time yet. */
  get nextEndMillis(): number | null {
    return this.#ends.minKey()?.endMillis ?? null;
  }

  get(id: LeaseId): Lease | undefined {
    return this.#rows.get(id);
  }

  /** The ids of the leases from `first` on, ascending. @param first undefined: from the lowest
   * id */
  idsFrom(first: LeaseId | undefined): Iterable<LeaseId> {
    return this.#rows.keys(first);
  }

  /** Yields the leases that expire before `millis`, the earliest first. The table may be changed
   * during the iteration. */
  *endingBefore(millis: number): Generator<Lease> {
    for (const row of this.#ends.clone().keys()) {
      if ((row.endMillis as number) >= millis) return;
      yield row;
    }
  }

  /** Adds a lease, or replaces the lease with the same id. */
  set(row: Lease): void {
    this.#forgetEnd(row.id);
    this.#rows.set(row.id, row);
    if (row.endMillis === null) this.#fresh.add(row.id);
    else this.#ends.set(row, undefined);
  }

  delete(id: LeaseId): void {
    this.#forgetEnd(id);
    this.#rows.delete(id);
  }

  /** Advances lease time: newly granted or renewed leases get their expiry time. Then yields the
   * expired leases; the caller must delete each of them. */
  *expire(nowMillis: number): Generator<Lease> {
    for (const id of [...this.#fresh]) {
      const row = this.#rows.get(id) as Lease;
      this.set({ ...row, endMillis: nowMillis + row.ttlMillis });
    }
    for (let ended = 0; ended < endedAtOnceMax; ended++) {
      const first = this.firstEnded(nowMillis);
      if (first === null) return;
      yield first;
    }
  }

  /** The first lease that would expire if lease time advanced to `nowMillis`; null: none. */
  firstEnded(nowMillis: number): Lease | null {
    const first = this.#ends.minKey();
    // Logged times are rounded to whole milliseconds. Ending a lease in its last millisecond could
    // therefore end it early.
    if (first === undefined || (first.endMillis as number) >= nowMillis) return null;
    return first;
  }

  /** The leases by ascending id, for a snapshot. Later changes do not affect the result. */
  freeze(): Iterable<Lease> {
    return this.#rows.clone().values();
  }

  /** Restores the next lease of a snapshot. @returns false if its id is not above all earlier
   * ids. */
  restore(row: Lease): boolean {
    const last = this.#rows.maxKey();
    if (last !== undefined && last >= row.id) return false;
    this.set(row);
    return true;
  }

  #forgetEnd(id: LeaseId): void {
    if (this.#fresh.delete(id)) return;
    const old = this.#rows.get(id);
    if (old !== undefined) this.#ends.delete(old);
  }
}

function compareEnds(a: Lease, b: Lease): number {
  return (a.endMillis as number) - (b.endMillis as number) || ascending(a.id, b.id);
}
