/**
 * A model of leases, as simple as possible: every reading of time checks every lease. It gets only
 * committed commands, like the model of the machine that it belongs to.
 */

import type { Index, Term } from '../../../src/core/raft/types.ts';
import type { LeaseId } from '../../../src/service/model/lease-id.ts';
import { leaseTtlMillisMax, leaseTtlMillisMin } from '../../../src/service/model/limits.ts';
import type { CommandOf } from '../../../src/service/state/commands/commands.ts';
import type { LeaseCommand } from '../../../src/service/state/commands/lease-commands.ts';

/** Maximum number of leases that one entry ends, and of deleted keys after which it ends no more
 * (state/leases/leases). */
const endedAtOnceMax = 1000;
const keysAtOnceMax = 10_000;

interface ModelLease {
  readonly ttlMillis: number;
  /** Null: set at the next reading. */
  endMillis: number | null;
  /** It got time after an outage since it last began. */
  isExtended?: boolean;
}

/** Deletes the keys of a lease in one revision. @returns their number. */
export type DeleteKeysOf = (lease: LeaseId) => number;

/** The model of leases. */
export class LeaseModel {
  readonly leases = new Map<LeaseId, ModelLease>();
  /** Leases that the last entry granted or renewed. */
  alive: readonly LeaseId[] = [];
  /** Leases that the last entry ended because they had expired. */
  ended: readonly { readonly lease: LeaseId; readonly ttlMillis: number }[] = [];
  /** Lease time, milliseconds. */
  millis = 0;
  uptimeMillis = 0;
  #lastGiven = 0;
  /** The leases that were granted for a key with a time to live. */
  readonly #ofKeys = new Set<LeaseId>();

  /** Prepares for the next entry. */
  begin(): void {
    this.alive = [];
    this.ended = [];
  }

  /** Executes a command. @returns the reply without index and term, or an error code. */
  do(
    at: { readonly index: Index; readonly term: Term; readonly revision: () => number },
    command: LeaseCommand,
    deleteKeysOf: DeleteKeysOf,
  ): { readonly done: string } | { readonly rejected: string } {
    const { leases } = this;
    switch (command.op) {
      case 'grantLease': {
        if (command.ttlMillis > leaseTtlMillisMax) return { rejected: 'TOO_LARGE' };
        if (leases.has(command.lease)) return { rejected: 'CONFLICT' };
        const id = command.lease === 0 ? this.#freeId(at.index) : command.lease;
        const ttlMillis = Math.max(command.ttlMillis, leaseTtlMillisMin);
        leases.set(id, { ttlMillis, endMillis: null });
        this.alive = [id];
        return { done: `leaseGranted ${id} ${ttlMillis}` };
      }
      case 'revokeLease': {
        if (!leases.has(command.lease)) return { rejected: 'LEASE_NOT_FOUND' };
        const keys = deleteKeysOf(command.lease);
        leases.delete(command.lease);
        return { done: `leaseRevoked ${keys} ${at.revision()}` };
      }
      case 'renewLeases': {
        const ttls = command.leases.map((id) => {
          const lease = leases.get(id);
          if (lease !== undefined) lease.endMillis = null;
          return lease?.ttlMillis ?? 0;
        });
        this.alive = command.leases.filter((id) => leases.has(id));
        return { done: `leasesRenewed ${ttls.join(',')}` };
      }
      case 'expireLeases':
        if (command.term !== at.term) return { rejected: 'CONFLICT' };
        return { done: this.#expire(command, deleteKeysOf) };
    }
  }

  /** Grants the lease of a key with a time to live. */
  grantForKey(index: Index, ttlMillis: number): number {
    const id = this.grantUnused(index, ttlMillis);
    this.#ofKeys.add(id);
    return id;
  }

  /** Grants a lease as a part of another command. */
  grantUnused(index: Index, ttlMillis: number): number {
    const id = this.#freeId(index);
    this.leases.set(id, { ttlMillis, endMillis: null });
    this.alive = [...this.alive, id];
    return id;
  }

  /** Renews a lease as a part of another command. */
  renew(id: LeaseId): void {
    (this.leases.get(id) as ModelLease).endMillis = null;
    this.alive = [...this.alive, id];
  }

  /** Ends each such lease that has no key any more. */
  dropUnused(hasKeys: (lease: LeaseId) => boolean): void {
    for (const id of this.#ofKeys) {
      if (hasKeys(id)) continue;
      this.#ofKeys.delete(id);
      this.leases.delete(id);
    }
  }

  #freeId(index: Index): number {
    let id = Math.max(index, this.#lastGiven + 1);
    while (this.leases.has(id)) id += 1;
    this.#lastGiven = id;
    return id;
  }

  #expire(command: CommandOf<'expireLeases'>, deleteKeysOf: DeleteKeysOf): string {
    const { uptimeMillis, leaseMillis, graceMillis } = command;
    this.uptimeMillis = Math.max(this.uptimeMillis, uptimeMillis);
    this.millis = Math.max(this.millis, leaseMillis);
    for (const lease of this.leases.values()) {
      if (lease.endMillis === null) {
        lease.endMillis = this.millis + lease.ttlMillis;
        lease.isExtended = false;
      } else if (
        graceMillis > 0 &&
        !lease.isExtended &&
        lease.endMillis < this.millis + graceMillis
      ) {
        lease.endMillis = this.millis + Math.min(graceMillis, lease.ttlMillis);
        lease.isExtended = true;
      }
    }
    const over = [...this.leases]
      .filter(([, { endMillis }]) => (endMillis as number) < this.millis)
      .sort(
        ([a, one], [b, two]) =>
          (one.endMillis as number) - (two.endMillis as number) || (a < b ? -1 : 1),
      );
    const ended: { lease: LeaseId; ttlMillis: number }[] = [];
    let keys = 0;
    for (const [lease, { ttlMillis }] of over) {
      if (ended.length >= endedAtOnceMax || keys >= keysAtOnceMax) break;
      keys += deleteKeysOf(lease);
      this.leases.delete(lease);
      ended.push({ lease, ttlMillis });
    }
    this.ended = ended;
    return `leasesExpired ${ended.length} ${this.millis}`;
  }
}
