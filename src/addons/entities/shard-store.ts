/**
 * The reads and writes of one ownership of a shard, and what their errors mean.
 *
 * Invariant: nothing is written or confirmed unless the cluster still has the shard's fence. The
 * lease would show that only by clocks. The option `fence` of a write is no substitute, because it
 * nests the transaction, which then shares no log entry.
 */

import { QuorateError } from '../../core/base/errors.ts';
import { Caller } from '../../service/client/calls/caller.ts';
import type { FleetDeps } from '../../service/client/support/fleet.ts';
import type { KeyAction } from '../../service/client/types/key-shapes.ts';
import { methods } from '../../service/proto/client/api.ts';
import type { ShardLock } from '../shards/shard-shapes.ts';
import { type Change, type Condition, opsOf } from './changes.ts';

/** Nothing was stored, because the shard has another owner. */
export class LostShard extends Error {}

/** Nothing was stored, because another entity of the transaction has moved or given up its hold. */
export class LostHold extends Error {}

/** Whether a commit with this error was not stored, and would be refused again. */
export function isRefusal(error: unknown): error is QuorateError {
  if (!(error instanceof QuorateError) || error.retry !== 'never') return false;
  return error.code !== 'SESSION_EXPIRED' && error.code !== 'REPLY_FORGOTTEN';
}

/** The cluster, as the owner of one shard uses it. */
export class ShardStore {
  readonly fence: Condition;
  readonly #lock: ShardLock;
  readonly #deps: FleetDeps;
  readonly #caller: Caller;

  constructor(lock: ShardLock, deps: FleetDeps) {
    this.fence = { key: lock.key, createdAt: lock.token };
    this.#lock = lock;
    this.#deps = deps;
    this.#caller = new Caller(deps.core);
  }

  /**
   * Stores changes. Without changes, it only confirms the fence and the conditions, by a read.
   * @returns the revision
   * @throws LostShard, LostHold, QuorateError
   */
  async commit(changes: readonly Change[], conditions: readonly Condition[] = []): Promise<number> {
    const all = [this.fence, ...conditions];
    const distinct =
      all.length === 1 ? all : new Map(all.map((one) => [nameOf(one), one])).values();
    const request = { compares: Array.from(distinct, compareOf), success: opsOf(changes) };
    const options = { signal: this.#lock.signal, consistency: 'linearizable' } as const;
    const { succeeded, revision } = await (changes.length === 0
      ? this.#caller.ask(methods.txn, request, options)
      : this.#caller.write(methods.txn, () => ({ request, options, result: (done) => done })));
    if (succeeded) return revision;
    if (conditions.length === 0) throw new LostShard('the entity has another owner');
    await this.commit([]);
    throw new LostHold('another entity has left the transaction');
  }

  /** The values of keys; undefined for a key that does not exist. @throws as `commit` does */
  async read(keys: readonly string[]): Promise<(Uint8Array | undefined)[]> {
    const results = await this.#fenced(keys.map((range) => ({ range })));
    return results.map((read) => (read.kind === 'range' ? read.keys[0]?.value : undefined));
  }

  /** Creates a key that expires. @returns false if the key exists. @throws as `commit` does */
  async create(key: string, ttlMillis: number): Promise<boolean> {
    const txn = { if: [{ keys: key, version: 0 }], do: [{ put: key, value: '', ttlMillis }] };
    const [result] = await this.#fenced([{ txn }]);
    return result?.kind === 'txn' && result.succeeded;
  }

  async #fenced(actions: readonly KeyAction[]) {
    const { key, token, signal } = this.#lock;
    const fenced = { if: [{ keys: key, createRevision: token }], do: actions };
    const { succeeded, results } = await this.#deps.keys.txn(fenced, { signal });
    if (succeeded) return results;
    throw new LostShard('the entity has another owner');
  }
}

function nameOf(condition: Condition): string {
  const revision = 'createdAt' in condition ? condition.createdAt : condition.changedBefore;
  return `${revision} ${condition.key}`;
}

function compareOf(condition: Condition) {
  const key = Buffer.from(condition.key);
  if ('createdAt' in condition) {
    const target = { $case: 'createRevision', value: condition.createdAt } as const;
    return { key, relation: '=', target };
  }
  const target = { $case: 'modRevision', value: condition.changedBefore } as const;
  return { key, relation: '<', target };
}
