/**
 * The consumer groups of one stream, by name and by progress. Each append and each acknowledgement
 * may ask for the slowest group, so finding it must not take longer with more groups.
 *
 * Invariant: the order depends only on the state of the groups, so it is equal on all replicas.
 */

import sortedBTree from 'sorted-btree';
import { ascending } from '../../../core/base/byte-order.ts';
import type { Hold } from '../streams/stream-holds.ts';
import type { Group } from './group.ts';

function byProgress(a: Hold, b: Hold): number {
  return a.firstOpenSeq - b.firstOpenSeq || ascending(a.group, b.group);
}

/** The consumer groups of one stream. */
export class StreamGroups {
  readonly byName = new Map<string, Group>();
  /** The progress of each group at its last `set`, by name and in order. */
  readonly #holds = new Map<string, Hold>();
  readonly #inOrder = new sortedBTree.default<Hold, undefined>(undefined, byProgress);

  /** The group with the oldest unacknowledged record; undefined: there is no group. */
  get slowest(): Hold | undefined {
    return this.#inOrder.minKey();
  }

  /** Adds a group, or notes its progress. Call it after each change of the group's records. */
  set(one: Group): void {
    const { stream, group, firstOpenSeq } = one;
    const before = this.#holds.get(group);
    if (before?.firstOpenSeq === firstOpenSeq) return;
    if (before === undefined) this.byName.set(group, one);
    else this.#inOrder.delete(before);
    const hold = { stream, group, firstOpenSeq };
    this.#holds.set(group, hold);
    this.#inOrder.set(hold, undefined);
  }

  /** Deletes a group, which must exist. */
  delete(name: string): void {
    this.#inOrder.delete(this.#holds.get(name) as Hold);
    this.#holds.delete(name);
    this.byName.delete(name);
  }
}
