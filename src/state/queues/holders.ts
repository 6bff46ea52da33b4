/**
 * The records that each lease holds, and the limits for their number. A lease also keeps the names
 * of groups that were deleted while it held records of them. It gets no records from a new group of
 * such a name: its consumer could acknowledge one of them, and mean the old one of that number.
 *
 * Invariant: the end of a lease, or of a group, changes a bounded number of records.
 */

import sortedBTree from 'sorted-btree';
import type { GroupName } from '../../base/data.js';
import type { LeaseId } from '../../base/lease-id.js';
import { heldByLeaseMax, heldRecordsMax } from '../../base/limits.js';
import type { RowOf } from '../snapshots/state-rows.js';
import type { Group } from './group.js';

/** Estimated bytes of a lease's entry, and of the name of a lost group, in V8. */
const holderCost = 500;
const lostCost = 600;

interface Holder {
  readonly seqs: Map<Group, Set<number>>;
  readonly lost: RowOf<'lostGroup'>[];
  /** Records and lost groups. */
  count: number;
}

/** The leases that hold records. */
export class Holders {
  readonly #byLease = new Map<LeaseId, Holder>();
  readonly #lost = new sortedBTree.default<string, RowOf<'lostGroup'>>();
  #count = 0;

  /** Estimated bytes on the heap, without the records, which count for their groups. */
  get heapBytes(): number {
    return this.#byLease.size * holderCost + this.#lost.size * lostCost;
  }

  /** How many records a lease holds. A lost group counts as one. */
  countOf(lease: LeaseId): number {
    return this.#byLease.get(lease)?.count ?? 0;
  }

  /** How many more records a lease may get. It can always hold one, so that no consumer can stop
   * the others. */
  roomOf(lease: LeaseId): number {
    const count = this.countOf(lease);
    const room = Math.min(heldByLeaseMax - count, heldRecordsMax - this.#count);
    return Math.max(room, count === 0 ? 1 : 0);
  }

  /** The records of a lease, by group. */
  of(lease: LeaseId): ReadonlyMap<Group, ReadonlySet<number>> {
    return this.#byLease.get(lease)?.seqs ?? new Map();
  }

  add(lease: LeaseId, group: Group, seq: number): void {
    const { seqs } = this.#change(lease, 1);
    seqs.set(group, (seqs.get(group) ?? new Set<number>()).add(seq));
  }

  /** Deletes a record that the lease holds. */
  delete(lease: LeaseId, group: Group, seq: number): void {
    const { seqs } = this.#change(lease, -1);
    const ofGroup = seqs.get(group) as Set<number>;
    ofGroup.delete(seq);
    if (ofGroup.size === 0) seqs.delete(group);
  }

  /** Whether a group of this name was deleted while the lease held records of it. */
  hasLost(lease: number, name: GroupName): boolean {
    return this.#lost.size > 0 && this.#lost.has(lostId({ lease, ...name }));
  }

  /** Notes a lost group, unless it is known. */
  addLost(row: RowOf<'lostGroup'>): void {
    if (this.#lost.set(lostId(row), row)) this.#change(row.lease, 1).lost.push(row);
  }

  /** Forgets the lost groups of a lease that has ended. */
  deleteLost(lease: LeaseId): void {
    for (const row of this.#byLease.get(lease)?.lost.splice(0) ?? []) {
      this.#lost.delete(lostId(row));
      this.#change(lease, -1);
    }
  }

  /** The lost groups. Later changes do not affect them. */
  freeze(): Iterable<RowOf<'lostGroup'>> {
    return this.#lost.clone().values();
  }

  #change(lease: LeaseId, by: number): Holder {
    const holder = this.#byLease.get(lease) ?? { seqs: new Map(), lost: [], count: 0 };
    holder.count += by;
    this.#count += by;
    if (holder.count === 0) this.#byLease.delete(lease);
    else this.#byLease.set(lease, holder);
    return holder;
  }
}

/** Names have no line breaks. */
function lostId({ lease, stream, group }: Omit<RowOf<'lostGroup'>, 'kind'>): string {
  return `${lease}\n${stream}\n${group}`;
}
