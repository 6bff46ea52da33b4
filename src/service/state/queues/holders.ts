/**
 * The records that each lease holds, and the limits for their number. A lease also keeps the names
 * of groups that were deleted while the lease held their records ("lost groups"). The lease gets no
 * records from a new group of such a name: its consumer could mean to acknowledge an old record,
 * and hit the new record with the same number.
 *
 * Invariant: the end of a lease, or of a group, changes a bounded number of records.
 */

import sortedBTree from 'sorted-btree';
import type { GroupName } from '../../model/data.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import { heldByLeaseMax, heldRecordsMax } from '../../model/limits.ts';
import type { RowOf } from '../snapshots/state-rows.ts';
import type { Group } from './group.ts';

/** Estimated heap bytes of a lease that holds records, and of the remembered name of a deleted
 * group. */
const holderCost = 500;
const lostCost = 600;

interface Holder {
  readonly seqs: Map<Group, Set<number>>;
  readonly lost: RowOf<'lostGroup'>[];
  /** The number of records that the lease holds, plus the deleted groups that it remembers. */
  count: number;
}

/** Tracks which records of consumer groups each lease holds. */
export class Holders {
  readonly #byLease = new Map<LeaseId, Holder>();
  readonly #lost = new sortedBTree.default<string, RowOf<'lostGroup'>>();
  #count = 0;

  /** Estimated bytes on the heap, without the records, which count for their groups. */
  get heapBytes(): number {
    return this.#byLease.size * holderCost + this.#lost.size * lostCost;
  }

  /** How many records a lease holds. Each deleted group that the lease remembers counts as a
   * record. */
  countOf(lease: LeaseId): number {
    return this.#byLease.get(lease)?.count ?? 0;
  }

  /** How many more records a lease may get. Every lease may hold one record even when the global
   * limit is reached, so that no consumer can starve the others. */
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
    seqs.getOrInsertComputed(group, () => new Set()).add(seq);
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

  /** Remembers that a group was deleted while a lease held its records, unless that is known
   * already. */
  addLost(row: RowOf<'lostGroup'>): void {
    if (this.#lost.set(lostId(row), row)) this.#change(row.lease, 1).lost.push(row);
  }

  /** Forgets the deleted groups that were remembered for a lease that has ended. */
  deleteLost(lease: LeaseId): void {
    for (const row of this.#byLease.get(lease)?.lost.splice(0) ?? []) {
      this.#lost.delete(lostId(row));
      this.#change(lease, -1);
    }
  }

  /** The snapshot rows for the groups that were deleted while leases held their records. Later
   * changes do not affect the rows. */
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

/** A unique id for a lease and a deleted group. The separator is a line break, which names cannot
 * contain. */
function lostId({ lease, stream, group }: Omit<RowOf<'lostGroup'>, 'kind'>): string {
  return `${lease}\n${stream}\n${group}`;
}
