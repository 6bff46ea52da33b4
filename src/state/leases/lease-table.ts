/**
 * The leases, by id and by end. Their durations count in the lease time that leaders write into the
 * log as time checkpoints (leases.ts).
 *
 * Invariants: a duration begins with the next time checkpoint, so nothing ends early. Rows end in
 * the order of their end and id, which is the same on every replica.
 */

import sortedBTree from 'sorted-btree';
import type { LeaseId } from '../../base/lease-id.js';
import { ascending } from '../commands/byte-order.js';
import type { RowOf } from '../snapshots/state-rows.js';

/** A row of the table. It is never changed, only replaced. */
export type Lease = RowOf<'lease' | 'keyLease'>;

/** One time checkpoint ends at most this many leases. The next one ends the rest, so that
 * the event loop can run in between. */
const endedAtOnceMax = 1000;

/** Rows that expire, in the order of their end and id. None expires early. */
export class LeaseTable {
  readonly #rows = new sortedBTree.default<LeaseId, Lease>(undefined, ascending);
  /** Rows with a known end, the earliest first. */
  readonly #ends = new sortedBTree.default<Lease, undefined>(undefined, compareEnds);
  /** Rows without one. */
  readonly #fresh = new Set<LeaseId>();

  get size(): number {
    return this.#rows.size;
  }

  /** Whether any duration begins with the next time checkpoint. */
  get hasFresh(): boolean {
    return this.#fresh.size > 0;
  }

  /** The time at which the next row ends; null: no row has an end yet. */
  get nextEndMillis(): number | null {
    return this.#ends.minKey()?.endMillis ?? null;
  }

  get(id: LeaseId): Lease | undefined {
    return this.#rows.get(id);
  }

  /** Ids in ascending order. @param first undefined: all */
  idsFrom(first: LeaseId | undefined): Iterable<LeaseId> {
    return this.#rows.keys(first);
  }

  /** The rows that end before `millis`, the earliest first. Later changes do not affect them. */
  *endingBefore(millis: number): Generator<Lease> {
    for (const row of this.#ends.clone().keys()) {
      if ((row.endMillis as number) >= millis) return;
      yield row;
    }
  }

  /** Adds a row, or replaces the one with its id. */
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

  /** Applies a time checkpoint: fresh durations begin. Then it yields the rows that have ended; the
   * caller must delete each of them. */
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

  /** The first row that a time checkpoint would end; null: none. */
  firstEnded(nowMillis: number): Lease | null {
    const first = this.#ends.minKey();
    // Time checkpoints are whole milliseconds, so a row is still valid at the last one of its
    // duration.
    if (first === undefined || (first.endMillis as number) >= nowMillis) return null;
    return first;
  }

  /** The rows by ascending id. Later changes do not affect them. */
  freeze(): Iterable<Lease> {
    return this.#rows.clone().values();
  }

  /** Restores the next row. @returns false if it is out of order. */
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
