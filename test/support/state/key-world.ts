/**
 * Random operations on few keys, so that they meet: every kind, nested transactions and mistakes
 * among them. The same seed gives the same operations.
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import { textBytes } from '../../../src/core/base/text/byte-text.ts';
import type { KeyRange, SortTarget } from '../../../src/service/model/data.ts';
import type {
  Compare,
  KeyOp,
  RangeOp,
  TxnOp,
} from '../../../src/service/state/commands/key-commands.ts';
import { text } from './fixtures.ts';

const keys = ['a', 'aa', 'ab', 'b', 'b\u00ff', 'c', 'd', 'd\u0000', 'e'].map((key) =>
  textBytes(key),
);
const sorts: readonly SortTarget[] = ['key', 'version', 'create', 'mod', 'value'];
const relations = ['=', '!=', '<', '>'] as const;

/** Makes operations. */
export class KeyWorld {
  readonly #rng: Rng;
  readonly #ends: readonly Uint8Array[];
  readonly #isBounded: boolean;
  /** Revisions that are asked for are around this one. */
  revision = 1;
  /** Leases that are given to keys. */
  leases: readonly number[] = [1, 2, 3];
  /** So many of four puts have one of them. */
  leasedQuarters = 1;

  /** @param isBounded there are these keys and no others: no range goes on to the last one, and no
   * key is made by a number */
  constructor(rng: Rng, { isBounded = false } = {}) {
    this.#rng = rng;
    this.#isBounded = isBounded;
    this.#ends = isBounded ? keys : [...keys, text('')];
  }

  /** Any operation; `depth`: how deep transactions may be nested in it. */
  op(depth = 3): KeyOp {
    const kind = this.#rng.below(depth > 0 ? 10 : 8);
    if (kind < 4) return this.put();
    if (kind < 6) return { op: 'deleteRange', ...this.range(), prevKv: this.#toss() };
    return kind < 8 ? this.question() : this.txn(depth - 1);
  }

  put(): KeyOp {
    const rng = this.#rng;
    const value = rng.below(8) === 0 ? null : text('v'.repeat(rng.below(3)) + rng.below(4));
    const leased = rng.below(4) < this.leasedQuarters ? this.#of(this.leases) : 0;
    const lease = rng.below(8) === 0 ? null : leased;
    const op = { op: 'put', key: this.#of(keys), value, lease, prevKv: this.#toss() } as const;
    return !this.#isBounded && rng.below(8) === 0 ? { ...op, sequential: true } : op;
  }

  txn(depth: number): TxnOp {
    const some = <T>(make: () => T, most: number): readonly T[] =>
      Array.from({ length: this.#rng.below(most + 1) }, make);
    return {
      op: 'txn',
      compares: some(() => this.compare(), 2),
      success: some(() => this.op(depth), 3),
      failure: some(() => this.op(depth), 3),
    };
  }

  question(): RangeOp {
    const rng = this.#rng;
    const bound = (): number => (rng.below(4) === 0 ? rng.below(this.revision + 2) : 0);
    return {
      op: 'range',
      ...this.range(),
      revision: rng.below(2) === 0 ? 0 : Math.max(0, this.revision + 1 - rng.below(12)),
      limit: rng.below(2) === 0 ? 0 : 1 + rng.below(4),
      sortBy: this.#of(sorts),
      descending: this.#toss(),
      keysOnly: rng.below(4) === 0,
      countOnly: rng.below(5) === 0,
      minModRevision: bound(),
      maxModRevision: bound(),
      minCreateRevision: bound(),
      maxCreateRevision: bound(),
    };
  }

  compare(): Compare {
    const rng = this.#rng;
    const relation = this.#of(relations);
    if (rng.below(3) === 0) {
      return {
        ...this.range(),
        relation,
        target: { of: 'value', value: text(`v${rng.below(4)}`) },
      };
    }
    const of = this.#of(['version', 'create', 'mod', 'lease'] as const);
    const isCount = of === 'version' || of === 'lease';
    const number = isCount ? rng.below(4) : rng.below(this.revision + 2);
    return { ...this.range(), relation, target: { of, number } };
  }

  /** Half of them a single key. */
  range(): KeyRange {
    return { key: this.#of(keys), end: this.#toss() ? null : this.#of(this.#ends) };
  }

  #toss(): boolean {
    return this.#rng.below(2) === 0;
  }

  #of<T>(list: readonly T[]): T {
    return list[this.#rng.below(list.length)] as T;
  }
}
