/**
 * Commands of leases and their replies. They behave as in etcd's v3 API: keys are attached to a
 * lease, and are deleted with it in one revision. Leases are measured in lease time (leases.ts).
 * Leaders write it into the log, and each replica derives from it, with the same result, which
 * leases have expired.
 */

import {
  leaseId,
  leaseIds,
  numbers,
  record,
  type UnionOf,
  u64,
} from '../../base/encoding/format.js';
import { type CommandTable, logPosition, sessionTag } from '../command-format.js';

/** The two times that leaders count and write into the log, milliseconds (leases.ts). */
export const logTime = {
  /** Passes while a server runs. */
  uptimeMillis: u64,
  /** Passes while the cluster can commit. */
  leaseMillis: u64,
};

/** The values of `logTime`. */
export type LogTime = Readonly<Record<keyof typeof logTime, number>>;

/** The commands about leases. */
export const leaseCommands = {
  /** Creates a lease. CONFLICT if its id is in use. TOO_LARGE if `ttlMillis` is above
   * `leaseTtlMillisMax`, or if there are `leasesMax` leases (base/limits). */
  grantLease: {
    code: 20,
    weight: 'adds',
    body: record({
      tag: sessionTag,
      /** The id; 0: the machine chooses an unused one. */
      lease: leaseId,
      /** Duration without a keepalive. Shorter ones are raised to `leaseTtlMillisMin`. */
      ttlMillis: u64,
    }),
  },
  /** Revokes a lease, and deletes its keys in one revision. LEASE_NOT_FOUND if there is none. */
  revokeLease: { code: 21, weight: 'frees', body: record({ tag: sessionTag, lease: leaseId }) },
  /** Keepalive: restores the full duration of at most `leasesPerCommandMax` leases (base/limits).
   * Untagged, since repeats are harmless. */
  renewLeases: { code: 22, weight: 'keeps', body: record({ leases: leaseIds }) },
  /**
   * Reports the time that the leader counted. Expired leases end, each in its own revision, the
   * earliest first. Only leaders create it: it is rejected unless the leader that measured the time
   * also appended it.
   */
  expireLeases: {
    code: 23,
    weight: 'keeps',
    body: record({
      /** The term in which the leader measured the time. */
      term: u64,
      ...logTime,
      /** After an outage: leases are first extended to last this long. Otherwise 0. */
      graceMillis: u64,
    }),
  },
} satisfies CommandTable;

/** Their replies. */
export const leaseReplies = {
  /** `ttlMillis`: the granted duration. */
  leaseGranted: { code: 20, body: record({ ...logPosition, lease: leaseId, ttlMillis: u64 }) },
  /** The number of deleted keys, and the revision after the deletion. */
  leaseRevoked: { code: 21, body: record({ ...logPosition, keys: u64, revision: u64 }) },
  /** Their durations in the order of the request; 0: the lease does not exist (any more). Most are
   * equal, so most differences that `numbers` encodes are 0. */
  leasesRenewed: { code: 22, body: record({ ...logPosition, ttls: numbers }) },
  /** The number of expired leases, and the new lease time. */
  leasesExpired: { code: 23, body: record({ ...logPosition, leases: u64, leaseMillis: u64 }) },
};

/** One of `leaseCommands`. */
export type LeaseCommand = UnionOf<'op', typeof leaseCommands>;

/** One of `leaseReplies`. */
export type LeaseReply = UnionOf<'kind', typeof leaseReplies>;
