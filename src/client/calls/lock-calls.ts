/**
 * The client's calls about locks and elections. Both use a queue under a name (lock-queue.ts). This
 * file turns names into keys, and defines what a holder gets.
 */

import { methods } from '../../wire/client/api.js';
import { leadershipTakes, takes } from '../arguments.js';
import { untilClosed } from '../readers/reader.js';
import { leaderOf } from '../support/messages.js';
import type {
  CallOptions,
  Data,
  ElectOptions,
  Fence,
  Leader,
  LockOptions,
  ObserveOptions,
} from '../types/calls.js';
import type { Caller, CallLimits } from './caller.js';
import type { KeyCalls } from './key-calls.js';
import type { Lease } from './lease.js';
import type { LeaseCalls } from './lease-calls.js';
import { LockQueue, type QueueName, type Standing } from './lock-queue.js';

/** Calls about locks and elections. */
export class LockCalls {
  readonly #caller: Caller;
  readonly #keys: KeyCalls;
  readonly #leases: LeaseCalls;

  /** @internal */
  constructor(caller: Caller, keys: KeyCalls, leases: LeaseCalls) {
    this.#caller = caller;
    this.#keys = keys;
    this.#leases = leases;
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
    const line = this.#line({ name: checked, isElection: false, holders: read.holders });
    return new Lock(await line.stand(read.value, read));
  }

  /**
   * Campaigns, and leads until it resigns or loses the leadership. Otherwise like `lock`.
   * @param name of the election, with the rules for the name of a lock
   * @param value describes this leader to others
   * @throws LOCKED after `waitMillis`.
   * @example
   * const leadership = await client.elect('db', 'db1:5432');
   * leadership.signal.addEventListener('abort', () => console.log('no longer the leader'));
   */
  async elect(name: string, value: Data, options?: ElectOptions): Promise<Leadership> {
    const line = this.#line({ name: takes.elect.name(name), isElection: true, holders: 1 });
    const own = takes.elect.value(value);
    const standing = await line.stand(own, takes.elect.options(options));
    return new Leadership(standing, this.#keys);
  }

  /**
   * Returns the current leader of an election; null if there is none.
   * @param name of the election
   * @example
   * const leader = await client.leader('db');
   * if (leader !== null) console.log(new TextDecoder().decode(leader.value));
   */
  async leader(name: string, options?: CallOptions): Promise<Leader | null> {
    return await this.#first(takes.leader.name(name), 0, takes.leader.options(options));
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

  /** It begins when the program first reads. */
  async *#leaders(name: string, signal: AbortSignal | undefined): AsyncIterable<Leader | null> {
    this.#caller.begin();
    yield* this.#caller.core.follows.startLeader(name, signal);
  }

  /** @param lockHolders 0: the name is that of an election */
  async #first(name: string, lockHolders: number, limits: CallLimits): Promise<Leader | null> {
    const how = { ...limits, consistency: 'linearizable' } as const;
    return leaderOf(await this.#caller.ask(methods.getLeader, { name, lockHolders }, how));
  }

  #line(queue: QueueName): LockQueue {
    const usual = { timeoutMillis: undefined, signal: undefined };
    return new LockQueue(queue, {
      keys: this.#keys,
      leases: this.#leases,
      core: this.#caller.core,
      join: (request, options) =>
        this.#caller.write(methods.joinQueue, () => ({ request, options, result: (done) => done })),
      first: () => this.#first(queue.name, queue.isElection ? 0 : queue.holders, usual),
    });
  }
}

/** The common part of locks and leaderships. Each keeps the process alive while it is held. */
abstract class Holder implements Fence {
  /** The key that represents it. It is deleted when the lock or leadership ends. */
  readonly key: string;
  /** The revision at which the key was created: greater for every new holder. */
  readonly token: number;
  /** Aborted when it is lost, or may be. The reason is a `QuorateError` with LEASE_NOT_FOUND.
   * Giving it up does not abort the signal. */
  readonly signal: AbortSignal;
  readonly #lease: Lease;

  /** @internal */
  constructor({ key, token, lease }: Standing) {
    this.key = key;
    this.token = token;
    this.signal = lease.signal;
    this.#lease = lease;
  }

  /** How long it is held at least, whatever happens to this client or the servers, milliseconds; 0:
   * it is lost, or may be. */
  get remainingMillis(): number {
    return this.#lease.remainingMillis;
  }

  /** Lets the process exit although it holds this. Others then get it after `ttlMillis`. */
  unref(): this {
    this.#lease.unref();
    return this;
  }

  /** Undoes `unref`. */
  ref(): this {
    this.#lease.ref();
    return this;
  }

  /** Gives it up, at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#lease.revoke();
  }
}

/** A lock that is held until it is released or lost. Use it as `fence` of the writes it
 * protects. */
export class Lock extends Holder {
  /** Releases the lock for the next client in the queue. Repeating it has no effect. If it rejects,
   * the lock is not kept alive any more, and is free when its lease has expired. */
  async release(): Promise<void> {
    await this[Symbol.asyncDispose]();
  }
}

/** A leadership that is held until it is resigned or lost. Use it as `fence` of the leader's
 * writes. */
export class Leadership extends Holder {
  readonly #keys: KeyCalls;

  /** For `client.elect`. @internal */
  constructor(standing: Standing, keys: KeyCalls) {
    super(standing);
    this.#keys = keys;
  }

  /** Replaces the value that observers see. Rejects with FENCED if this client leads no more. */
  async proclaim(value: Data, options?: CallOptions): Promise<void> {
    const { timeoutMillis, signal } = leadershipTakes.proclaim.options(options);
    const limits = { timeoutMillis, signal };
    const bytes = leadershipTakes.proclaim.value(value);
    await this.#keys.put(this.key, bytes, { ...limits, lease: 'keep', fence: this });
  }

  /** Gives up the leadership for the next candidate. Repeating it has no effect. */
  async resign(): Promise<void> {
    await this[Symbol.asyncDispose]();
  }
}
