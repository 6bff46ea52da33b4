/**
 * Commands of leases and their replies. They behave as in etcd's v3 API: keys are attached to a
 * lease, and are deleted with the lease in one revision. Leases are measured in lease time
 * (leases.ts). Leaders write that time into the log, and each replica derives from the log, with
 * the same result, which leases have expired.
 */

import { numbers, record, type UnionOf, u64 } from '../../../core/base/encoding/format.ts';
import { logPosition } from '../../../core/machine/core-commands.ts';
import { leaseId, leaseIds } from '../../model/lease-formats.ts';
import { type CommandTable, sessionTag } from '../command-format.ts';

/** The two times that leaders count and write into the log, milliseconds (leases.ts). */
export const logTime = {
  /** The cluster's uptime: it advances while any server runs. */
  uptimeMillis: u64,
  /** The time by which leases expire: it advances only while the cluster can commit. */
  leaseMillis: u64,
};

/** The cluster's uptime and lease time, in milliseconds, as leaders write them into the log. */
export type LogTime = Readonly<Record<keyof typeof logTime, number>>;

/** The commands about leases. */
export const leaseCommands = {
  /** Creates a lease. CONFLICT if its id is in use. TOO_LARGE if `ttlMillis` is above
   * `leaseTtlMillisMax`, or if there are `leasesMax` leases (model/limits). */
  grantLease: {
    code: 20,
    weight: 'adds',
    body: record({
      tag: sessionTag,
      /** The id of the new lease; 0: the state machine chooses an unused id. */
      lease: leaseId,
      /** How long the lease lasts without a keepalive. A shorter time than `leaseTtlMillisMin` is
       * raised. */
      ttlMillis: u64,
    }),
  },
  /** Revokes a lease, and deletes its keys in one revision. LEASE_NOT_FOUND if there is none. */
  revokeLease: { code: 21, weight: 'frees', body: record({ tag: sessionTag, lease: leaseId }) },
  /** Keepalive: restores the full duration of at most `leasesPerCommandMax` leases (model/limits).
   * The command belongs to no session, since repeats are harmless. */
  renewLeases: { code: 22, weight: 'keeps', body: record({ leases: leaseIds }) },
  /**
   * A time checkpoint: records the time that the leader has counted. Expired leases end, each in
   * its own revision, the earliest first. Only leaders create this command, and it is rejected
   * unless the leader that measured the time also appended the entry.
   */
  expireLeases: {
    code: 23,
    weight: 'keeps',
    body: record({
      /** The term in which the leader measured the time. */
      term: u64,
      ...logTime,
      /** After an outage: leases that would end sooner are first extended to last this long, so
       * that their holders can reconnect. Otherwise 0. */
      graceMillis: u64,
    }),
  },
} satisfies CommandTable;

/** The formats of the replies to commands about leases. */
export const leaseReplies = {
  /** The reply to `grantLease`, with the lease's id and the duration that was actually granted. */
  leaseGranted: { code: 20, body: record({ ...logPosition, lease: leaseId, ttlMillis: u64 }) },
  /** The reply to `revokeLease`: the number of deleted keys, and the revision after the
   * deletion. */
  leaseRevoked: { code: 21, body: record({ ...logPosition, keys: u64, revision: u64 }) },
  /** The reply to `renewLeases`: the duration of each lease in the order of the request; 0: no such
   * lease. `numbers` encodes differences, which is compact because most durations are equal. */
  leasesRenewed: { code: 22, body: record({ ...logPosition, ttls: numbers }) },
  /** The reply to `expireLeases`: the number of expired leases, and the new lease time. */
  leasesExpired: { code: 23, body: record({ ...logPosition, leases: u64, leaseMillis: u64 }) },
};

/** A command that grants, revokes, renews or expires leases. */
export type LeaseCommand = UnionOf<'op', typeof leaseCommands>;

/** A reply to a command about leases. */
export type LeaseReply = UnionOf<'kind', typeof leaseReplies>;
