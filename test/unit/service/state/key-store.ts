/**
 * The key-value store as tests compare it with its plain twin (key-model.ts): what it answers,
 * every change and every past that may be asked for, and another store made of its snapshot.
 */

import * as assert from 'uvu/assert';
import type { ErrorInfo } from '../../../../src/core/base/errors.ts';
import { StateDigest } from '../../../../src/core/machine/state-digest.ts';
import type { KeyResult } from '../../../../src/service/model/data.ts';
import {
  type KeyOp,
  type TxnOp,
  wholeRangesSince,
} from '../../../../src/service/state/commands/key-commands.ts';
import { FrozenKeys } from '../../../../src/service/state/keys/frozen-keys.ts';
import { liveOf } from '../../../../src/service/state/keys/key-index.ts';
import {
  KeyTransactions,
  type TransactionParts,
} from '../../../../src/service/state/keys/key-transaction.ts';
import { type KeySizes, KeyValues } from '../../../../src/service/state/keys/key-values.ts';
import { Rows } from '../../../../src/service/state/rows/rows.ts';
import type { RowsOf } from '../../../../src/service/state/snapshots/state-rows.ts';
import { MemoryStore } from '../../../sim/env/memory-store.ts';
import {
  type KeyModel,
  type ModelChange,
  type ModelResult,
  modelPair,
  modelResult,
} from '../../../support/state/key-model.ts';
import { range } from '../../../support/state/key-ops.ts';

const meta = { index: 1, term: 1, timeMillis: 0 };

/** So small that a few keys meet all borders: of sections, of blocks, and of large deletions. */
const tinySizes: KeySizes = { sectionKeys: 4, blockBytes: 100, commandKeys: 1, deletionKeys: 1 };

/** Leases 1 and 2 exist. */
const leases = {
  exists: (lease: number) => lease === 1 || lease === 2,
  dropUnused: () => {},
  detached: () => {},
  detachedMany: () => {},
};

function reported(result: KeyResult | ErrorInfo): ModelResult {
  if (!('code' in result)) return modelResult(result);
  return { rejected: result.code, expected: result.expected };
}

/** A store, and how to ask it. */
export class Store {
  readonly disk: MemoryStore;
  readonly rows: Rows;
  readonly keys: KeyValues;
  readonly policy = { historyMib: 512 };
  readonly #sizes: KeySizes | undefined;
  readonly #transactions: KeyTransactions;

  /** @param answerBytesMax @default the limit of real servers */
  constructor(
    sizes: 'tiny' | 'usual' | KeySizes = 'usual',
    disk = new MemoryStore(),
    answerBytesMax?: number,
  ) {
    this.#sizes = sizes === 'tiny' ? tinySizes : sizes === 'usual' ? undefined : sizes;
    this.disk = disk;
    this.rows = new Rows(disk);
    this.keys = new KeyValues({ rows: this.rows, leases, policy: this.policy }, this.#sizes);
    const version = { version: wholeRangesSince };
    const parts = { leases, version, answerBytesMax } as unknown as TransactionParts;
    this.#transactions = new KeyTransactions(this.keys, parts);
  }

  /** Writes all changed rows to the disk. */
  flush(): void {
    this.keys.flush();
    const batch = this.rows.takeBatch();
    this.disk.write(batch.changes, batch.written);
  }

  /** Removes all rows that may be removed. */
  sweep(): void {
    while (this.keys.sweep());
  }

  perform(op: KeyOp): ModelResult {
    if (op.op === 'range') return reported(this.#transactions.evaluate(op));
    assert.ok(op.op !== 'acknowledge');
    const reply = this.#transactions.write(meta, op);
    if (reply.kind === 'rejected') return reported(reply.error);
    assert.ok(reply.kind === 'put' || reply.kind === 'deleted' || reply.kind === 'txn');
    assert.is(reply.revision, this.keys.revision);
    return modelResult(reply);
  }

  /** The error with which a transaction would be rejected. */
  check(op: TxnOp): ErrorInfo | null {
    const step = this.#transactions.check(op);
    return 'code' in step ? step : null;
  }

  /** Deletes the keys of a lease. With unusual sizes, it sweeps after a preparation.
   * @returns their number */
  endLease(lease: number, isPrepared: boolean): number {
    if (isPrepared) for (const _ of this.keys.prepareLeaseDeletion(lease));
    if (isPrepared && this.#sizes !== undefined) this.sweep();
    return this.keys.deleteLeaseKeys(lease).count;
  }

  compact(revision: number): ModelResult | 'compacted' {
    const reply = this.#transactions.apply(meta, { op: 'compactKeys', revision, tag: null });
    return reply.kind === 'rejected' ? reported(reply.error) : 'compacted';
  }

  /** All changes from a revision on that may be asked for. */
  changes(from: number): ModelChange[] {
    const { history, reader } = this.keys;
    const found: ModelChange[] = [];
    for (let at = history.positionOf(from); at < history.end; at++) {
      const { now, previous } = reader.changeAt(at);
      const before = liveOf(previous);
      found.push({
        revision: now.modRevision,
        key: now.key,
        now: now.version > 0 ? modelPair(reader.keyValueOf(now)) : null,
        before: before && modelPair(reader.keyValueOf(before)),
      });
    }
    return found;
  }

  hash(): string {
    const [digest, frozen] = [new StateDigest(), new FrozenKeys(this.keys)];
    for (const _ of frozen.addTo(digest));
    frozen.done();
    return `${digest.hex()} ${JSON.stringify([this.keys.freeze().rows, this.keys.historyBytes])}`;
  }

  /** The store after a restart. This one may not be changed afterwards. */
  restored(): Store {
    this.flush();
    const twin = new Store(this.#sizes, this.disk);
    for (const row of this.keys.freeze().rows) twin.keys.restore(row as RowsOf<'store'>);
    twin.keys.restored();
    return twin;
  }
}

/** At each revision, `byAge` has the keys of a range, also if they do not fit into its memory. */
function checkOrderByAge({ keys }: Store, first: number, seed: string): void {
  const frozen = new FrozenKeys(keys);
  for (let revision = first; revision <= keys.revision; revision += 3) {
    const old = { revision, before: revision };
    const expected = [...frozen.keysAt(revision)]
      .flatMap((one) => (one !== null && one.modRevision < old.before ? one : []))
      .sort((one, other) => one.position - other.position);
    const found = [...frozen.byAge(old, 500)].filter((one) => one !== null);
    assert.equal(found, expected, `${seed}: by age at revision ${revision}`);
    const measured = [...frozen.measuredByAge(old, ({ position }) => position)];
    assert.equal(
      measured.filter((one) => one !== null),
      expected.map(({ position }) => position),
    );
  }
  frozen.done();
}

/** Every revision that may be read, and all changes that may be asked for. */
export function checkPast(store: Store, model: KeyModel, seed: string): void {
  for (let revision = Math.max(1, model.compacted); revision <= model.revision; revision++) {
    const op = range('..', { revision });
    assert.equal(store.perform(op), model.perform(op), `${seed}: at revision ${revision}`);
  }
  checkOrderByAge(store, Math.max(1, model.compacted), seed);
  // What was before the compacted revision may be there, or not.
  const known = (change: ModelChange): ModelChange =>
    change.revision === model.compacted ? { ...change, before: null } : change;
  for (let from = Math.max(1, model.compacted); from <= model.revision + 1; from++) {
    const expected = model.changes.filter(({ revision }) => revision >= from).map(known);
    assert.equal(store.changes(from).map(known), expected, `${seed}: from ${from}`);
  }
}
