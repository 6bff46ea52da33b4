/**
 * The queue for a lock or an election. Each client has a sequential key in it, with a lease of its
 * own. The client with the first key holds the name. Each other client watches only the key right
 * before its own, so one that leaves wakes one. The number of a key is its holder's fencing token.
 *
 * With n holders, the first n keys hold the name, and each other client watches the n keys before
 * its own. These keys have `of-n/` before their number. A key is only created while the name has no
 * keys for another n, so all clients in a queue agree on it.
 *
 * Invariant: a client that is reported as a holder had fewer than n keys before its own in the log,
 * and its key still existed.
 * Source: the recipes of ZooKeeper; docs/adr/0032-locks.md.
 */

import type { Clock, Timer } from '../../base/clock.js';
import { type ErrorCode, QuorateError } from '../../base/errors.js';
import { sequentialKey } from '../../machine/commands/key-commands.js';
import type { ClientCore } from '../core.js';
import { AbortWatch, abortReason, FirstAbort } from '../support/abort.js';
import type { Leader } from '../types/calls.js';
import type { KeyCondition, Keys, RangeOptions, RangeRead } from '../types/key-shapes.js';
import { type CallLimits, remainingLimits } from './caller.js';
import type { Lease } from './lease.js';
import type { LeaseCalls } from './lease-calls.js';

/** What a queue works with. */
export interface LockQueueDeps {
  readonly client: LeaseCalls;
  readonly core: ClientCore;
}

/** The first place in a queue, which holds the name. */
export interface Standing {
  readonly key: string;
  readonly token: number;
  readonly lease: Lease;
}

/** How a place is taken and waited for. */
export interface LockQueueOptions extends CallLimits {
  readonly ttlMillis: number;
  /** Undefined: forever. */
  readonly waitMillis: number | undefined;
}

/** The keys right before a place at `revision`, as many as there are holders. */
interface Seen {
  readonly from: Uint8Array;
  /** The key of the place itself. */
  readonly to: Uint8Array;
  readonly revision: number;
}

/** A place in the queue when it was taken. */
interface Place extends Standing {
  /** Null: it holds the name. */
  readonly before: Seen | null;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** The queue of one name. */
export class LockQueue {
  readonly #name: string;
  readonly #holders: number;
  /** The beginning of the keys for this number of holders. */
  readonly #prefix: string;
  readonly #deps: LockQueueDeps;

  /** @param name the beginning of the keys of this name, and of no others */
  constructor(name: string, holders: number, deps: LockQueueDeps) {
    this.#name = name;
    this.#holders = holders;
    this.#prefix = holders === 1 ? name : `${name}of-${holders}/`;
    this.#deps = deps;
  }

  /**
   * Takes a place at the end and waits until it holds the name. If the place is lost meanwhile,
   * because no server answered for too long, it takes a new one.
   * @throws QuorateError LOCKED if this took too long. If aborted, the signal's reason. In both
   *   cases the place is given up.
   */
  async stand(value: Uint8Array, options: LockQueueOptions): Promise<Standing> {
    const patience = new Patience(this.#deps.core.clock, options);
    const { signal } = patience;
    try {
      let place = await this.#enter(value, options, signal);
      while (!(await this.#isFirst(place, signal))) {
        const enter = () => this.#enter(value, { ...options, signal }, signal);
        place = await this.#persist(enter, signal);
      }
      return place;
    } catch (error) {
      throw hasCode(error, 'LOCKED') ? await this.#locked() : error;
    } finally {
      patience.end();
    }
  }

  /** The holder of the first place; null if the queue is empty. */
  async first(options: Partial<CallLimits>): Promise<Leader | null> {
    const line = { prefix: this.#prefix };
    return leaderOf(await this.#deps.client.range(line, { ...options, limit: 1 }));
  }

  /** Yields the holder of the first place, now and whenever it or its value changes. */
  async *firsts(signal: AbortSignal | undefined): AsyncGenerator<Leader | null, void, undefined> {
    const line = { prefix: this.#prefix };
    let reported: Leader | null | undefined;
    for (;;) {
      const now = await this.#range(line, { signal, limit: 1 });
      if (!isReported(leaderOf(now), reported)) {
        reported = leaderOf(now);
        yield reported;
      }
      try {
        const revision = now.revision + 1;
        for await (const change of this.#deps.client.watch({ ...line, signal, revision })) {
          const own = reported?.key;
          // Changes behind the first place do not matter.
          if (own && !change.events.some(({ key }) => decoder.decode(key) === own)) continue;
          const then = { signal, limit: 1, revision: change.revision };
          const next = leaderOf(await this.#range(line, then));
          if (isReported(next, reported)) continue;
          reported = next;
          yield next;
        }
        return;
      } catch (error) {
        // The next revision was compacted: start again with the current state.
        if (!hasCode(error, 'COMPACTED')) throw error;
      }
    }
  }

  /** Takes a place at the end, within the time limit of `options`.
   * @param waiting aborted when the client no longer waits for the name */
  async #enter(value: Uint8Array, options: LockQueueOptions, waiting: AbortSignal): Promise<Place> {
    const limits = remainingLimits(this.#deps.core, options);
    let place = await this.#tryEnter(value, options, waiting);
    while (place === null) {
      place = await this.#tryEnter(value, { ...options, ...limits() }, waiting);
    }
    return place;
  }

  /** @returns null if it needs another lease: this one has expired, or its number is taken. */
  async #tryEnter(
    value: Uint8Array,
    options: LockQueueOptions,
    waiting: AbortSignal,
  ): Promise<Place | null> {
    const { client, core } = this.#deps;
    const { rng } = core;
    const { ttlMillis, timeoutMillis, signal } = options;
    const limits = { timeoutMillis, signal };
    // One of 2^52 numbers, chosen here: the key can use the lease before any server has answered.
    const id = (rng.uint32() % 2 ** 20) * 2 ** 32 + rng.uint32() + 1;
    // Both in one turn, for one round trip: the session keeps their order.
    const [leased, put] = await Promise.allSettled([
      client.lease({ ...limits, ttlMillis, id }),
      this.#put(value, id, limits),
    ]);
    if (leased.status === 'rejected') {
      const { reason } = leased;
      if (hasCode(reason, 'CONFLICT')) {
        // Another client has a lease with this number, and the key is now attached to it.
        if (put.status === 'fulfilled') await this.#deps.client.delete(put.value.key, limits);
        return null;
      }
      if (hasCode(reason, 'LEASE_NOT_FOUND')) return null;
      // If it was granted after all, nobody keeps it alive.
      this.#leave(() => client.revokeLease(id), waiting);
      throw reason;
    }
    const lease = leased.value;
    if (put.status === 'fulfilled' && lease.remainingMillis > 0) return { ...put.value, lease };
    this.#leave(() => lease.revoke(), waiting);
    if (put.status === 'fulfilled' || hasCode(put.reason, 'LEASE_NOT_FOUND')) return null;
    throw put.reason;
  }

  /** Gives up a place, without waiting for the answer. A lease outlasts an outage, so this is
   * repeated while the client waits: its next place would wait for the old one to expire. */
  #leave(revoke: () => Promise<unknown>, waiting: AbortSignal): void {
    this.#persist(revoke, waiting).catch(() => {});
  }

  async #put(value: Uint8Array, lease: number, limits: CallLimits): Promise<Omit<Place, 'lease'>> {
    const line = { prefix: this.#prefix };
    const own = { put: this.#prefix, value, lease, sequential: true };
    const last = { range: line, descending: true, limit: this.#holders + 1, keysOnly: true };
    const entering = { if: this.#agreement(), do: [own, last] };
    const { succeeded, results, revision } = await this.#deps.client.txn(entering, limits);
    if (!succeeded) {
      const message = `others use this lock with a number of holders other than ${this.#holders}`;
      throw new QuorateError('CONFLICT', `${message}: use the same number, or another name`);
    }
    const found = results[1]?.kind === 'range' ? results[1].keys : [];
    const key = decoder.decode(sequentialKey(encoder.encode(this.#prefix), revision));
    return { key, token: revision, before: this.#seen(found, revision) };
  }

  /** The conditions that the name has no keys for another number of holders. */
  #agreement(): readonly KeyCondition[] {
    const [name, own] = [this.#name, this.#prefix];
    const none = (from: string, to: string) => ({ keys: { from, to }, version: 0 });
    // A colon comes after all digits, and a tilde after all letters.
    const later = none(`${own}:`, `${name}~`);
    return own === name ? [later] : [none(name, own), later];
  }

  /** @param keys a place and those before it, descending. @returns null if it holds the name. */
  #seen(keys: RangeRead['keys'], revision: number): Seen | null {
    const [own, farthest] = [keys[0], keys[this.#holders]];
    return own && farthest ? { from: farthest.key, to: own.key, revision } : null;
  }

  /** Waits until a place holds the name. @returns false if it was lost before. */
  async #isFirst({ key, lease, before }: Place, patience: AbortSignal): Promise<boolean> {
    const either = new FirstAbort([patience, lease.signal]);
    const { signal } = either;
    try {
      for (let next = before; next !== null; next = await this.#before(key, signal)) {
        signal.throwIfAborted();
        await this.#gone(next, signal);
      }
      // The lease may have expired before the answer came.
      if (lease.remainingMillis > 0) return true;
      throw new QuorateError(
        'LEASE_NOT_FOUND',
        `"${key}" is first in the queue, but its lease has expired`,
      );
    } catch (error) {
      this.#leave(() => lease.revoke(), patience);
      const isLost = hasCode(error, 'LEASE_NOT_FOUND') && !this.#deps.core.isEnded;
      if (!isLost) throw error;
      patience.throwIfAborted();
      return false;
    } finally {
      either.stop();
    }
  }

  /** The keys right before `key` now. */
  async #before(key: string, signal: AbortSignal): Promise<Seen | null> {
    const upToOwn = { from: this.#prefix, to: `${key}\0` };
    const last = { descending: true, limit: this.#holders + 1, keysOnly: true, signal };
    const { keys, revision } = await this.#range(upToOwn, last);
    const [own] = keys;
    if (own !== undefined && decoder.decode(own.key) === key) return this.#seen(keys, revision);
    throw new QuorateError(
      'LEASE_NOT_FOUND',
      `"${key}" was deleted: the place in the queue is lost`,
    );
  }

  /** Waits until one of the keys is deleted, or may be. */
  async #gone({ from, to, revision }: Seen, signal: AbortSignal): Promise<void> {
    // Servers find the watches of a single key faster than those of a range.
    const keys = this.#holders === 1 ? { key: from } : { from, to };
    const deletion = { ...keys, revision: revision + 1, only: 'delete', signal } as const;
    try {
      for await (const _ of this.#deps.client.watch(deletion)) return;
    } catch (error) {
      // The revision was compacted: the caller reads the queue again anyway.
      if (!hasCode(error, 'COMPACTED')) throw error;
    }
  }

  async #range(keys: Keys, options: RangeOptions): Promise<RangeRead> {
    return await this.#persist(() => this.#deps.client.range(keys, options), options.signal);
  }

  /** Repeats a request until it is answered, refused for good or aborted. A client that waits for a
   * lock or observes does not give up because no server answers for a time. */
  async #persist<T>(ask: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    for (;;) {
      try {
        return await ask();
      } catch (error) {
        const isOver = signal?.aborted === true || this.#deps.core.isEnded;
        if (isOver || !(error instanceof QuorateError) || error.retry === 'never') throw error;
        // The other errors come after a delay. This one may come at once, every time.
        if (error.code === 'OVERLOADED') throw error;
      }
    }
  }

  async #locked(): Promise<QuorateError> {
    const holder = await this.first({}).catch(() => null);
    const name = holder === null ? '' : decoder.decode(holder.value);
    const why = name === '' ? 'it did not become free in time' : `it is held by ${name}`;
    return new QuorateError('LOCKED', `${why}: nothing was done`);
  }
}

/** The time that a client waits: until its signal is aborted, or `waitMillis` have passed. */
class Patience {
  readonly #stop = new AbortController();
  readonly #watch: AbortWatch | null = null;
  readonly #timer: Timer | null = null;

  constructor(clock: Clock, { signal, waitMillis }: LockQueueOptions) {
    if (signal?.aborted) this.#abort(signal);
    else if (signal) this.#watch = new AbortWatch(signal, () => this.#abort(signal));
    if (waitMillis === 0) this.#timeIsUp();
    else if (waitMillis !== undefined)
      this.#timer = clock.after(waitMillis, () => this.#timeIsUp());
  }

  get signal(): AbortSignal {
    return this.#stop.signal;
  }

  end(): void {
    this.#timer?.cancel();
    this.#watch?.stop();
    this.#stop.abort();
  }

  #abort(signal: AbortSignal): void {
    this.#stop.abort(abortReason(signal));
  }

  #timeIsUp(): void {
    this.#stop.abort(new QuorateError('LOCKED', 'it did not become free in time'));
  }
}

function leaderOf({ keys: [first] }: RangeRead): Leader | null {
  if (first === undefined) return null;
  const { key, value, createRevision: token, lease } = first;
  return { key: decoder.decode(key), token, value, lease };
}

function isReported(now: Leader | null, reported: Leader | null | undefined): boolean {
  if (now === null || !reported) return now === reported;
  const isSame = now.token === reported.token && now.value.length === reported.value.length;
  return isSame && now.value.every((byte, at) => byte === reported.value[at]);
}

function hasCode(error: unknown, code: ErrorCode): boolean {
  return error instanceof QuorateError && error.code === code;
}
