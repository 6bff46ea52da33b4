/**
 * The key-value store as tests compare it with its plain twin (key-model.ts): what it answers,
 * every change and every past that may be asked for, and another store made of its snapshot.
 */

import * as assert from 'uvu/assert';
import type { ErrorInfo } from '../../src/base/errors.js';
import type { KeyOp, KeyResult } from '../../src/machine/commands/key-commands.js';
import type { Attached } from '../../src/machine/keys/key-leases.js';
import { keyRows } from '../../src/machine/keys/key-rows.js';
import { KeyTransactions, type TransactionParts } from '../../src/machine/keys/key-transaction.js';
import { KeyValues } from '../../src/machine/keys/key-values.js';
import { keyValueOf } from '../../src/machine/keys/key-version.js';
import {
  type KeyModel,
  type ModelChange,
  type ModelResult,
  modelPair,
  modelResult,
} from './key-model.js';
import { range } from './key-ops.js';
import { rowsHash } from './state-hash.js';

const meta = { index: 1, term: 1, timeMillis: 0 };

/** Leases that keep which keys they have. */
class Leases {
  readonly keysOf = new Map<number, Set<Attached>>([1, 2].map((id) => [id, new Set()]));

  exists(lease: number): boolean {
    return this.keysOf.has(lease);
  }

  dropUnused(): void {}

  attach(lease: number, key: Attached): void {
    const keys = this.keysOf.get(lease);
    assert.ok(keys !== undefined && !keys.has(key), `attached to ${lease}, which has it not`);
    keys.add(key);
  }

  detach(lease: number, key: Attached): void {
    assert.ok(this.keysOf.get(lease)?.delete(key), `detached from ${lease}, which had it`);
  }
}

function reported(result: KeyResult | ErrorInfo): ModelResult {
  if (!('code' in result)) return modelResult(result);
  return { refused: result.code, expected: result.expected };
}

/** A store, and how to ask it. */
export class Store {
  readonly leases = new Leases();
  readonly keys = new KeyValues(this.leases);
  readonly #transactions = new KeyTransactions(this.keys, {
    leases: this.leases,
  } as unknown as TransactionParts);

  perform(op: KeyOp): ModelResult {
    if (op.op === 'range') return reported(this.#transactions.evaluate(op));
    assert.ok(op.op !== 'acknowledge');
    const reply = this.#transactions.write(meta, op);
    if (reply.kind === 'refused') return reported(reply.error);
    assert.ok(reply.kind === 'put' || reply.kind === 'deleted' || reply.kind === 'txn');
    assert.is(reply.revision, this.keys.revision);
    return modelResult(reply);
  }

  compact(revision: number): ModelResult | 'compacted' {
    const reply = this.#transactions.apply(meta, { op: 'compactKeys', revision, tag: null });
    return reply.kind === 'refused' ? reported(reply.error) : 'compacted';
  }

  /** All changes from a revision on that may be asked for. */
  changes(from: number): ModelChange[] {
    const { history } = this.keys;
    const found: ModelChange[] = [];
    for (let at = history.placeOf(from); at < history.length; at++) {
      const { now, before } = history.at(at);
      found.push({
        revision: now.modRevision,
        key: now.key,
        now: now.isLive ? modelPair(keyValueOf(now)) : null,
        before: before?.isLive === true ? modelPair(keyValueOf(before)) : null,
      });
    }
    return found;
  }

  hash(): string {
    return rowsHash(keyRows(this.keys.freeze()));
  }

  /** Another store, made of this one's rows. */
  restored(): Store {
    const twin = new Store();
    for (const row of keyRows(this.keys.freeze())) twin.keys.restore(row);
    twin.keys.restored();
    return twin;
  }
}

/** Every revision that may be read, and all changes that may be asked for. */
export function checkPast(store: Store, model: KeyModel, seed: string): void {
  for (let revision = Math.max(1, model.compacted); revision <= model.revision; revision++) {
    const op = range('..', { revision });
    assert.equal(store.perform(op), model.perform(op), `${seed}: at revision ${revision}`);
  }
  // What was before the compacted revision may be there, or not.
  const known = (change: ModelChange): ModelChange =>
    change.revision === model.compacted ? { ...change, before: null } : change;
  for (let from = Math.max(1, model.compacted); from <= model.revision + 1; from++) {
    const expected = model.changes.filter(({ revision }) => revision >= from).map(known);
    assert.equal(store.changes(from).map(known), expected, `${seed}: from ${from}`);
  }
}
