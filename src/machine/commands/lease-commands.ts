/**
 * Commands of leases and their replies. They behave as in etcd's v3 API: keys are attached to a
 * lease, and are deleted with it in one revision. Leases are measured in lease time (leases.ts).
 * Leaders write it into the log, and each replica derives from it, with the same result, which
 * leases have expired.
 */

import type { LeaseId } from '../../base/lease-id.js';
import type { Index, Term } from '../../raft/types.js';
import type { SessionTag } from './session-tag.js';

/** Creates a lease. CONFLICT if its id is in use. TOO_LARGE if `ttlMillis` is above
 * `leaseTtlMillisMax`, or if there are `leasesMax` leases (base/limits). */
export interface GrantLease {
  readonly op: 'grantLease';
  readonly tag: SessionTag | null;
  /** The id; 0: the machine chooses an unused one. */
  readonly lease: LeaseId;
  /** Duration without a keepalive. Shorter ones are raised to `leaseTtlMillisMin` (base/limits). */
  readonly ttlMillis: number;
}

/** Revokes a lease, and deletes its keys in one revision. LEASE_NOT_FOUND if it does not exist. */
export interface RevokeLease {
  readonly op: 'revokeLease';
  readonly tag: SessionTag | null;
  readonly lease: LeaseId;
}

/** Keepalive: restores the full duration of leases. Untagged, since repeats are harmless. */
export interface RenewLeases {
  readonly op: 'renewLeases';
  /** At most `leasesPerCommandMax` (base/limits). */
  readonly leases: readonly LeaseId[];
}

/** The two times that leaders count and write into the log, milliseconds (leases.ts). */
export interface LogTime {
  /** Passes while a server runs. */
  readonly uptimeMillis: number;
  /** Passes while the cluster can commit. */
  readonly leaseMillis: number;
}

/**
 * Reports the time that the leader counted. Expired leases end, each in its own revision, the
 * earliest first. Only leaders create it: it is rejected unless the leader that measured the time
 * also appended it.
 */
export interface ExpireLeases extends LogTime {
  readonly op: 'expireLeases';
  /** The term in which the leader measured the time. */
  readonly term: Term;
  /** After an outage: leases are first extended to last this long. Otherwise 0. */
  readonly graceMillis: number;
}

/** All commands about leases. */
export type LeaseCommand = GrantLease | RevokeLease | RenewLeases | ExpireLeases;

/** Replies to `LeaseCommand`. */
export type LeaseReply =
  | {
      readonly kind: 'leaseGranted';
      readonly lease: LeaseId;
      /** The granted duration. */
      readonly ttlMillis: number;
      readonly index: Index;
      readonly term: Term;
    }
  | {
      readonly kind: 'leaseRevoked';
      /** Number of deleted keys. */
      readonly keys: number;
      /** The revision after the deletion. */
      readonly revision: number;
      readonly index: Index;
      readonly term: Term;
    }
  | {
      readonly kind: 'leasesRenewed';
      /** Their durations in the order of the request; 0: the lease does not exist (any more). */
      readonly ttls: readonly number[];
      readonly index: Index;
      readonly term: Term;
    }
  | {
      readonly kind: 'leasesExpired';
      /** Number of expired leases. */
      readonly leases: number;
      /** The new lease time. */
      readonly leaseMillis: number;
      readonly index: Index;
      readonly term: Term;
    };
