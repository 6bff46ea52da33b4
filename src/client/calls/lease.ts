/**
 * Leases that a client keeps alive, with few requests for all of them. The client counts the time
 * to live from before its request, by its own monotonic clock, and takes 1% off. The servers count
 * from later, so a lease lives there at least as long as the client assumes, unless the two clocks
 * differ by more than 1% (docs/reference/client.md).
 *
 * Invariant: a lease is lost once, at the latest when its time by this count has expired, even if
 * no server answers.
 */

import type { Clock, Timer } from '../../base/clock.js';
import { hasCode, QuorateError } from '../../base/errors.js';
import { formatLeaseId } from '../../base/lease-id.js';
import { leasesPerCommandMax } from '../../base/limits.js';
import type { LeaseGranted } from '../types/calls.js';

/** A lease is renewed after each such share of its time to live, whether or not the last renewal
 * has its answer. */
const keepaliveShare = 1 / 3;

/** How much two monotonic clocks may differ during a time to live. */
const driftShare = 1 / 100;

/** Checks in the shortest time to live, and the longest time between two checks. */
const checksPerTtl = 20;
const checkMillisMax = 1000;

/** What a keeper needs of its client. */
export interface LeaseRequests {
  /** The new time to live of each, 0 if it is gone. Rejects if no answer comes within the
   * shortest of their times to live. */
  renew(
    leases: readonly number[],
    ttlMillis: number,
    signal: AbortSignal,
  ): Promise<readonly number[]>;
  revoke(lease: number): Promise<unknown>;
  /** Whether a lease keeps the process alive. Called when that changes. */
  held(isHeld: boolean): void;
}

/** A lease that is renewed until it is revoked or lost. Until then it keeps the process alive. */
export class Lease {
  readonly id: number;
  /** Time to live without its client, milliseconds. */
  readonly ttlMillis: number;
  /** Aborted when the lease is lost, or may be: its keys are deleted then. The reason is a
   * `QuorateError` with LEASE_NOT_FOUND. `revoke` does not abort it. */
  readonly signal: AbortSignal;
  readonly #keeper: LeaseKeeper;
  readonly #lost = new AbortController();
  /** Monotonic: until then the lease certainly exists. */
  #endsAt: number;
  /** For LeaseKeeper only: when its next renewal is due, monotonic. @internal */
  renewAt: number;
  #isRevoked = false;

  /** @param sentAt when the request was sent, monotonic. */
  constructor(keeper: LeaseKeeper, granted: LeaseGranted, sentAt: number) {
    this.id = granted.id;
    this.ttlMillis = granted.ttlMillis;
    this.signal = this.#lost.signal;
    this.#keeper = keeper;
    this.#endsAt = sentAt + granted.ttlMillis * (1 - driftShare);
    this.renewAt = sentAt + granted.ttlMillis * keepaliveShare;
  }

  /** How long the lease exists at least, whatever happens, milliseconds; 0: it is lost, or may be.
   * Also correct right after a suspended process continues. */
  get remainingMillis(): number {
    if (this.#isRevoked || this.signal.aborted) return 0;
    return Math.max(0, this.#endsAt - this.#keeper.now());
  }

  /** Lets the process exit although it has this lease. The lease then expires after `ttlMillis`. */
  unref(): this {
    this.#keeper.ref(this, false);
    return this;
  }

  /** Undoes `unref`. */
  ref(): this {
    this.#keeper.ref(this, true);
    return this;
  }

  /** Revokes the lease and deletes its keys, also if it is lost: the servers may still have it. If
   * that fails, repeat it; afterwards it has no effect. A lost lease with an `id` of your choice
   * is left to expire, because another client may have that id by now. */
  async revoke(): Promise<void> {
    if (!this.#isRevoked && !this.#keeper.isOwn(this)) return;
    this.#isRevoked = true;
    await this.#keeper.revoke(this);
  }

  /** Same as `revoke`, at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.revoke();
  }

  /** For LeaseKeeper only. @param sentAt when the successful keepalive was sent, monotonic. */
  renewed(sentAt: number): void {
    this.#endsAt = Math.max(this.#endsAt, sentAt + this.ttlMillis * (1 - driftShare));
  }

  /** For LeaseKeeper only. */
  lose(why: string): void {
    const message = `lease ${formatLeaseId(this.id)} is lost: ${why}`;
    this.#lost.abort(new QuorateError('LEASE_NOT_FOUND', message));
  }
}

/** Keeps all leases of one client alive. */
export class LeaseKeeper {
  readonly #clock: Clock;
  readonly #requests: LeaseRequests;
  readonly #leases = new Set<Lease>();
  /** Those of them that keep the process alive. */
  readonly #referenced = new Set<Lease>();
  /** Leases that are not renewed any more, but that the servers may still have. */
  readonly #leaving = new Set<number>();
  /** See `expect`. */
  readonly #expected = new Set<number>();
  /** Leases whose number the program chose. Once they are lost, it may be another client's. */
  readonly #reusable = new WeakSet<Lease>();
  /** The renewals without an answer, and their leases. */
  readonly #renewals = new Map<AbortController, ReadonlySet<Lease>>();
  #checkTimer: Timer | null = null;
  /** Monotonic: the time of the next check. */
  #checkAt = 0;
  #isEnded = false;

  constructor(clock: Clock, requests: LeaseRequests) {
    this.#clock = clock;
    this.#requests = requests;
  }

  /** Keeps a newly granted lease alive. @param isChosen its number was chosen by the client */
  keep(granted: LeaseGranted, sentAt: number, isChosen = false): Lease {
    const lease = new Lease(this, granted, sentAt);
    if (!this.#expected.delete(lease.id) && isChosen) this.#reusable.add(lease);
    this.#leases.add(lease);
    this.#leaving.delete(lease.id);
    this.ref(lease, true);
    this.#checkWithin(lease.ttlMillis / checksPerTtl);
    return lease;
  }

  /** Has a lease revoked at the end, although its grant is not confirmed. No other client may use
   * its number. @returns a function that undoes this */
  expect(id: number): () => void {
    this.#expected.add(id);
    return () => void this.#expected.delete(id);
  }

  /** Sets whether a lease keeps the process alive. One that has ended never does. */
  ref(lease: Lease, isReferenced: boolean): void {
    const wasHeld = this.#referenced.size > 0;
    if (isReferenced && this.#leases.has(lease)) this.#referenced.add(lease);
    else this.#referenced.delete(lease);
    if (wasHeld !== this.#referenced.size > 0) this.#requests.held(!wasHeld);
  }

  /** Whether no other client can have a lease with its number. */
  isOwn(lease: Lease): boolean {
    return lease.remainingMillis > 0 || !this.#reusable.has(lease);
  }

  /** Monotonic milliseconds. */
  now(): number {
    return this.#clock.monotonicMillis();
  }

  async revoke(lease: Lease): Promise<void> {
    if (!this.#drop(lease) && !this.#leaving.has(lease.id)) return;
    this.#leaving.add(lease.id);
    try {
      await this.#requests.revoke(lease.id);
    } catch (error) {
      if (!hasCode(error, 'LEASE_NOT_FOUND')) throw error;
    }
    this.#leaving.delete(lease.id);
  }

  /** Marks all leases as lost, because no server has them any more. */
  loseAll(why: string): void {
    for (const lease of [...this.#leases]) this.#lose(lease, why);
    this.#leaving.clear();
  }

  /** @returns the leases to revoke: all that the servers may still have. */
  end(): readonly number[] {
    this.#isEnded = true;
    this.#checkTimer?.cancel();
    const own = [...this.#leases].filter((lease) => this.isOwn(lease));
    const ids = [...this.#expected, ...this.#leaving, ...own.map(({ id }) => id)];
    this.loseAll('its client was closed');
    return ids;
  }

  /** Checks the leases after this time, or earlier. */
  #checkWithin(millis: number): void {
    if (this.#isEnded) return;
    const checkAt = this.now() + Math.min(millis, checkMillisMax);
    if (this.#checkTimer !== null && this.#checkAt <= checkAt) return;
    this.#checkTimer?.cancel();
    this.#checkAt = checkAt;
    this.#checkTimer = this.#clock.after(checkAt - this.now(), () => {
      this.#checkTimer = null;
      this.#checkAll();
      this.#scheduleCheck();
    });
  }

  /** Never later than a lease expires: its holder must notice the loss before another client can
   * get what it had. */
  #scheduleCheck(): void {
    if (this.#leases.size === 0) return;
    let wait = checkMillisMax;
    for (const { ttlMillis, remainingMillis } of this.#leases) {
      wait = Math.min(wait, ttlMillis / checksPerTtl, remainingMillis);
    }
    this.#checkWithin(Math.max(wait, 1));
  }

  #checkAll(): void {
    const now = this.now();
    let due: Lease[] = [];
    for (const lease of this.#leases) {
      if (lease.remainingMillis === 0) {
        // The servers may still have it: they do not count the time of an outage.
        if (this.isOwn(lease)) this.#leaving.add(lease.id);
        this.#lose(lease, 'no server could renew it in time');
      } else if (now >= lease.renewAt) due.push(lease);
      if (due.length < leasesPerCommandMax) continue;
      this.#renew(due);
      due = [];
    }
    if (due.length > 0) this.#renew(due);
  }

  #renew(due: readonly Lease[]): void {
    const sentAt = this.now();
    let ttlMillis = Number.POSITIVE_INFINITY;
    for (const lease of due) {
      lease.renewAt = sentAt + lease.ttlMillis * keepaliveShare;
      ttlMillis = Math.min(ttlMillis, lease.ttlMillis);
    }
    const ids = due.map(({ id }) => id);
    const renewal = new AbortController();
    this.#renewals.set(renewal, new Set(due));
    this.#requests.renew(ids, ttlMillis, renewal.signal).then(
      (ttls) => {
        this.#renewals.delete(renewal);
        for (const [at, lease] of due.entries()) {
          if (!this.#leases.has(lease)) continue;
          if (ttls[at] === 0) this.#lose(lease, 'it expired or was revoked');
          else lease.renewed(sentAt);
        }
      },
      // The next check tries again, until the lease expires.
      () => {
        this.#renewals.delete(renewal);
        for (const lease of due) lease.renewAt = sentAt;
      },
    );
  }

  #lose(lease: Lease, why: string): void {
    this.#drop(lease);
    // After an outage, a renewal would keep a lock that has no holder any more.
    for (const [renewal, leases] of this.#renewals) {
      if (leases.has(lease) && this.#renewals.delete(renewal)) renewal.abort();
    }
    lease.lose(why);
  }

  /** Stops keeping a lease. @returns false if it was not kept. */
  #drop(lease: Lease): boolean {
    this.ref(lease, false);
    return this.#leases.delete(lease);
  }
}
