/**
 * The client's calls about locks and elections. Both use a queue under a name (lock-queue.ts). This
 * file turns names into keys, and defines what a holder gets.
 */

import { QuorateError } from '../../../core/base/errors.ts';
import { utf8Bytes } from '../../../core/base/text/utf8.ts';
import { methods } from '../../proto/client/api.ts';
import { leadershipTakes, takes } from '../arguments.ts';
import { LeaderFollow } from '../readers/follow.ts';
import { untilClosed } from '../readers/reader.ts';
import { holderOf } from '../support/messages.ts';
import type {
  CallOptions,
  Data,
  ElectOptions,
  Fence,
  HolderHandler,
  Leader,
  LockKindOptions,
  LockOptions,
  LockStatus,
  ObserveOptions,
  ReleaseOptions,
  WhileLeadingOptions,
  WhileLockedOptions,
} from '../types/calls.ts';
import { type Caller, remainingLimits } from './caller.ts';
import { runWhileHolding } from './holding-loop.ts';
import type { KeyCalls } from './key-calls.ts';
import type { Lease } from './lease.ts';
import { type Acquired, firstHolder, LockQueue, type LockQueueDeps } from './lock-queue.ts';

/** Calls about locks and elections. */
export class LockCalls {
  readonly #caller: Caller;
  readonly #deps: LockQueueDeps;
  readonly #closing: AbortSignal;

  /** @param closing aborted when the client is closed @internal */
  constructor(deps: LockQueueDeps, closing: AbortSignal) {
    this.#caller = deps.caller;
    this.#deps = deps;
    this.#closing = closing;
  }

  /**
   * Waits for a lock and holds it until it is released or lost. If it is lost, its `signal` is
   * aborted. The first to ask gets it first. With `holders`, it is a semaphore.
   * @param name 1 to 255 bytes, without `//` and without `/` at the end
   * @throws LOCKED after `waitMillis`; CONFLICT if others use another number of `holders`.
   * @example
   * const lock = await client.lock('backup', { waitMillis: 5000 });
   * try {
   *   await client.put('last-backup', 'monday', { fence: lock });
   * } finally {
   *   await lock.release();
   * }
   */
  async lock(name: string, options?: LockOptions): Promise<Lock> {
    const checked = takes.lock.name(name);
    const read = takes.lock.options(options);
    const queue = { name: checked, isElection: false, holders: read.holders };
    const value = read.value ?? utf8Bytes(this.#caller.core.processName);
    return new Lock(await new LockQueue(queue, this.#deps).acquire(value, read));
  }

  /**
   * Acquires a lock, runs a function while this client holds it, releases it, and repeats. In all
   * other respects like `whileLeading`.
   * @param name as for `lock`
   * @param handler runs each time this client has the lock
   * @example
   * await client.whileLocked('cleaner', async (lock) => {
   *   await client.delete('cache', { fence: lock });
   * });
   */
  async whileLocked(
    name: string,
    handler: HolderHandler<Lock>,
    options?: WhileLockedOptions,
  ): Promise<void> {
    takes.whileLocked.name(name);
    const run = takes.whileLocked.handler(handler as HolderHandler<unknown>);
    const { signal: stop, onError, ...rest } = takes.whileLocked.options(options);
    const acquire = (signal: AbortSignal) => this.lock(name, { ...rest, signal });
    this.#caller.begin();
    const stops = [stop, this.#closing];
    const loop = { acquire, handler: run, onError, stops, name: `whileLocked("${name}")` };
    await runWhileHolding(this.#caller.core, loop);
  }

  /**
   * Returns who holds a lock or leads an election, and who waits.
   * @param name of the lock or the election
   * @example
   * const { holders } = await client.lockStatus('backup');
   * for (const { value, token } of holders) console.log(new TextDecoder().decode(value), token);
   */
  async lockStatus(name: string, options?: LockKindOptions): Promise<LockStatus> {
    const { kind, ...limits } = takes.lockStatus.options(options);
    const request = { name: takes.lockStatus.name(name), kind };
    const how = { ...limits, consistency: 'linearizable' } as const;
    const { holders, waiters, more } = await this.#caller.ask(methods.getLock, request, how);
    return { holders: holders.map(holderOf), waiters: waiters.map(holderOf), more };
  }

  /**
   * Takes a lock or a leadership away from its holder, and returns that holder. The next in the
   * queue gets it at once, so only a fence keeps the former holder from writing.
   * @param name of the lock or the election
   * @throws NOT_FOUND if nobody holds it; FENCED if `token` is not that of a holder, or the holder
   *   has changed during the call; CONFLICT if several hold it and there is no `token`.
   * @example
   * const { token } = await client.releaseLock('backup');
   */
  async releaseLock(name: string, options?: ReleaseOptions): Promise<Leader> {
    const { kind, token, ...limits } = takes.releaseLock.options(options);
    const remaining = remainingLimits(this.#caller.core, limits);
    const { holders } = await this.lockStatus(name, { kind, ...limits });
    const holder = chosenHolder(holders, token);
    // The request names this holder's fencing token, so a repeat cannot release the next holder.
    const request = { key: utf8Bytes(holder.key), token: holder.token };
    const write = { request, options: remaining(), result: () => holder };
    return await this.#caller.write(methods.releaseLock, () => write);
  }

  /**
   * Campaigns in an election, and waits until this client is the leader. The client leads until it
   * resigns or loses the leadership. In all other respects like `lock`.
   * @param name of the election, with the rules for the name of a lock
   * @param value describes this leader to others
   * @throws LOCKED after `waitMillis`.
   * @example
   * const leadership = await client.elect('db', 'db1:5432');
   * leadership.signal.addEventListener('abort', () => console.log('no longer the leader'));
   */
  async elect(name: string, value: Data, options?: ElectOptions): Promise<Leadership> {
    const queue = new LockQueue(electionOf(takes.elect.name(name)), this.#deps);
    const own = takes.elect.value(value);
    const acquired = await queue.acquire(own, takes.elect.options(options));
    return new Leadership(acquired, this.#deps.keys);
  }

  /**
   * Campaigns, runs a function while this client leads, resigns when the function has ended, and
   * campaigns again. The call continues through outages and lost leaderships, and resolves when
   * `signal` is aborted or the client is closed.
   * @param name of the election
   * @param value describes this leader to others
   * @param handler gets the leadership, and a signal that is aborted when it must end
   * @throws what the handler throws, unless an outage or the loss of the leadership causes that.
   * @example
   * await client.whileLeading('scheduler', 'web-3', async (leadership, signal) => {
   *   while (!signal.aborted) await client.append('tick', { fence: leadership });
   * });
   */
  async whileLeading(
    name: string,
    value: Data,
    handler: HolderHandler<Leadership>,
    options?: WhileLeadingOptions,
  ): Promise<void> {
    takes.whileLeading.name(name);
    const own = takes.whileLeading.value(value);
    const run = takes.whileLeading.handler(handler as HolderHandler<unknown>);
    const { signal: stop, onError, ttlMillis } = takes.whileLeading.options(options);
    const acquire = (signal: AbortSignal) => this.elect(name, own, { ttlMillis, signal });
    this.#caller.begin();
    const stops = [stop, this.#closing];
    const loop = { acquire, handler: run, onError, stops, name: `whileLeading("${name}")` };
    await runWhileHolding(this.#caller.core, loop);
  }

  /**
   * Returns the current leader of an election; null if there is none.
   * @param name of the election
   * @example
   * const leader = await client.leader('db');
   * if (leader !== null) console.log(new TextDecoder().decode(leader.value));
   */
  async leader(name: string, options?: CallOptions): Promise<Leader | null> {
    const election = electionOf(takes.leader.name(name));
    return await firstHolder(this.#caller, election, takes.leader.options(options));
  }

  /**
   * Returns the current leader, and then each new leader or proclaimed value, until the loop ends;
   * null while there is no leader.
   * @param name of the election
   * @example
   * for await (const leader of client.observe('db')) console.log(leader?.token);
   */
  observe(name: string, options?: ObserveOptions): AsyncIterable<Leader | null> {
    const checked = takes.observe.name(name);
    const { signal } = takes.observe.options(options);
    this.#caller.begin();
    return untilClosed(this.#caller.core, this.#leaders(checked, signal));
  }

  /**
   * Yields the leaders of an election. The request is sent only when the program first iterates.
   */
  async *#leaders(name: string, signal: AbortSignal | undefined): AsyncIterable<Leader | null> {
    this.#caller.begin();
    yield* new LeaderFollow(name, signal, this.#caller.core);
  }
}

function electionOf(name: string) {
  return { name, isElection: true, holders: 1 };
}

/**
 * The holder that `releaseLock` releases: the one with this fencing token, or the only one.
 * @throws QuorateError as `releaseLock` does
 */
function chosenHolder(holders: readonly Leader[], token: number | undefined): Leader {
  if (token === undefined && holders.length > 1) {
    throw new QuorateError('CONFLICT', `it has ${holders.length} holders: give the token of one`);
  }
  const holder = holders.find((one) => token === undefined || one.token === token);
  if (holder !== undefined) return holder;
  if (token === undefined) throw new QuorateError('NOT_FOUND', 'nobody holds it: check the name');
  throw new QuorateError('FENCED', `token ${token} does not hold it: nothing was released`);
}

/** The common part of locks and leaderships. Each keeps the process alive while it is held. */
abstract class Holder implements Fence {
  /** The key that represents this lock or leadership. It is deleted when that ends. */
  readonly key: string;
  /** The fencing token: the revision at which `key` was created. Greater for every new holder. */
  readonly token: number;
  /**
   * Aborted when the lock or leadership is lost, or may be lost, also through `releaseLock`. The
   * reason is a `QuorateError` with LEASE_NOT_FOUND. Releasing or resigning does not abort the
   * signal.
   */
  readonly signal: AbortSignal;
  readonly #lease: Lease;
  readonly #stopWatching: () => void;

  /** @internal */
  constructor({ key, token, lease, signal, stopWatching }: Acquired) {
    this.key = key;
    this.token = token;
    this.signal = signal;
    this.#stopWatching = stopWatching;
    this.#lease = lease;
  }

  /**
   * How long the lock or leadership is held at least, whatever happens to this client or the
   * servers, milliseconds; 0: it is lost, or may be. Only an operator can end it sooner.
   */
  get remainingMillis(): number {
    return this.signal.aborted ? 0 : this.#lease.remainingMillis;
  }

  /**
   * Lets the process exit while it holds the lock or leadership. Others get that `ttlMillis` later.
   */
  unref(): this {
    this.#lease.unref();
    return this;
  }

  /** Undoes `unref`. */
  ref(): this {
    if (!this.signal.aborted) this.#lease.ref();
    return this;
  }

  /** Releases the lock or resigns, at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopWatching();
    await this.#lease.revoke();
  }
}

/** A lock that is held until it is released or lost. Use it as `fence` of the writes it
 * protects. */
export class Lock extends Holder {
  /**
   * Releases the lock for the next client in the queue. Repeating it has no effect. If the call
   * rejects, the lock is not kept alive any more, and is free when its lease has expired.
   */
  async release(): Promise<void> {
    await this[Symbol.asyncDispose]();
  }
}

/** A leadership that is held until it is resigned or lost. Use it as `fence` of the leader's
 * writes. */
export class Leadership extends Holder {
  readonly #keys: KeyCalls;

  /** Programs get a leadership from `client.elect`, and do not call this constructor. @internal */
  constructor(acquired: Acquired, keys: KeyCalls) {
    super(acquired);
    this.#keys = keys;
  }

  /** Replaces the value that observers see. Rejects with FENCED if this client leads no more. */
  async proclaim(value: Data, options?: CallOptions): Promise<void> {
    const limits = leadershipTakes.proclaim.options(options);
    const bytes = leadershipTakes.proclaim.value(value);
    await this.#keys.put(this.key, bytes, { ...limits, lease: 'keep', fence: this });
  }

  /** Gives up the leadership for the next candidate. Repeating it has no effect. */
  async resign(): Promise<void> {
    await this[Symbol.asyncDispose]();
  }
}
