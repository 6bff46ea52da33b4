/**
 * The position of one consumer group: a cursor, and the open (not yet acknowledged) records before
 * the cursor. A record before the cursor that is not open is done for ever. The records that
 * consumers hold are on the heap, because they change most often, and are few. The other open
 * records are rows in the disk store.
 *
 * Invariant: an open record is in one state: held by one lease, delayed, or ready.
 */

import sortedBTree from 'sorted-btree';
import { assert } from '../../../core/base/assert.ts';
import { decode, encode, u64 } from '../../../core/base/encoding/format.ts';
import { numberInKey } from '../../../core/base/store-keys.ts';
import type { GroupName, GroupState } from '../../model/data.ts';
import type { Rows } from '../rows/rows.ts';
import type { HeldRecord, OpenSetState, RowOf, RowsOf } from '../snapshots/state-rows.ts';
import {
  firstRows,
  keyOf,
  restAt,
  type Section,
  section,
  spanOf,
} from '../streams/stream-table.ts';
import { delayBytes } from './delays.ts';

/** Estimated bytes: of a group on the heap, of a record that a consumer holds on the heap, and of
 * any other unacknowledged record in the disk store. */
const groupCost = 1000;
const heldCost = 120;
const openCost = 50;

/** The sequence numbers of a stream's first retained record, and of its next new record. */
export interface StreamEnds {
  readonly firstSeq: number;
  readonly nextSeq: number;
}

type HeldTree = InstanceType<typeof sortedBTree.default<number, HeldRecord>>;

/** A set of a group's unacknowledged records that no consumer holds, kept in the disk store. Each
 * record has the number of its deliveries so far. */
class OpenSet {
  readonly #rows: Rows;
  readonly #owner: number;
  readonly #section: Section;
  #size = 0;
  #first: number | null = null;

  constructor(rows: Rows, owner: number, of: Section) {
    this.#rows = rows;
    this.#owner = owner;
    this.#section = of;
  }

  get size(): number {
    return this.#size;
  }

  /** The lowest sequence number in the set; infinite: the set is empty. */
  get first(): number {
    return this.#first ?? Number.POSITIVE_INFINITY;
  }

  /** Adds a record, which must not be in the set yet. */
  add(seq: number, deliveries: number): void {
    this.#rows.put(keyOf(this.#owner, this.#section, seq), encode(u64, deliveries));
    this.#size += 1;
    this.#first = Math.min(this.first, seq);
  }

  /** How often a record was delivered; null: the record is not in the set. */
  get(seq: number): number | null {
    const value = seq < this.first ? null : this.#rows.get(keyOf(this.#owner, this.#section, seq));
    return value === null ? null : decode(u64, value);
  }

  /** Deletes a record, which must be in the set. */
  delete(seq: number): void {
    assert(seq >= this.first, 'an open record leaves the state that it is in');
    this.#rows.delete(keyOf(this.#owner, this.#section, seq));
    this.#size -= 1;
    if (seq !== this.#first) return;
    const rest = spanOf(this.#owner, this.#section, seq + 1);
    const [next] = this.#size === 0 ? [] : firstRows(this.#rows, rest, 1);
    this.#first = next === undefined ? null : numberInKey(next[0], restAt);
  }

  freeze(): OpenSetState {
    return { size: this.#size, first: this.#first };
  }

  restore({ size, first }: OpenSetState): void {
    this.#size = size;
    this.#first = first;
  }
}

/** One consumer group: its cursor and its unacknowledged records, each held, ready or delayed.
 * `Groups` moves the records between these states. */
export class Group implements GroupName {
  readonly stream: string;
  readonly group: string;
  /** The id in the keys of this group's rows in the disk store (stream-table.ts). */
  readonly owner: number;
  /** The cursor: the first record that the group has not reached. */
  nextSeq: number;
  /** Number of records that were trimmed before their acknowledgement. */
  trimmed = 0;
  isPaused = false;
  readonly held: HeldTree = new sortedBTree.default(undefined, (a, b) => a - b);
  readonly ready: OpenSet;
  readonly delayed: OpenSet;

  constructor(rows: Rows, { stream, group }: GroupName, owner: number, nextSeq: number) {
    this.stream = stream;
    this.group = group;
    this.owner = owner;
    this.nextSeq = nextSeq;
    this.ready = new OpenSet(rows, owner, section.ready);
    this.delayed = new OpenSet(rows, owner, section.delayed);
  }

  /** The sequence number of the first record that the group has not acknowledged. */
  get firstOpenSeq(): number {
    return Math.min(this.held.minKey() ?? this.nextSeq, this.ready.first, this.delayed.first);
  }

  /** The number of unacknowledged records before the cursor: held, ready or delayed. */
  get openCount(): number {
    return this.held.size + this.ready.size + this.delayed.size;
  }

  /** Estimated bytes on the heap. */
  get heapBytes(): number {
    return groupCost + this.held.size * heldCost;
  }

  /** Estimated bytes in the store, as if each delayed record had a delay of its own. */
  get rowBytes(): number {
    return this.ready.size * openCost + this.delayed.size * (openCost + delayBytes(this));
  }

  /** The group's counters as clients see them. `trimmed` includes records that the cursor has not
   * passed yet. Delayed records that may have been trimmed count as waiting, so that a consumer
   * asks for records, which removes them. */
  state({ firstSeq, nextSeq }: StreamEnds): GroupState {
    const skipped = Math.max(0, firstSeq - this.nextSeq);
    const undelayed = Math.min(this.delayed.size, Math.max(0, firstSeq - this.delayed.first));
    return {
      name: this.group,
      firstOpenSeq: Math.max(this.firstOpenSeq, firstSeq),
      waiting: this.ready.size + undelayed + nextSeq - this.nextSeq - skipped,
      held: this.held.size,
      delayed: this.delayed.size - undelayed,
      trimmed: this.trimmed + skipped,
      isPaused: this.isPaused,
    };
  }

  /** Returns the snapshot rows for the group's state on the heap. Later changes do not affect
   * them. */
  freeze(): Iterable<RowsOf<'groups'>> {
    const { stream, group, owner, nextSeq, trimmed } = this;
    const sets = { ready: this.ready.freeze(), delayed: this.delayed.freeze() };
    const head = { kind: 'group', stream, group, owner, nextSeq, trimmed, ...sets } as const;
    return rowsOf(head, this.held.clone());
  }
}

function* rowsOf(head: RowOf<'group'>, held: HeldTree): Generator<RowsOf<'groups'>> {
  yield head;
  for (const record of held.values()) yield { kind: 'heldRecord', ...record };
}
