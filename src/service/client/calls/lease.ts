/**
 * Leases that a client keeps alive, with few requests for all of them. The client counts a lease's
 * time to live from before it sent the request, by its own monotonic clock, and takes 1% off. The
 * servers start to count later, so a lease lives there at least as long as the client assumes,
 * unless the two clocks differ by more than 1% (docs/reference/client.md).
 *
 * Invariant: a lease is lost once, at the latest when its time by this count has expired, even if
 * no server answers.
 */

import type { Clock, Timer } from '../../../core/base/clock.ts';
import { hasCode, QuorateError } from '../../../core/base/errors.ts';
import { formatLeaseId } from '../../model/lease-id.ts';
import { leasesPerCommandMax } from '../../model/limits.ts';
import type { LeaseGranted } from '../types/calls.ts';

/**
 * A lease is renewed each time this share of its time to live has passed, whether or not the last
 * renewal was answered.
 */
const keepaliveShare = 1 / 3;

/** How far the clocks of client and servers may drift apart, as a share of a time to live. */
const driftShare = 1 / 100;

/** How often leases are checked within the shortest time to live among them. */
const checksPerTtl = 20;
const checkMillisMax = 1000;

/** The calls that a `LeaseKeeper` makes through its client. */
export interface LeaseRequests {
  /**
   * Renews leases. Rejects if no answer comes within `ttlMillis`.
   * @returns the new time to live of each lease, milliseconds; 0 if it is gone
   */
  renew(
    leases: readonly number[],
    ttlMillis: number,
    signal: AbortSignal,
  ): Promise<readonly number[]>;
  revoke(lease: number): Promise<unknown>;
  /**
   * Called with true when leases begin to keep the process alive, and with false when none does.
   */
  held(isHeld: boolean): void;
}

/** A lease that is renewed until it is revoked or lost. Until then it keeps the process alive. */
export class Lease {
  readonly id: number;
  /** How long the lease lasts without a renewal, milliseconds. */
  readonly ttlMillis: number;
  /**
   * Aborted when the lease is lost, or may be lost; the servers delete the keys of a lost lease.
   * The reason is a `QuorateError` with LEASE_NOT_FOUND. `revoke` does not abort this signal.
   */
  readonly signal: AbortSignal;
  readonly #keeper: LeaseKeeper;
  readonly #lost = new AbortController();
  /** The lease certainly exists until this time, monotonic milliseconds. */
  #endsAt: number;
  /**
   * When the next renewal is due, monotonic milliseconds. Only `LeaseKeeper` uses this.
   * @internal
   */
  renewAt: number;
  /**
   * Why the last renewal has failed; null: it has not. Only `LeaseKeeper` uses this.
   * @internal
   */
  failure: string | null = null;
  #isRevoked = false;

  /** @param sentAt when the grant or the last renewal was sent, monotonic milliseconds */
  constructor(keeper: LeaseKeeper, granted: LeaseGranted, sentAt: number) {
    this.id = granted.id;
    this.ttlMillis = granted.ttlMillis;
    this.signal = this.#lost.signal;
    this.#keeper = keeper;
    this.#endsAt = sentAt + granted.ttlMillis * (1 - driftShare);
    this.renewAt = sentAt + granted.ttlMillis * keepaliveShare;
  }

  /**
   * How long the lease exists at least, whatever happens, milliseconds; 0: the lease is lost, or
   * may be lost. Also correct right after a suspended process continues.
   */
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

  /**
   * Revokes the lease and deletes its keys, also if it is lost: the servers may still have it. If
   * the call fails, repeat it; after a success, it has no effect. A lost lease with an `id` of your
   * choice is left to expire, because another client may have that id by now.
   */
  async revoke(): Promise<void> {
    if (!this.#isRevoked && !this.#keeper.isOwn(this)) return;
    this.#isRevoked = true;
    await this.#keeper.revoke(this);
  }

  /** Same as `revoke`, at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.revoke();
  }

  /**
   * Extends the lease after a successful renewal. Only `LeaseKeeper` calls this.
   * @param sentAt when the renewal was sent, monotonic milliseconds
   */
  renewed(sentAt: number): void {
    this.failure = null;
    this.#endsAt = Math.max(this.#endsAt, sentAt + this.ttlMillis * (1 - driftShare));
  }

  /** Marks the lease as lost, by aborting its `signal`. Only `LeaseKeeper` calls this. */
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
  /** The leases that keep the process alive: all on which `unref` was not called. */
  readonly #referenced = new Set<Lease>();
  /** Leases that are not renewed any more, but that the servers may still have. */
  readonly #leaving = new Set<number>();
  /**
   * Ids of leases whose grant is not confirmed yet. They are revoked too when the client closes.
   */
  readonly #expected = new Set<number>();
  /**
   * Leases whose id the program chose. Once such a lease is lost, another client may use its id.
   */
  readonly #reusable = new WeakSet<Lease>();
  /** The renewals in flight: the controller that aborts each one, and the leases that it renews. */
  readonly #renewals = new Map<AbortController, ReadonlySet<Lease>>();
  #checkTimer: Timer | null = null;
  /** When the next check of the leases is due, monotonic milliseconds. */
  #checkAt = 0;
  #isEnded = false;

  constructor(clock: Clock, requests: LeaseRequests) {
    this.#clock = clock;
    this.#requests = requests;
  }

  /** Keeps a newly granted lease alive. @param isChosen the client chose the id, not the cluster */
  keep(granted: LeaseGranted, sentAt: number, isChosen = false): Lease {
    const lease = new Lease(this, granted, sentAt);
    if (!this.#expected.delete(lease.id) && isChosen) this.#reusable.add(lease);
    this.#leases.add(lease);
    this.#leaving.delete(lease.id);
    this.ref(lease, true);
    this.#checkWithin(lease.ttlMillis / checksPerTtl);
    return lease;
  }

  /**
   * Registers a lease whose grant is not confirmed yet, so that closing the client revokes it. No
   * other client may use this id.
   * @returns a function that undoes the registration
   */
  expect(id: number): () => void {
    this.#expected.add(id);
    return () => void this.#expected.delete(id);
  }

  /** Sets whether a lease keeps the process alive. A lease that has ended never does. */
  ref(lease: Lease, isReferenced: boolean): void {
    const wasHeld = this.#referenced.size > 0;
    if (isReferenced && this.#leases.has(lease)) this.#referenced.add(lease);
    else this.#referenced.delete(lease);
    if (wasHeld !== this.#referenced.size > 0) this.#requests.held(!wasHeld);
  }

  /**
   * Whether the lease's id is certainly not that of another client's lease, and so safe to revoke.
   */
  isOwn(lease: Lease): boolean {
    return lease.remainingMillis > 0 || !this.#reusable.has(lease);
  }

  /** The current time, monotonic milliseconds. */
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

  /**
   * Stops all renewals, because the client closes.
   * @returns the ids of the leases to revoke: all that the servers may still have
   */
  end(): readonly number[] {
    this.#isEnded = true;
    this.#checkTimer?.cancel();
    const own = [...this.#leases].filter((lease) => this.isOwn(lease));
    const ids = [...this.#expected, ...this.#leaving, ...own.map(({ id }) => id)];
    this.loseAll('its client was closed');
    return ids;
  }

  /** Makes sure that the leases are checked within this time. */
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

  /**
   * Schedules the next check, at the latest for when a lease expires. A holder must notice the loss
   * of its lease before another client can get its lock.
   */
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
        // The servers may still have the lease, because they do not count the time of an outage. So
        // its id is kept for a later revocation.
        if (this.isOwn(lease)) this.#leaving.add(lease.id);
        this.#lose(lease, lease.failure ?? 'no server could renew it in time');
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
      // The renewal has failed. The next check sends another one, until the lease expires.
      (error: unknown) => {
        this.#renewals.delete(renewal);
        const isRefused = error instanceof QuorateError && error.retry === 'never';
        for (const lease of due) {
          lease.renewAt = sentAt;
          lease.failure = isRefused ? `its renewal was refused (${error.message})` : null;
        }
      },
    );
  }

  #lose(lease: Lease, why: string): void {
    this.#drop(lease);
    // Pending renewals are aborted. One that arrived after an outage would extend a lock that has
    // no holder any more.
    for (const [renewal, leases] of this.#renewals) {
      if (leases.has(lease) && this.#renewals.delete(renewal)) renewal.abort();
    }
    lease.lose(why);
  }

  /** Stops renewing a lease. @returns false if the lease was not being renewed. */
  #drop(lease: Lease): boolean {
    this.ref(lease, false);
    return this.#leases.delete(lease);
  }
}
