/**
 * A model of the writes that the model of keys does not know: additions, keys with a time to live,
 * and transactions that also append or acknowledge. It turns the first two into plain puts, and
 * executes the others around the transaction that remains. Such a transaction has no conditions and
 * is not nested: the worlds contain no others.
 */

import type { Index } from '../../../src/core/raft/types.ts';
import type { KeyResult } from '../../../src/service/model/data.ts';
import type {
  AddOp,
  AppendOp,
  KeyOp,
  PutOp,
} from '../../../src/service/state/commands/key-commands.ts';
import {
  type KeyModel,
  type ModelPair,
  type ModelResult,
  modelResult,
} from '../../support/state/key-model.ts';
import type { GroupModel } from './group-model.ts';
import type { LeaseModel } from './lease-model.ts';
import type { ModelError } from './stream-model.ts';

/** What a write gives, or the code of its error. */
export type WriteResult =
  | ModelResult
  | { readonly kind: 'added'; readonly value: number }
  | { readonly kind: 'appended'; readonly firstSeq: number; readonly lastSeq: number }
  | { readonly kind: 'acknowledged' }
  | { readonly kind: 'txn'; readonly succeeded: boolean; readonly results: readonly WriteResult[] };

interface Models {
  readonly store: KeyModel;
  readonly leases: LeaseModel;
  readonly groups: GroupModel;
}

interface Streams {
  fault(op: AppendOp): ModelError | null;
  /** @returns the sequence number of the first record. */
  append(index: Index, op: AppendOp): number;
}

/** A result of the machine as the model gives it. */
export function writeResult(result: KeyResult): WriteResult {
  switch (result.kind) {
    case 'added':
      return { kind: 'added', value: result.value };
    case 'appended':
      return { kind: 'appended', firstSeq: result.firstSeq, lastSeq: result.lastSeq };
    case 'acknowledged':
      return { kind: 'acknowledged' };
    case 'txn':
      return { kind: 'txn', succeeded: result.succeeded, results: result.results.map(writeResult) };
    default:
      return modelResult(result);
  }
}

/** The model of writes to keys. */
export class WriteModel {
  readonly #models: Models;
  readonly #streams: Streams;

  constructor(models: Models, streams: Streams) {
    this.#models = models;
    this.#streams = streams;
  }

  perform(index: Index, op: KeyOp): WriteResult {
    const { store, leases } = this.#models;
    const ops = op.op === 'txn' ? op.success : [op];
    const result = ops.every(isPlain) ? store.perform(op) : this.#performMixed(index, op, ops);
    leases.dropUnused((id) => this.#pairs().some(({ lease }) => lease === id));
    return result;
  }

  #performMixed(index: Index, whole: KeyOp, ops: readonly KeyOp[]): WriteResult {
    const { store, groups } = this.#models;
    const error = this.#fault(ops);
    if (error !== null) return { rejected: error.code, expected: error.expected };
    const puts: KeyOp[] = [];
    const results = ops.map((op): WriteResult | null => {
      if (op.op === 'append') {
        const firstSeq = this.#streams.append(index, op);
        return { kind: 'appended', firstSeq, lastSeq: firstSeq + op.records.length - 1 };
      }
      if (op.op === 'acknowledge') {
        const job = groups.heldBy(op);
        if (job !== null) job.isDone = true;
        return { kind: 'acknowledged' };
      }
      if (op.op === 'add') {
        puts.push(this.#withLease(index, this.#putOf(op)));
        return { kind: 'added', value: this.#sum(op) };
      }
      puts.push(op.op === 'put' ? this.#withLease(index, op) : op);
      return null;
    });
    const done = store.perform({ op: 'txn', compares: [], success: puts, failure: [] });
    if (!('results' in done)) throw new Error('the model cannot undo a part of a transaction');
    const ofKeys = [...(done.results as readonly WriteResult[])];
    const all = results.map((result) => {
      const ofKey = result === null || isSum(result) ? ofKeys.shift() : undefined;
      return (result ?? ofKey) as WriteResult;
    });
    if (whole.op === 'txn') return { kind: 'txn', succeeded: true, results: all };
    return all[0] as WriteResult;
  }

  #fault(ops: readonly KeyOp[]): ModelError | null {
    for (const op of ops) {
      if (op.op === 'add' && Number.isNaN(this.#sum(op))) return { code: 'CONFLICT' };
      if (op.op === 'acknowledge' && this.#models.groups.heldBy(op) === null) {
        return { code: 'FENCED' };
      }
    }
    const errors = ops.map((op) => (op.op === 'append' ? this.#streams.fault(op) : null));
    return errors.find((error) => error !== null) ?? null;
  }

  /** An addition keeps the lease of its key. Only a new key gets the time to live. */
  #putOf(op: AddOp): PutOp {
    const old = this.#pair(op.key);
    const value = Buffer.from(String(this.#sum(op)));
    const put = { op: 'put', key: op.key, value, lease: old?.lease ?? 0, prevKv: false } as const;
    const { ttlMillis } = op;
    return old === undefined && ttlMillis !== undefined ? { ...put, ttlMillis } : put;
  }

  #withLease(index: Index, { ttlMillis, ...put }: PutOp): PutOp {
    if (ttlMillis === undefined) return put;
    return { ...put, lease: this.#models.leases.grantForKey(index, ttlMillis) };
  }

  /** NaN: the key contains no whole number. */
  #sum({ key, amount }: AddOp): number {
    const text = this.#pair(key)?.value ?? '0';
    return /^-?\d+$/.test(text) ? Number(text) + amount : Number.NaN;
  }

  #pair(key: Uint8Array): ModelPair | undefined {
    const name = Buffer.from(key).toString('latin1');
    return this.#pairs().find((pair) => pair.key === name);
  }

  #pairs(): readonly ModelPair[] {
    return this.#models.store.states.at(-1) ?? [];
  }
}

/** Whether the model of keys knows an operation. */
function isPlain(op: KeyOp): boolean {
  if (op.op === 'put') return op.ttlMillis === undefined;
  return op.op === 'deleteRange' || op.op === 'range' || op.op === 'txn';
}

function isSum(result: WriteResult): boolean {
  return 'kind' in result && result.kind === 'added';
}
