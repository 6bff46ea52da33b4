/**
 * The key operations of a client besides plain reads and writes: transactions, reads of past
 * revisions, reads with a maximum staleness, and compactions. They use separate keys, because the
 * histories of single keys do not support transactions. The check has every revision of the store.
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import type { Index } from '../../../src/core/raft/types.ts';
import type { RangeRead } from '../../../src/service/client/types/key-shapes.ts';
import type { TxnOp } from '../../../src/service/state/commands/key-commands.ts';
import { keysOf, rangeWordsOf, transactionOf } from '../../support/client/transaction-words.ts';
import { text } from '../../support/state/fixtures.ts';
import { KeyWorld } from '../../support/state/key-world.ts';
import type { StreamWorkParts } from './stream-work.ts';

/** Dependencies of the work. */
export interface KeyWorkParts extends StreamWorkParts {
  /** True time, milliseconds. */
  readonly now: () => number;
  /** The highest index committed by any member. */
  readonly commitMax: () => Index;
  /** The leases of the client. */
  readonly leases: () => readonly number[];
}

/** A simulated clock may run at half the true speed. */
const slowestClock = 2;

/** The commit index at a point in time. */
interface Sample {
  readonly millis: number;
  readonly commit: Index;
}

/** The key operations of a client besides plain reads and writes. */
export class KeyWork {
  readonly #rng: Rng;
  readonly #parts: KeyWorkParts;
  readonly #world: KeyWorld;
  #samples: Sample[] = [];

  constructor(rng: Rng, parts: KeyWorkParts) {
    this.#rng = rng;
    this.#parts = parts;
    this.#world = new KeyWorld(rng, { isBounded: true });
  }

  /** Starts a random operation, or none. */
  ask(): void {
    this.#samples.push({ millis: this.#parts.now(), commit: this.#parts.commitMax() });
    switch (this.#rng.below(10)) {
      case 0:
      case 1:
      case 2:
        return this.#transact();
      case 3:
      case 4:
        return this.#askPast();
      case 5:
        return this.#askBounded();
      case 6:
        if (this.#rng.below(4) === 0) this.#compact();
        return;
      default:
    }
  }

  /** Sends a transaction. Both branches write a unique text. */
  #transact(): void {
    const { client, calls, validate, marks, texts, commitMax } = this.#parts;
    const [value = ''] = texts(1);
    // Its own leases, none, and one that may never have existed.
    this.#world.leases = [...this.#parts.leases(), 0, 0, 3];
    const words = { value: text(value), lease: 0, prevKv: true };
    const own = { op: 'put', key: text(`u${this.#rng.below(3)}`), ...words } as const;
    const { success, failure, ...rest } = this.#world.txn(2);
    const op: TxnOp = { ...rest, success: [own, ...success], failure: [...failure, own] };
    const since = commitMax();
    calls.when(
      client.txn(transactionOf(op)),
      (reported) => {
        validate.transacted(op, reported, { index: since, isStale: false });
        this.#world.revision = reported.revision;
        marks.hit('transaction done');
      },
      (isSure) => validate.failed(value, isSure),
    );
  }

  #askPast(): void {
    const { client, calls, validate, marks, kind } = this.#parts;
    const op = this.#world.question();
    const { consistency, since } = kind();
    calls.when(
      client.range(keysOf(op), { ...rangeWordsOf(op), consistency }),
      (reported) => {
        validate.ranged(op, reported, since);
        if (op.revision > 0 && op.revision < reported.revision) marks.hit('past revision read');
      },
      (_isSure, { code, hints }) => {
        if (code !== 'COMPACTED') return;
        validate.compacted(op.revision, hints.expected);
        marks.hit('compacted revision rejected');
      },
    );
  }

  #askBounded(): void {
    const { client, calls, validate, marks, now } = this.#parts;
    const maxStalenessMillis = this.#rng.below(3000);
    const least = this.#committedAt(now() - slowestClock * maxStalenessMillis);
    const consistency = { maxStalenessMillis };
    const op = { ...this.#world.question(), revision: 0 };
    const asked = client.range(keysOf(op), { ...rangeWordsOf(op), consistency });
    calls.when(asked, (reported: RangeRead) => {
      validate.ranged(op, reported, { index: least, isStale: false });
      marks.hit('read of a bounded age');
    });
  }

  /** A lower bound of the commit index at `millis`. */
  #committedAt(millis: number): Index {
    const after = this.#samples.findIndex((sample) => sample.millis > millis);
    const last = after === -1 ? this.#samples.length - 1 : after - 1;
    const commit = this.#samples[last]?.commit ?? 0;
    if (last > 100) this.#samples = this.#samples.slice(last - 50);
    return commit;
  }

  #compact(): void {
    const { client, calls } = this.#parts;
    calls.when(client.compact(Math.max(1, this.#world.revision - this.#rng.below(20))), () => {});
  }
}
