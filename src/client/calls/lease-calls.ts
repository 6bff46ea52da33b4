/**
 * The client's calls about leases. Grants and revocations go through the session, so that each is
 * done once. Keepalives do not, because repeating them is harmless.
 */

import { QuorateError } from '../../base/errors.js';
import type { LeaseId } from '../../base/lease-id.js';
import { encodeCommand } from '../../wire/log/command-codec.js';
import { takes } from '../arguments.js';
import type { ClientCore } from '../core.js';
import type { DoneReply } from '../link/backlog.js';
import type {
  CallOptions,
  LeaseGranted,
  LeaseListOptions,
  LeaseOptions,
  LeaseReadOptions,
  LeaseRevoked,
  LeaseStatus,
  LeasesResult,
} from '../types/calls.js';
import { remainingLimits } from './caller.js';
import { KeyCalls } from './key-calls.js';
import { type Lease, LeaseKeeper } from './lease.js';

/** A lease whose grant took this share of its time to live, for example during an election, is
 * renewed before the program gets it. */
const lateShare = 1 / 2;

/** Calls about leases. */
export abstract class LeaseCalls extends KeyCalls {
  /** Keeps the leases of this client alive. @internal */
  protected readonly keeper: LeaseKeeper;

  /** @internal */
  constructor(core: ClientCore) {
    super(core);
    this.keeper = new LeaseKeeper(core.clock, {
      renew: (leases, timeoutMillis) => this.renewLeases(leases, { timeoutMillis }),
      revoke: (lease) => this.revokeLease(lease),
      held: (isHeld) => core.holdProcess(isHeld),
    });
    core.onMoved = ({ reason }) => this.keeper.loseAll(reason);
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
    const { clock } = this.core;
    const limits = remainingLimits(this.core, read);
    let sentAt = clock.monotonicMillis();
    const granted = await this.grantLease(read);
    while (clock.monotonicMillis() - sentAt > granted.ttlMillis * lateShare) {
      sentAt = clock.monotonicMillis();
      const [ttlMillis] = await this.renewLeases([granted.id], limits());
      if (ttlMillis !== 0) continue;
      // The caller may have attached keys to a number that it chose. They are gone.
      if (read.id === undefined) return await this.lease({ ...read, ...limits() });
      const message = `lease ${granted.id} expired before the client received it: grant it again`;
      throw new QuorateError('LEASE_NOT_FOUND', message);
    }
    return this.keeper.keep(granted, sentAt);
  }

  /**
   * Grants a lease, but does not keep it alive.
   * @throws CONFLICT if `id` is taken.
   * @example
   * const { id } = await client.grantLease({ ttlMillis: 60_000 });
   * await client.put('sessions/17', 'ann', { lease: id });
   */
  grantLease(options?: LeaseOptions): Promise<LeaseGranted> {
    return this.write(() => {
      const read = takes.grantLease.options(options);
      const order = { op: 'grantLease', lease: read.id ?? 0, ttlMillis: read.ttlMillis } as const;
      return { order, options: read, result: leaseGranted };
    });
  }

  /** Grants a lease of etcd, whose id may have 64 bits, for `quorate mirror`. @internal */
  copyLease(lease: LeaseId, ttlMillis: number, options?: CallOptions): Promise<unknown> {
    return this.write(() => {
      const order = { op: 'grantLease', lease, ttlMillis } as const;
      return { order, options: takes.revokeLease.options(options), result: (reply) => reply };
    });
  }

  /**
   * Revokes a lease and deletes its keys in one revision.
   * @param lease its id
   * @throws LEASE_NOT_FOUND.
   * @example
   * const { id } = await client.grantLease();
   * const { keys } = await client.revokeLease(id);
   */
  revokeLease(lease: LeaseId, options?: CallOptions): Promise<LeaseRevoked> {
    return this.write(() => {
      const order = { op: 'revokeLease', lease: takes.revokeLease.lease(lease) } as const;
      return { order, options: takes.revokeLease.options(options), result: leaseRevoked };
    });
  }

  /**
   * Renews leases.
   * @param leases their ids
   * @returns the time to live of each, milliseconds; 0 if it has ended
   * @example
   * const { id } = await client.grantLease();
   * const [ttlMillis] = await client.renewLeases([id]);
   */
  async renewLeases(leases: readonly LeaseId[], options?: CallOptions): Promise<readonly number[]> {
    const { renewLeases } = takes;
    const command = encodeCommand({ op: 'renewLeases', leases: renewLeases.leases(leases) });
    const question = { type: 'command', command } as const;
    const { reply } = await this.ask(question, 'commandReply', renewLeases.options(options));
    if (reply.kind === 'leasesRenewed') return reply.ttls;
    if (reply.kind === 'refused') throw QuorateError.from(reply.error);
    throw new QuorateError('BAD_REQUEST', `unexpected reply to a keepalive: "${reply.kind}"`);
  }

  /**
   * Returns the remaining time of a lease, and its keys.
   * @param lease its id
   * @throws LEASE_NOT_FOUND.
   * @example
   * const { id } = await client.grantLease();
   * console.log(await client.leaseStatus(id, { withKeys: true }));
   */
  async leaseStatus(lease: LeaseId, options?: LeaseReadOptions): Promise<LeaseStatus> {
    const number = takes.leaseStatus.lease(lease);
    const read = takes.leaseStatus.options(options);
    const { withKeys, consistency } = read;
    const question = { type: 'lease', lease: number, withKeys, consistency } as const;
    const { lease: id, ...state } = (await this.ask(question, 'lease', read)).state;
    return { id, ...state };
  }

  /**
   * Lists the ids of leases, in ascending order.
   * @example
   * const { leases, more } = await client.leases({ limit: 100 });
   */
  async leases(options?: LeaseListOptions): Promise<LeasesResult> {
    const read = takes.leases.options(options);
    const { after, limit, consistency } = read;
    const question = { type: 'leases', after, limit, consistency } as const;
    const { leases, more } = await this.ask(question, 'leases', read);
    return { leases, more };
  }
}

function leaseGranted(reply: DoneReply): LeaseGranted | null {
  if (reply.kind !== 'leaseGranted') return null;
  // It is the number that the client asked for, or one that the machine chose.
  return { id: reply.lease as number, ttlMillis: reply.ttlMillis };
}

function leaseRevoked(reply: DoneReply): LeaseRevoked | null {
  if (reply.kind !== 'leaseRevoked') return null;
  return { keys: reply.keys, revision: reply.revision };
}
