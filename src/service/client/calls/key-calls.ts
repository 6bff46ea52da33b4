/**
 * The client's calls about the key-value store: their requests and defaults. key-ops.ts turns the
 * arguments into requests.
 */

import { wrong } from '../../../core/base/arguments.ts';
import { QuorateError } from '../../../core/base/errors.ts';
import type { Decoded, Writable } from '../../../core/wire/protobuf.ts';
import type * as v1 from '../../../proto/generated/quorate/v1/quorate.ts';
import type { KeyValue } from '../../model/data.ts';
import { keyAnswerBytesMax } from '../../model/limits.ts';
import { methods } from '../../proto/client/api.ts';
import { takes } from '../arguments.ts';
import type { WatchPlan } from '../readers/watch.ts';
import { keyValueOf, txnResultOf } from '../support/messages.ts';
import type { CallOptions, Data } from '../types/calls.ts';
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
} from '../types/key-shapes.ts';
import type { AskOptions, Caller } from './caller.ts';
import type { FenceOrigins } from './fence-origins.ts';
import { InitialWatch, type WatchedKeys } from './initial-watch.ts';
import { isReadOnly, keysFrom, keysWith, putRequest } from './key-ops.ts';
import { liveMapOf } from './live-map.ts';

/** Calls about the key-value store. */
export class KeyCalls {
  readonly #caller: Caller;
  readonly #fenceOrigins: FenceOrigins;

  /** @internal */
  constructor(caller: Caller, fenceOrigins: FenceOrigins) {
    this.#caller = caller;
    this.#fenceOrigins = fenceOrigins;
  }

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
    const one = takes.get.key(key);
    const read = takes.get.options(options);
    const { keys } = await this.#range({ key: one, revision: read.revision }, read);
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
    return await this.#range({ ...read, ...takes.range.keys(keys), singlePage: true }, read);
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
    const request = { ...read, ...takes.rangeAll.keys(keys) };
    this.#caller.begin();
    return this.#pages(request, read);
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
    return this.#caller.write(methods.put, () => {
      const read = takes.put.options(options);
      const { fence, expectedModRevision: expectModRevision, idempotencyKey } = read;
      const request = putRequest(takes.put.key(key), takes.put.value(value), read);
      if ((fence ?? expectModRevision ?? idempotencyKey) !== undefined) {
        Object.assign(request, { fence, expectModRevision }, idempotencyOf(read));
      }
      return { request, options: read, result: wasPut };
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
    return this.#caller.write(methods.add, () => {
      const read = takes.add.options(options);
      const what = { key: takes.add.key(key), amount: takes.add.amount(amount) };
      const request = {
        ...what,
        ttlMillis: read.ttlMillis,
        fence: read.fence,
        ...idempotencyOf(read),
      };
      return { request, options: read, result: ({ value }) => value };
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
    return this.#caller.write(methods.put, () => {
      const read = putSequential.options(options);
      const put = putRequest(putSequential.prefix(prefix), putSequential.value(value), read);
      return {
        request: { ...put, sequential: true, fence: read.fence, ...idempotencyOf(read) },
        options: read,
        result: ({ key, revision, index, term }) => ({ key, revision, index, term }),
      };
    });
  }

  /**
   * Deletes keys in one revision. If there are none, `count` is 0.
   * @param keys a key, `{ prefix }`, `{ from, to }` or `{ all: true }`. An empty prefix is an error
   * @throws CONFLICT if `expectedModRevision` does not hold; FENCED if the `fence` is lost.
   * @example
   * const { count } = await client.delete({ prefix: 'sessions/' });
   */
  delete(keys: Keys, options?: DeleteOptions): Promise<DeleteResult> {
    return this.#caller.write(methods.delete, () => {
      const read = takes.delete.options(options);
      const { prevKv, expectedModRevision: expectModRevision, fence } = read;
      const request = { ...takes.delete.keys(keys), prevKv, expectModRevision, fence };
      return { request, options: read, result: wasDeleted };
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
    const txn = this.#fenceOrigins.tiedIn(takes.txn.transaction(transaction));
    const request = { ...txn, fence: read.fence };
    // A read-only transaction needs no log entry, so it is sent as a read.
    if (isReadOnly(txn)) return wasTransaction(await this.#caller.ask(methods.txn, request, read));
    return await this.#caller.write(methods.txn, () => ({
      request: { ...request, ...idempotencyOf(read) },
      options: read,
      result: (response) => {
        this.#fenceOrigins.acceptedIn(txn, response, response.index);
        return wasTransaction(response);
      },
    }));
  }

  /**
   * Deletes the history before a revision.
   * @param revision the oldest revision that stays readable
   * @throws COMPACTED if the history is already compacted up to there; FUTURE_REVISION.
   * @example
   * const { revision } = await client.put('config/colour', 'blue');
   * await client.compact(revision);
   */
  compact(revision: number, options?: CallOptions): Promise<CompactResult> {
    return this.#caller.write(methods.compact, () => {
      const request = { revision: takes.compact.revision(revision) };
      return { request, options: takes.compact.options(options), result: (done) => done };
    });
  }

  /** Raises the store's revision far above a revision of etcd, for `quorate mirror`. @internal */
  skipRevisions(revision: number, options?: CallOptions): Promise<CompactResult> {
    return this.#caller.write(methods.skipRevisions, () => {
      return {
        request: { revision },
        options: takes.compact.options(options),
        result: (done) => done,
      };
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
    const { revision, progressMillis, signal } = read;
    const request = watchRequest(read);
    const plan = { request, revision, progressMillis, signal };
    if (read.initial) return this.#initialWatch(plan, null);
    this.#caller.begin();
    return this.#caller.core.watches.start(plan);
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
    const plan = { request, revision: 0, progressMillis: 0, signal };
    return await liveMapOf(this.#initialWatch(plan, { timeoutMillis }));
  }

  #initialWatch(plan: WatchPlan, first: WatchedKeys['first']): Watch {
    const { key, prefix, end } = plan.request;
    const read: WatchedKeys['read'] = async (limits) => {
      const { revision } = await this.txn({}, limits);
      const all = { key, prefix, end, revision };
      return { revision, pairs: this.#pages(all, takes.range.options(limits)) };
    };
    this.#caller.begin();
    return new InitialWatch({ caller: this.#caller, plan, first, read });
  }

  async *#pages(
    first: Writable<v1.GetRequest>,
    how: AskOptions,
  ): AsyncGenerator<KeyValue, void, undefined> {
    let request: Writable<v1.GetRequest> = { ...first, noCount: true };
    let cluster: string | null = null;
    for (;;) {
      const page = await this.#range(request, how);
      cluster ??= this.#caller.core.binding.clusterId;
      if (cluster !== this.#caller.core.binding.clusterId) {
        // In another cluster, the same revision may be another state.
        const message = `revision ${request.revision} belongs to the former cluster ${cluster}`;
        throw new QuorateError('COMPACTED', `${message}: start again`);
      }
      // The last key is copied, because the program may change the keys that it gets.
      const after = page.keys.at(-1)?.key.slice();
      yield* page.keys;
      const { limit = 0, revision = 0, sortBy = 'key' } = request;
      if (!page.more || after === undefined || limit === page.keys.length) return;
      if (sortBy !== 'key') {
        const message = 'keys that are not sorted by key must fit one reply: give a limit';
        throw new QuorateError('TOO_LARGE', message);
      }
      // Later pages are read at the revision of the first page, so that all show one state.
      const rest = { after, limit: limit && limit - page.keys.length };
      request = { ...request, ...rest, revision: revision || page.revision };
    }
  }

  async #range(request: Writable<v1.GetRequest>, how: AskOptions): Promise<RangeRead> {
    const found = await this.#caller.ask(
      methods.get,
      { bytesMax: keyAnswerBytesMax, ...request },
      how,
    );
    const { keys, more, count, currentRevision: revision } = found;
    return { keys: keys.map(keyValueOf), more, count, revision };
  }
}

/** The checked options of a watch. @internal */
type WatchArguments = Omit<ReturnType<typeof takes.watch.options>, 'progressMillis' | 'signal'>;

/** The request of a watch, without its revision. @internal */
export function watchRequest(options: WatchArguments): Writable<v1.WatchRequest> {
  const { key: one, prefix: begin, from, to, revision, only, previous } = options;
  const ways = [one, begin, from ?? to].filter((way) => way !== undefined);
  if (ways.length !== 1) throw wrong('a watch is of a key, a prefix, or from a key on');
  if (options.initial && (revision !== 0 || only !== undefined)) {
    throw wrong('cannot be combined with revision or only', 'initial');
  }
  const how = { only: only ?? '', previous };
  if (one !== undefined) return { key: one, ...how };
  return { ...(begin ? keysWith(begin) : keysFrom(from ?? new Uint8Array(0), to)), ...how };
}

function idempotencyOf({
  idempotencyKey,
  idempotencyMillis,
}: {
  readonly idempotencyKey: string | undefined;
  readonly idempotencyMillis: number;
}) {
  return idempotencyKey === undefined ? {} : { idempotencyKey, idempotencyMillis };
}

function wasPut(response: v1.PutResponse): PutResult {
  const { revision, index, term, createRevision, version, prevKv } = response;
  return { revision, index, term, createRevision, version, prevKv: prevKv && keyValueOf(prevKv) };
}

function wasDeleted({ revision, index, term, count, prevKvs }: v1.DeleteResponse): DeleteResult {
  return { revision, index, term, count, prevKvs: prevKvs.map(keyValueOf) };
}

function wasTransaction(response: Decoded<v1.TxnResponse>): TransactionResult {
  const { succeeded, results } = txnResultOf(response);
  return { succeeded, results, revision: response.revision };
}
