/**
 * Waits for a lock or a leadership. Each waiter has a key in a queue that the servers keep
 * (api/quorate/methods/lock-methods.ts), under a lease of its own. If the client loses its place
 * in the queue, it joins again at the end.
 *
 * Invariant: a waiter is only reported as the holder while its lease is certainly valid. Source:
 * docs/adr/0021.
 */

import { hasCode, QuorateError } from '../../../core/base/errors.ts';
import { printable } from '../../../core/base/text/one-line.ts';
import { utf8Bytes } from '../../../core/base/text/utf8.ts';
import type * as v1 from '../../../proto/generated/quorate/v1/quorate.ts';
import { callOf, methods } from '../../proto/client/api.ts';
import { awaitCall } from '../readers/follow.ts';
import { FirstAbort } from '../support/abort.ts';
import { leaderOf } from '../support/messages.ts';
import type { CallOptions, Leader } from '../types/calls.ts';
import { type Caller, remainingLimits } from './caller.ts';
import type { KeyCalls } from './key-calls.ts';
import type { Lease, LeaseKeeper } from './lease.ts';
import type { LeaseCalls } from './lease-calls.ts';

/** The parts of the client that a `LockQueue` uses. */
export interface LockQueueDeps {
  readonly keys: KeyCalls;
  readonly leases: LeaseCalls;
  readonly keeper: LeaseKeeper;
  readonly caller: Caller;
}

/** What identifies the queue of a lock or an election. */
type QueueName = Pick<v1.QueueRequest, 'name' | 'isElection' | 'holders'>;

/** A lock or leadership that was acquired: its key, fencing token and lease. */
export interface Acquired extends Omit<Waiter, 'hasTurn'> {
  /** Aborted when the lease is lost, or the key is deleted. */
  readonly signal: AbortSignal;
  /**
   * Stops watching the holder's key. Call this before the holder itself deletes the key, or the
   * deletion would count as a loss.
   */
  readonly stopWatching: () => void;
}

/** The options of acquiring a lock or a leadership. */
export interface LockQueueOptions extends CallOptions {
  readonly ttlMillis: number;
  /** How long to wait for the lock, milliseconds; 0: not at all; undefined: forever. */
  readonly waitMillis: number | undefined;
}

/** This client's entry in the queue of a lock: its key, fencing token and lease. */
interface Waiter {
  readonly key: string;
  readonly token: number;
  readonly lease: Lease;
  /** True if the entry got the lock as soon as it joined the queue. */
  readonly hasTurn: boolean;
}

const decoder = new TextDecoder();
const notFreeText = 'it did not become free in time';
const releasedText = 'it is lost: someone else has released it, or its lease has ended';

/** Reads the first holder of a lock, or the leader of an election; null: there is none. */
export async function firstHolder(
  caller: Caller,
  { name, isElection, holders }: QueueName,
  limits: CallOptions,
): Promise<Leader | null> {
  const request = { name, lockHolders: isElection ? 0 : holders };
  const how = { ...limits, consistency: 'linearizable' } as const;
  return leaderOf(await caller.ask(methods.getLeader, request, how));
}

/** Acquires one lock or leadership, by waiting in its queue. */
export class LockQueue {
  readonly #name: QueueName;
  readonly #deps: LockQueueDeps;

  constructor(name: QueueName, deps: LockQueueDeps) {
    this.#name = name;
    this.#deps = deps;
  }

  /**
   * Joins the queue, and waits until this client holds the lock. If the place in the queue is lost
   * meanwhile, because no server answered for too long, the client joins again.
   * @throws QuorateError LOCKED after `waitMillis`. If aborted, the signal's reason. In both cases
   *   the client leaves the queue.
   */
  async acquire(value: Uint8Array, options: LockQueueOptions): Promise<Acquired> {
    const { waitMillis } = options;
    const waitLimit = new FirstAbort([options.signal]);
    const timeIsUp = () => waitLimit.abort(new QuorateError('LOCKED', notFreeText));
    if (waitMillis === 0) timeIsUp();
    const timer = waitMillis ? this.#deps.caller.core.clock.after(waitMillis, timeIsUp) : null;
    const { signal } = waitLimit;
    try {
      let waiter = await this.#enter(value, options, signal);
      while (!(await this.#isFirst(waiter, signal))) {
        const enter = () => this.#enter(value, { ...options, signal }, signal);
        waiter = await this.#persist(enter, signal);
      }
      return this.#watched(waiter);
    } catch (error) {
      throw hasCode(error, 'LOCKED') ? await this.#locked() : error;
    } finally {
      timer?.cancel();
      waitLimit.stop();
      waitLimit.abort();
    }
  }

  /**
   * Joins the queue at its end, within the time limit of `options`.
   * @param waiting aborted when the client no longer waits for the lock
   */
  async #enter(
    value: Uint8Array,
    options: LockQueueOptions,
    waiting: AbortSignal,
  ): Promise<Waiter> {
    const limits = remainingLimits(this.#deps.caller.core, options);
    let waiter = await this.#tryEnter(value, options, waiting);
    while (waiter === null) {
      waiter = await this.#tryEnter(value, { ...options, ...limits() }, waiting);
    }
    return waiter;
  }

  /**
   * One attempt to join the queue, under a new lease.
   * @returns null if another attempt is needed: the lease has expired, or its id is taken
   */
  async #tryEnter(
    value: Uint8Array,
    options: LockQueueOptions,
    waiting: AbortSignal,
  ): Promise<Waiter | null> {
    const { keys, leases, keeper, caller } = this.#deps;
    const { rng } = caller.core;
    const { ttlMillis, timeoutMillis, signal } = options;
    const limits = { timeoutMillis, signal };
    // The client picks one of 2^52 lease ids itself, so that its key can use the lease before any
    // server has answered.
    const id = (rng.uint32() % 2 ** 20) * 2 ** 32 + rng.uint32() + 1;
    const forget = keeper.expect(id);
    // Grant and key are sent together, which saves a round trip. The session keeps their order.
    const [leased, put] = await Promise.allSettled([
      leases.lease({ ...limits, ttlMillis, id }),
      this.#put(value, id, limits),
    ]);
    if (leased.status === 'rejected') {
      const { reason } = leased;
      const isTaken = hasCode(reason, 'CONFLICT');
      if (isTaken || hasCode(reason, 'LEASE_NOT_FOUND')) {
        forget();
        // Another client has a lease with this number, and the key is now attached to it.
        if (isTaken && put.status === 'fulfilled') await keys.delete(put.value.key, limits);
        return null;
      }
      // The lease may have been granted despite the error. Nobody would renew it, and its key would
      // block the queue until it expires.
      this.#leave(() => leases.revokeLease(id), waiting, forget);
      throw reason;
    }
    const lease = leased.value;
    if (put.status === 'fulfilled' && lease.remainingMillis > 0) return { ...put.value, lease };
    this.#leave(() => lease.revoke(), waiting);
    if (put.status === 'fulfilled' || hasCode(put.reason, 'LEASE_NOT_FOUND')) return null;
    throw put.reason;
  }

  /**
   * Leaves the queue by revoking the lease, without waiting for the answer. A lease outlasts an
   * outage, so the revocation is repeated while the client waits for the lock. Otherwise the
   * client's next entry in the queue would wait for its old entry to expire.
   */
  #leave(revoke: () => Promise<unknown>, waiting: AbortSignal, ended = () => {}): void {
    this.#persist(revoke, waiting).then(ended, ended);
  }

  /** Adds a key at the end of the queue, as a write of the client's session. */
  async #put(
    value: Uint8Array,
    lease: number,
    limits: CallOptions,
  ): Promise<Omit<Waiter, 'lease'>> {
    const request = { ...this.#name, value, lease: String(lease) };
    const write = { request, options: limits, result: (done: v1.JoinQueueResponse) => done };
    const { position, hasTurn } = await this.#deps.caller.write(methods.joinQueue, () => write);
    return { key: decoder.decode(position?.key), token: position?.token ?? 0, hasTurn };
  }

  /** Waits until a waiter holds the lock. @returns false if its lease was lost before. */
  async #isFirst({ key, token, lease, hasTurn }: Waiter, waitLimit: AbortSignal): Promise<boolean> {
    const either = new FirstAbort([waitLimit, lease.signal]);
    const { signal } = either;
    try {
      if (!hasTurn) await this.#turn(token, signal);
      // The lease may have expired before the answer came, and another client may hold the lock.
      if (lease.remainingMillis > 0) return true;
      throw new QuorateError(
        'LEASE_NOT_FOUND',
        `"${key}" is first in the queue, but its lease has expired`,
      );
    } catch (error) {
      this.#leave(() => lease.revoke(), waitLimit);
      const isLost = hasCode(error, 'LEASE_NOT_FOUND') && !this.#deps.caller.core.isEnded;
      if (!isLost) throw error;
      waitLimit.throwIfAborted();
      return false;
    } finally {
      either.stop();
    }
  }

  /** Waits until the servers say that the waiter with this fencing token holds the lock. */
  #turn(token: number, signal: AbortSignal): Promise<void> {
    const { core } = this.#deps.caller;
    const call = callOf(methods.awaitTurn, { ...this.#name, position: { token } });
    core.startTicking();
    return new Promise((resolve, reject) => {
      awaitCall(core, call, (error) => (error === undefined ? resolve() : reject(error)), {
        signal,
      });
    });
  }

  /** Watches the key of a holder, because someone else may delete it while the lease lives on. */
  #watched({ key, token, lease }: Waiter): Acquired {
    const { core } = this.#deps.caller;
    const lost = new FirstAbort([lease.signal]);
    let cancel = (): void => {};
    const released = (): void => {
      // The lease is not revoked here, because it may have other keys. It only stops keeping the
      // process alive, and ends when the program releases the lock.
      lease.unref();
      lost.abort(new QuorateError('LEASE_NOT_FOUND', releasedText));
    };
    const watch = (): void => {
      if (lease.remainingMillis === 0) return;
      const call = callOf(methods.awaitRelease, { key: utf8Bytes(key), token });
      core.startTicking();
      const ended = (error: unknown) => (error ? readLater(error) : released());
      cancel = awaitCall(core, call, ended, { isInBackground: true });
    };
    // The server may reject the wait, for example at its limit of watches. Then the key is read
    // after a pause, so that a deletion is still noticed.
    const readLater = (error: unknown): void => {
      if (error instanceof QuorateError) core.refusals.note(lease, `the watch of "${key}"`, error);
      const seen = (found: unknown) => (!found && lease.remainingMillis > 0 ? released() : watch());
      const timer = core.clock.after(lease.ttlMillis / 3, () => {
        this.#deps.keys.get(key).then(seen, watch);
      });
      cancel = () => timer.cancel();
    };
    watch();
    lease.signal.addEventListener('abort', () => cancel());
    return { key, token, lease, signal: lost.signal, stopWatching: () => cancel() };
  }

  /** Repeats a request until it is answered, rejected for good or aborted. A client that waits for
   * a lock does not give up because no server answers for a time. */
  async #persist<T>(ask: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const { core } = this.#deps.caller;
    for (;;) {
      try {
        return await ask();
      } catch (error) {
        const isClosed = signal.aborted || core.isEnded;
        if (isClosed || !(error instanceof QuorateError) || error.retry === 'never') throw error;
        // OVERLOADED may come at once, every time, so repeating the request would spin. The other
        // errors come after a delay.
        if (error.code === 'OVERLOADED') throw error;
        core.refusals.note(ask, `the wait for "${this.#name.name}"`, error);
      }
    }
  }

  async #locked(): Promise<QuorateError> {
    const holder = await firstHolder(this.#deps.caller, this.#name, {}).catch(() => null);
    const name = holder === null ? '' : decoder.decode(holder.value);
    const why = name === '' ? notFreeText : `it is held by ${printable(name)}`;
    return new QuorateError('LOCKED', `${why}: nothing was done`);
  }
}
