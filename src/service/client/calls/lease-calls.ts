/**
 * The client's calls about leases. Grants and revocations go through the session, so that each is
 * done once. Keepalives do not, because repeating them is harmless.
 */

import { QuorateError } from '../../../core/base/errors.ts';
import { type LeaseId, leaseIdOf64 } from '../../model/lease-id.ts';
import { methods } from '../../proto/client/api.ts';
import { takes } from '../arguments.ts';
import type {
  CallOptions,
  LeaseGranted,
  LeaseListOptions,
  LeaseOptions,
  LeaseReadOptions,
  LeaseRevoked,
  LeaseStatus,
  LeasesResult,
} from '../types/calls.ts';
import { type Caller, remainingLimits } from './caller.ts';
import type { Lease, LeaseKeeper } from './lease.ts';

/**
 * If a grant took more than this share of the lease's time to live, for example during an election,
 * the lease is renewed before the program gets it.
 */
const lateShare = 1 / 2;

/** Calls about leases. */
export class LeaseCalls {
  readonly #caller: Caller;
  readonly #keeper: LeaseKeeper;

  /** @internal */
  constructor(caller: Caller, keeper: LeaseKeeper) {
    this.#caller = caller;
    this.#keeper = keeper;
  }

  /**
   * Grants a lease and keeps it alive until it is revoked or lost. If it is lost, its `signal` is
   * aborted.
   * @throws CONFLICT if `id` is taken; LEASE_NOT_FOUND if the lease with that id expired before the
   *   answer arrived.
   * @example
   * const lease = await client.lease({ ttlMillis: 10_000 });
   * await client.put('workers/a', 'ready', { lease });
   * await lease.revoke();
   */
  async lease(options?: LeaseOptions): Promise<Lease> {
    const read = takes.grantLease.options(options);
    const { clock } = this.#caller.core;
    const limits = remainingLimits(this.#caller.core, read);
    let sentAt = clock.monotonicMillis();
    const granted = await this.grantLease(read);
    while (clock.monotonicMillis() - sentAt > granted.ttlMillis * lateShare) {
      sentAt = clock.monotonicMillis();
      const [ttlMillis] = await this.renewLeases([granted.id], limits());
      if (ttlMillis !== 0) continue;
      // The lease has expired. If the caller chose its id, the caller may already have attached
      // keys to it. Those keys are gone, and a silent new grant would hide that.
      if (read.id === undefined) return await this.lease({ ...read, ...limits() });
      const message = `lease ${granted.id} expired before the client received it: grant it again`;
      throw new QuorateError('LEASE_NOT_FOUND', message);
    }
    return this.#keeper.keep(granted, sentAt, read.id !== undefined);
  }

  /**
   * Grants a lease, but does not keep it alive.
   * @throws CONFLICT if `id` is taken.
   * @example
   * const { id } = await client.grantLease({ ttlMillis: 60_000 });
   * await client.put('sessions/17', 'ann', { lease: id });
   */
  grantLease(options?: LeaseOptions): Promise<LeaseGranted> {
    return this.#caller.write(methods.grantLease, () => {
      const read = takes.grantLease.options(options);
      const request = { lease: String(read.id ?? 0), ttlMillis: read.ttlMillis };
      // The id in the response is the one that the client asked for, or else one that the state
      // machine chose.
      return {
        request,
        options: read,
        result: ({ lease, ttlMillis }) => ({ id: Number(lease), ttlMillis }),
      };
    });
  }

  /** Grants a lease of etcd, whose id may have 64 bits, for `quorate mirror`. @internal */
  copyLease(lease: LeaseId, ttlMillis: number, options?: CallOptions): Promise<unknown> {
    return this.#caller.write(methods.grantLease, () => {
      const request = { lease: String(lease), ttlMillis };
      return { request, options: takes.revokeLease.options(options), result: (done) => done };
    });
  }

  /**
   * Revokes a lease and deletes its keys in one revision.
   * @param lease the id of the lease
   * @throws LEASE_NOT_FOUND.
   * @example
   * const { id } = await client.grantLease();
   * const { keys } = await client.revokeLease(id);
   */
  revokeLease(lease: LeaseId, options?: CallOptions): Promise<LeaseRevoked> {
    return this.#caller.write(methods.revokeLease, () => {
      const request = { lease: String(takes.revokeLease.lease(lease)) };
      return { request, options: takes.revokeLease.options(options), result: (done) => done };
    });
  }

  /**
   * Renews leases.
   * @param leases the ids of the leases
   * @returns the time to live of each, milliseconds; 0 if it has ended
   * @example
   * const { id } = await client.grantLease();
   * const [ttlMillis] = await client.renewLeases([id]);
   */
  async renewLeases(leases: readonly LeaseId[], options?: CallOptions): Promise<readonly number[]> {
    const { renewLeases } = takes;
    const request = { leases: renewLeases.leases(leases).map(String) };
    return (await this.#caller.ask(methods.renewLeases, request, renewLeases.options(options)))
      .ttlMillis;
  }

  /**
   * Returns the remaining time of a lease, and its keys.
   * @param lease the id of the lease
   * @throws LEASE_NOT_FOUND.
   * @example
   * const { id } = await client.grantLease();
   * console.log(await client.leaseStatus(id, { withKeys: true }));
   */
  async leaseStatus(lease: LeaseId, options?: LeaseReadOptions): Promise<LeaseStatus> {
    const id = takes.leaseStatus.lease(lease);
    const read = takes.leaseStatus.options(options);
    return {
      id,
      ...(await this.#caller.ask(methods.getLease, { ...read, lease: String(id) }, read)),
    };
  }

  /**
   * Lists the ids of leases, in ascending order.
   * @example
   * const { leases, more } = await client.leases({ limit: 100 });
   */
  async leases(options?: LeaseListOptions): Promise<LeasesResult> {
    const read = takes.leases.options(options);
    const request = { ...read, after: String(read.after) };
    const { leases, more } = await this.#caller.ask(methods.listLeases, request, read);
    return { leases: leases.map(leaseIdOf64), more };
  }
}
