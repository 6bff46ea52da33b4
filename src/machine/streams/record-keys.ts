/**
 * The sequence numbers of each record key of one stream. Trimmed records are removed in small
 * steps, and no result depends on their progress: every query names the first kept record.
 *
 * Invariant: a list only grows at its end, or is replaced. So a frozen copy can share it.
 */

import sortedBTree from 'sorted-btree';
import { type RecordKeyRow, StateRowError, streamPartMax } from '../snapshot/state-rows.js';

/** Estimated bytes of a key without its text, and of a sequence number, in V8. */
const keyCost = 120;
const seqCost = 12;

/** The most keys that one trim visits: a few milliseconds of work. */
const sweptAtOnceMax = 10_000;

/** Each new record visits this many of the keys that trims have left. */
const sweptPerRecord = 4;

type Tree = InstanceType<typeof sortedBTree.default<string, number[]>>;

/** See the head of the file. */
export class RecordKeys {
  readonly #seqs: Tree;
  /** Number of stored sequence numbers, and the estimated bytes of everything. */
  #count = 0;
  #bytes = 0;
  /** The last key that was visited, and how many more must be. */
  #swept = '';
  #unswept = 0;

  /** @param of the index to copy; null: create an empty one */
  constructor(of: RecordKeys | null = null) {
    this.#seqs = of === null ? new sortedBTree.default() : of.#seqs.clone();
    if (of === null) return;
    this.#count = of.#count;
    this.#bytes = of.#bytes;
    this.#swept = of.#swept;
    this.#unswept = of.#unswept;
  }

  /** Estimated bytes in the heap, if the stream keeps this many records. */
  bytesWith(records: number): number {
    return records >= this.#count ? this.#bytes : Math.ceil((this.#bytes * records) / this.#count);
  }

  /** Adds the next record of a key. */
  add(key: string, seq: number): void {
    const seqs = this.#seqs.get(key);
    if (seqs === undefined) this.#seqs.set(key, [seq]);
    else seqs.push(seq);
    this.#count += 1;
    this.#bytes += seqCost + (seqs === undefined ? keyCost + key.length : 0);
  }

  /** Continues the removal of the records below `firstSeq`. Call it for each new record. */
  sweep(firstSeq: number, keys = sweptPerRecord): void {
    for (let left = Math.min(keys, this.#unswept); left > 0; left--) {
      this.#unswept -= 1;
      const key = this.#seqs.nextHigherKey(this.#swept) ?? (this.#seqs.minKey() as string);
      this.#swept = key;
      const seqs = this.#seqs.get(key) as number[];
      const gone = countBelow(seqs, firstSeq);
      // A copy pays off when at least half of the list is trimmed.
      if (2 * gone < seqs.length) continue;
      this.#count -= gone;
      this.#bytes -= gone * seqCost + (gone === seqs.length ? keyCost + key.length : 0);
      if (gone === seqs.length) this.#seqs.delete(key);
      else this.#seqs.set(key, seqs.slice(gone));
    }
  }

  /** The last kept record of a key; 0: there is none. */
  last(key: string, firstSeq: number): number {
    const seq = this.#seqs.get(key)?.at(-1) ?? 0;
    return seq < firstSeq ? 0 : seq;
  }

  /** The records of a key among `fromSeq` … `endSeq` − 1, ascending: the first `limit`, or with
   * `backwards` the last. */
  find(key: string, [fromSeq, endSeq]: SeqRange, limit: number, backwards: boolean): number[] {
    const seqs = this.#seqs.get(key) ?? [];
    const [from, end] = [countBelow(seqs, fromSeq), countBelow(seqs, endSeq)];
    if (backwards) return seqs.slice(Math.max(from, end - limit), end);
    return seqs.slice(from, Math.min(end, from + limit));
  }

  /** Removes some of the records below `firstSeq`. @param trimmed how many were just trimmed */
  trim(firstSeq: number, trimmed: number): void {
    // Twice as many keys as records, so that the removal keeps up with the trims.
    this.#unswept = Math.min(this.#unswept + 2 * trimmed, this.#seqs.size);
    this.sweep(firstSeq, sweptAtOnceMax);
  }

  /** Yields the rows of the records in this range. */
  *rows([firstSeq, nextSeq]: SeqRange): Generator<RecordKeyRow> {
    for (const [key, seqs] of this.#seqs.entries()) {
      const end = countBelow(seqs, nextSeq);
      for (let at = countBelow(seqs, firstSeq); at < end; at += streamPartMax) {
        yield { kind: 'recordKey', key, seqs: seqs.slice(at, Math.min(end, at + streamPartMax)) };
      }
    }
  }

  /** Restores a row. @throws StateRowError when its records do not ascend. */
  restore({ key, seqs }: RecordKeyRow): void {
    for (const seq of seqs) {
      if (seq <= this.last(key, 0)) throw new StateRowError('records of a key out of order');
      this.add(key, seq);
    }
  }
}

/** The first sequence of a range, and the first after it. */
export type SeqRange = readonly [fromSeq: number, endSeq: number];

/** How many of the ascending numbers are below `seq`. */
function countBelow(seqs: readonly number[], seq: number): number {
  let low = 0;
  let high = seqs.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((seqs[middle] as number) < seq) low = middle + 1;
    else high = middle;
  }
  return low;
}
