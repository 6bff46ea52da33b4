/**
 * Updates and refuting records that this server still has to pass on, each a limited number of
 * times. Every frame takes a few, the least often sent first, so new items precede items that have
 * spread already.
 *
 * Invariant: at most `itemsMax` items wait. A record or a death replaces all earlier items about
 * the same subject. Nothing is sent more than `timesMax` times. Source: SWIM (2002), 4.1.
 */

import type { MembershipUpdate, SignedRecord } from '../../../transport/messages/member-record.ts';

/** The most items that wait to be gossiped. Beyond this limit, the item that was sent most often is
 * dropped. */
const itemsMax = 256;

/** The most items in one frame: about a kilobyte of updates and one of records. */
export const frameUpdatesMax = 8;
const frameRecordsMax = 2;

/** The updates and records that are piggybacked on one gossip frame. */
export interface Piggyback {
  readonly updates: readonly MembershipUpdate[];
  readonly records: readonly SignedRecord[];
}

interface Item {
  readonly subject: string;
  readonly update: MembershipUpdate | null;
  readonly record: SignedRecord | null;
  times: number;
}

/** How many times each item is sent in a cluster of `members` servers. Even if a link or a relay
 * fails, the item then misses a member only with a probability that falls with the size (SWIM). */
export function timesMaxFor(members: number): number {
  // The bit length is the logarithm to base 2, rounded up. Pure code may not use `Math.log2`.
  return 2 * (32 - Math.clz32(members + 1));
}

/** The updates and records that a server still has to piggyback on its gossip frames. */
export class UpdateQueue {
  #items: Item[] = [];

  addUpdate(update: MembershipUpdate): void {
    const { subject, kind, reporter } = update;
    const isReplaced = (item: Item): boolean =>
      item.subject === subject &&
      (kind === 'dead' || item.record !== null || item.update?.reporter === reporter);
    this.#add({ subject, update, record: null, times: 0 }, isReplaced);
  }

  addRecord(record: SignedRecord): void {
    const subject = record.record.peerId;
    const item = { subject, update: null, record, times: 0 };
    this.#add(item, (other) => other.subject === subject);
  }

  /** Returns the items for the next frame. */
  take(timesMax: number): Piggyback {
    const updates: MembershipUpdate[] = [];
    const records: SignedRecord[] = [];
    if (this.#items.length === 0) return { updates, records };
    this.#items.sort((one, other) => one.times - other.times);
    for (const item of this.#items) {
      if (item.update !== null && updates.length < frameUpdatesMax) updates.push(item.update);
      else if (item.record !== null && records.length < frameRecordsMax) records.push(item.record);
      else continue;
      item.times += 1;
    }
    this.#items = this.#items.filter(({ times }) => times < timesMax);
    return { updates, records };
  }

  #add(item: Item, isReplaced: (other: Item) => boolean): void {
    this.#items = this.#items.filter((other) => !isReplaced(other));
    this.#items.push(item);
    if (this.#items.length <= itemsMax) return;
    this.#items.sort((one, other) => one.times - other.times);
    this.#items.pop();
  }
}
