/**
 * The client's calls about the key-value store: their requests and defaults. key-ops.ts turns the
 * arguments into operations.
 */

import { QuorateError } from '../../base/errors.js';
import {
  conditional,
  fenced,
  fenceLost,
  once,
  restOf,
  resultOf,
} from '../../machine/commands/built-commands.js';
import {
  type AddResult,
  type DeleteRangeResult,
  isReadOnly,
  type KeyValue,
  type PutResult as PutOutcome,
  type RangeOp,
  sequentialKey,
  type TxnResult,
} from '../../machine/commands/key-commands.js';
import type { Consistency } from '../../wire/client/client-messages.js';
import { takes } from '../arguments.js';
import type { DoneReply } from '../link/backlog.js';
import type { WatchPlan } from '../readers/watch.js';
import type { CallOptions, Data } from '../types/calls.js';
import type {
  AddOptions,
  CompactResult,
  DeleteOptions,
  DeleteResult,
  GetOptions,
  Keys,
  LiveMap,
  LiveMapOptions,
  PutOptions,
  PutResult,
  RangeOptions,
  RangeRead,
  SequentialOptions,
  SequentialResult,
  Transaction,
  TransactionOptions,
  TransactionResult,
  Watch,
  WatchOptions,
} from '../types/key-shapes.js';
import { type CallLimits, strange } from './caller.js';
import { InitialWatch, type WatchedKeys } from './initial-watch.js';
import { addOp, anyRange, putOp, rangeOp, watchRequest } from './key-ops.js';
import { liveMapOf } from './live-map.js';
import { StreamCalls } from './stream-calls.js';

/** Limits and consistency of a read. */
interface Asking extends CallLimits {
  readonly consistency: Consistency;
}

/** Calls about the key-value store. */
export abstract class KeyCalls extends StreamCalls {
  /**
   * Reads a key.
   * @param key text, which is sent as UTF-8, or bytes
   * @returns null if the key does not exist
   * @throws COMPACTED or FUTURE_REVISION if `revision` cannot be read.
   * @example
   * const pair = await client.get('config/colour');
   * if (pair !== null) console.log(new TextDecoder().decode(pair.value), pair.modRevision);
   */
  async get(key: Data, options?: GetOptions): Promise<KeyValue | null> {
    const one = { key: takes.get.key(key), end: null };
    const read = takes.get.options(options);
    const { keys } = await this.#range(
      rangeOp(one, { ...anyRange, revision: read.revision }),
      read,
    );
    return keys[0] ?? null;
  }

  /**
   * Reads a range of keys, as many as one answer holds. `more` says whether there are others.
   * @param keys a key, `{ prefix }` or `{ from, to }`
   * @throws COMPACTED or FUTURE_REVISION if `revision` cannot be read.
   * @example
   * const { keys, more } = await client.range({ prefix: 'config/' }, { limit: 100 });
   */
  async range(keys: Keys, options?: RangeOptions): Promise<RangeRead> {
    const read = takes.range.options(options);
    return await this.#range(rangeOp(takes.range.keys(keys), read), read);
  }

  /**
   * Returns all keys of a range, however many, as of one revision.
   * @param keys a key, `{ prefix }` or `{ from, to }`
   * @throws COMPACTED if that revision is deleted before the loop ends.
   * @example
   * for await (const { key, value } of client.rangeAll({ prefix: 'config/' })) {
   *   console.log(key, value);
   * }
   */
  rangeAll(keys: Keys, options?: RangeOptions): AsyncGenerator<KeyValue, void, undefined> {
    const read = takes.rangeAll.options(options);
    const op = rangeOp(takes.rangeAll.keys(keys), read);
    this.begin();
    return this.#pages(op, read);
  }

  /**
   * Writes a key.
   * @param key 1 byte to 2 MiB
   * @param value at most 1 MiB, unless the servers allow more; null keeps the value
   * @throws CONFLICT if `expectedModRevision` does not hold; FENCED if the `fence` is lost;
   *   LEASE_NOT_FOUND; NOT_FOUND if there is no value or lease to keep.
   * @example
   * const { revision } = await client.put('config/colour', 'blue');
   * await client.put('config/colour', 'red', { expectedModRevision: revision });
   */
  put(key: Data, value: Data | null, options?: PutOptions): Promise<PutResult> {
    return this.write(() => {
      const read = takes.put.options(options);
      const op = putOp(takes.put.key(key), takes.put.value(value), read);
      const write = fenced(conditional(op, read.expectedModRevision), read.fence);
      return { order: once(write, read, 'put', op.key), options: read, result: wasPut };
    });
  }

  /**
   * Adds to the whole number that a key contains as decimal text. The key keeps its lease.
   * @param key counts as 0 if it does not exist
   * @param amount a whole number, which may be negative
   * @returns the sum
   * @throws CONFLICT if the key contains something else; FENCED if the `fence` is lost.
   * @example
   * const callsThisSecond = await client.add('calls/ann', 1, { ttlMillis: 1000 });
   */
  add(key: Data, amount: number, options?: AddOptions): Promise<number> {
    return this.write(() => {
      const read = takes.add.options(options);
      const op = addOp(takes.add.key(key), takes.add.amount(amount), read.ttlMillis);
      const order = once(fenced(op, read.fence), read, 'add', op.key);
      return { order, options: read, result: wasAdded };
    });
  }

  /**
   * Creates a new key that ends in a number, greater than in all keys created this way before.
   * @param prefix the beginning of the key
   * @param value as for `put`
   * @throws LEASE_NOT_FOUND; FENCED if the `fence` is lost.
   * @example
   * const { key } = await client.putSequential('tasks/', 'resize photo 17');
   */
  putSequential(prefix: Data, value: Data, options?: SequentialOptions): Promise<SequentialResult> {
    const { putSequential } = takes;
    return this.write(() => {
      const read = putSequential.options(options);
      const begin = putSequential.prefix(prefix);
      const op = putOp(begin, putSequential.value(value), { ...read, prevKv: false });
      const write = fenced({ ...op, sequential: true }, read.fence);
      const order = once(write, read, 'putSequential', begin);
      return { order, options: read, result: wasSequential(begin) };
    });
  }

  /**
   * Deletes keys in one revision. If there are none, `count` is 0.
   * @param keys a key, `{ prefix }` or `{ from, to }`
   * @throws CONFLICT if `expectedModRevision` does not hold; FENCED if the `fence` is lost.
   * @example
   * const { count } = await client.delete({ prefix: 'sessions/' });
   */
  delete(keys: Keys, options?: DeleteOptions): Promise<DeleteResult> {
    return this.write(() => {
      const read = takes.delete.options(options);
      const { prevKv, expectedModRevision, fence } = read;
      const op = { op: 'deleteRange', ...takes.delete.keys(keys), prevKv } as const;
      const order = fenced(conditional(op, expectedModRevision), fence);
      return { order, options: read, result: wasDeleted };
    });
  }

  /**
   * Executes one of two lists of operations, in one revision.
   * @param transaction runs `do` if all conditions of `if` hold, and otherwise `else`
   * @throws DUPLICATE_KEY, TOO_MANY_OPS, FENCED or the error of an operation; nothing was done.
   * @example
   * const { succeeded } = await client.txn({
   *   if: [{ keys: 'owner', version: 0 }],
   *   do: [{ put: 'owner', value: 'me' }],
   *   else: [{ range: 'owner' }],
   * });
   */
  async txn(transaction: Transaction, options?: TransactionOptions): Promise<TransactionResult> {
    const read = takes.txn.options(options);
    const { fence } = read;
    const txn = takes.txn.transaction(transaction);
    const order = this.fenceOrigins.tied(fenced(txn, fence));
    if (!isReadOnly(order)) {
      const result = (reply: DoneReply) => {
        this.fenceOrigins.accepted(order, reply, reply.index);
        return fence === undefined ? wasTransaction(reply) : wasFenced(reply);
      };
      return await this.write(() => ({
        order: once(order, read, 'txn', ''),
        options: read,
        result,
      }));
    }
    // It changes nothing, so it needs no log entry.
    const question = { type: 'readKeys', op: order, consistency: read.consistency } as const;
    const { result, revision } = await this.ask(question, 'keysRead', read);
    if (result.kind !== 'txn') throw strange(result.kind);
    const { succeeded, results } = result;
    if (fence === undefined) return { succeeded, results, revision };
    const reported = reportedFenced(result, revision);
    if (reported === null || reported instanceof QuorateError)
      throw reported ?? strange(result.kind);
    return reported;
  }

  /**
   * Deletes the history before a revision.
   * @param revision the oldest one that stays readable
   * @throws COMPACTED if that was done already; FUTURE_REVISION.
   * @example
   * const { revision } = await client.put('config/colour', 'blue');
   * await client.compact(revision);
   */
  compact(revision: number, options?: CallOptions): Promise<CompactResult> {
    return this.write(() => {
      const order = { op: 'compactKeys', revision: takes.compact.revision(revision) } as const;
      return { order, options: takes.compact.options(options), result: wasCompacted };
    });
  }

  /** Continues far above a revision of etcd, for `quorate mirror`. @internal */
  skipRevisions(revision: number, options?: CallOptions): Promise<CompactResult> {
    return this.write(() => {
      const order = { op: 'skipRevisions', revision } as const;
      return { order, options: takes.compact.options(options), result: wasCompacted };
    });
  }

  /**
   * Returns changes of keys, revision by revision, until the loop ends.
   * @param options what to watch: `key`, `prefix`, or `from` and `to`
   * @throws COMPACTED if the next revision was compacted, with the oldest one in `hints.expected`;
   *   OVERLOADED if this client has too many watches.
   * @example
   * for await (const { events } of client.watch({ prefix: 'config/', initial: true })) {
   *   for (const { type, key, value } of events) console.log(type, key, value);
   * }
   */
  watch(options: WatchOptions): Watch {
    const read = takes.watch.options(options);
    const { progressMillis, signal } = read;
    const request = watchRequest(read);
    const plan = { request, progressMillis, signal };
    if (read.initial) return this.#initialWatch(plan, null);
    this.begin();
    return this.core.watches.start(plan);
  }

  /**
   * Returns a read-only Map of keys, which follows every change until it is closed.
   * @param options the `prefix` of the keys
   * @example
   * const config = await client.liveMap({ prefix: 'config/' });
   * console.log(config.get('config/colour'));
   * config.close();
   */
  async liveMap(options: LiveMapOptions): Promise<LiveMap> {
    const { prefix, timeoutMillis, signal } = takes.liveMap.options(options);
    const request = watchRequest(takes.watch.options({ prefix }));
    const plan = { request, progressMillis: 0, signal };
    return await liveMapOf(this.#initialWatch(plan, { timeoutMillis }));
  }

  #initialWatch(plan: WatchPlan, first: WatchedKeys['first']): Watch {
    const { request } = plan;
    const { key, end, previous } = request;
    this.begin();
    return new InitialWatch({
      client: this.core,
      signal: plan.signal,
      previous,
      first,
      read: async (limits) => {
        const { revision } = await this.txn({}, limits);
        const op = rangeOp({ key, end }, { ...anyRange, revision });
        return { revision, pairs: this.#pages(op, takes.range.options(limits)) };
      },
      watch: (revision, signal) => {
        this.begin();
        return this.core.watches.start({ ...plan, request: { ...request, revision }, signal });
      },
    });
  }

  async *#pages(first: RangeOp, how: Asking): AsyncGenerator<KeyValue, void, undefined> {
    let op: RangeOp = { ...first, page: 'first' };
    let cluster: string | null = null;
    for (;;) {
      const page = await this.#range(op, how);
      cluster ??= this.clusterId;
      if (cluster !== this.clusterId) {
        // In another cluster, the same revision may be another state.
        const message = `revision ${op.revision} belongs to the former cluster ${cluster}`;
        throw new QuorateError('COMPACTED', `${message}: start again`);
      }
      yield* page.keys;
      if (!page.more) return;
      // All pages are of the revision of the first one.
      const rest = restOf({ ...op, revision: op.revision || page.revision }, page.keys);
      if (rest === null) return;
      op = rest;
    }
  }

  async #range(op: RangeOp, how: Asking): Promise<RangeRead> {
    const question = { type: 'readKeys', op, consistency: how.consistency } as const;
    const { result, revision } = await this.ask(question, 'keysRead', how);
    if (result.kind !== 'range') throw strange(result.kind);
    return { keys: result.keys, more: result.more, count: result.count, revision };
  }
}

/** The revision and log position of a write. */
type Place = Pick<PutResult, 'revision' | 'index' | 'term'>;

/** The result of a put; an error if its condition did not hold; null for a reply of another kind.
 * The same applies below. */
function wasPut(reply: DoneReply): PutResult | QuorateError | null {
  const done = resultOf<PutOutcome>(reply, 'put');
  if (done === null || done instanceof QuorateError) return done;
  const { createRevision, version, prevKv } = done;
  const { revision, index, term } = placeOf(reply);
  return { revision, index, term, createRevision, version, prevKv };
}

function wasAdded(reply: DoneReply): number | QuorateError | null {
  const done = resultOf<AddResult>(reply, 'added');
  return done === null || done instanceof QuorateError ? done : done.value;
}

function wasDeleted(reply: DoneReply): DeleteResult | QuorateError | null {
  const done = resultOf<DeleteRangeResult>(reply, 'deleted');
  if (done === null || done instanceof QuorateError) return done;
  return { ...placeOf(reply), count: done.count, prevKvs: done.prevKvs };
}

/** @param prefix the beginning of the key */
function wasSequential(prefix: Uint8Array) {
  return (reply: DoneReply): SequentialResult | QuorateError | null => {
    const done = wasPut(reply);
    if (done === null || done instanceof QuorateError) return done;
    const { revision, index, term } = done;
    return { key: sequentialKey(prefix, revision), revision, index, term };
  };
}

function wasTransaction(reply: DoneReply): TransactionResult | null {
  return reply.kind === 'txn' ? reported(reply, reply.revision) : null;
}

/** @param txn the transaction without its fence */
function wasFenced(reply: DoneReply): TransactionResult | QuorateError | null {
  return reply.kind === 'txn' ? reportedFenced(reply, reply.revision) : null;
}

/** Removes the fence from the result of a transaction. */
function reportedFenced(
  { succeeded, results }: TxnResult,
  revision: number,
): TransactionResult | QuorateError | null {
  if (!succeeded) return fenceLost();
  const [inner] = results;
  return inner?.kind === 'txn' ? reported(inner, revision) : null;
}

function reported({ succeeded, results }: TxnResult, revision: number): TransactionResult {
  return { succeeded, results, revision };
}

function wasCompacted(reply: DoneReply): CompactResult | null {
  if (reply.kind !== 'compacted') return null;
  const { revision, index, term } = reply;
  return { revision, index, term };
}

function placeOf(reply: DoneReply): Place {
  const revision = 'revision' in reply ? reply.revision : 0;
  return { revision, index: reply.index, term: reply.term };
}
