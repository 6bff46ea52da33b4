/**
 * The position of one consumer group: a cursor, and the open records before it. A record before the
 * cursor that is not open is done for ever.
 *
 * Invariant: an open record is in one state: held by one lease, delayed, or ready.
 */

import sortedBTree from 'sorted-btree';
import type { GroupState } from '../commands/group-commands.js';
import type { GroupRow, OpenRecord } from '../snapshot/state-rows.js';

/** The ends of a stream. */
export interface StreamEnds {
  readonly firstSeq: number;
  readonly nextSeq: number;
}

type Tree<Value> = InstanceType<typeof sortedBTree.default<number, Value>>;

/** See the head of the file. */
export class Group {
  readonly stream: string;
  readonly name: string;
  /** The cursor: the first record that the group has not reached. */
  nextSeq: number;
  /** Number of records that were trimmed before their acknowledgement. */
  trimmed = 0;
  readonly #open: Tree<OpenRecord> = new sortedBTree.default(undefined, ascending);
  readonly #ready: Tree<undefined> = new sortedBTree.default(undefined, ascending);
  #held = 0;

  constructor(stream: string, name: string, nextSeq: number) {
    this.stream = stream;
    this.name = name;
    this.nextSeq = nextSeq;
  }

  /** The first record that is not done. */
  get firstOpenSeq(): number {
    return this.#open.minKey() ?? this.nextSeq;
  }

  /** The oldest open record that can be delivered. */
  get firstReady(): OpenRecord | undefined {
    const seq = this.#ready.minKey();
    return seq === undefined ? undefined : this.#open.get(seq);
  }

  get(seq: number): OpenRecord | undefined {
    return this.#open.get(seq);
  }

  /** The open records, ascending. */
  records(): readonly OpenRecord[] {
    return this.#open.valuesArray();
  }

  /** Opens a record, or changes its state. @param old its state so far */
  set(record: OpenRecord, old: OpenRecord | undefined): void {
    if (old !== undefined) this.#uncount(old);
    this.#open.set(record.seq, record);
    if (record.lease !== 0) this.#held += 1;
    else if (!record.isDelayed) this.#ready.set(record.seq, undefined);
  }

  /** Marks an open record as done. */
  close(record: OpenRecord): void {
    this.#uncount(record);
    this.#open.delete(record.seq);
  }

  /** Includes trimmed records that the cursor has not passed yet. */
  state({ firstSeq, nextSeq }: StreamEnds): GroupState {
    const skipped = Math.max(0, firstSeq - this.nextSeq);
    return {
      name: this.name,
      firstOpenSeq: Math.max(this.firstOpenSeq, firstSeq),
      waiting: this.#ready.size + nextSeq - this.nextSeq - skipped,
      held: this.#held,
      delayed: this.#open.size - this.#held - this.#ready.size,
      trimmed: this.trimmed + skipped,
    };
  }

  /** Returns its rows. Later changes do not affect them. */
  freeze(): Iterable<GroupRow> {
    const { stream, name: group, nextSeq, trimmed } = this;
    return rowsOf({ kind: 'group', stream, group, nextSeq, trimmed }, this.#open.clone());
  }

  #uncount({ seq, lease, isDelayed }: OpenRecord): void {
    if (lease !== 0) this.#held -= 1;
    else if (!isDelayed) this.#ready.delete(seq);
  }
}

function* rowsOf(head: GroupRow, open: Tree<OpenRecord>): Generator<GroupRow> {
  yield head;
  for (const record of open.values()) yield { kind: 'openRecord', ...record };
}

function ascending(a: number, b: number): number {
  return a - b;
}
