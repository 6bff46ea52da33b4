/**
 * The byte formats of leases: commands, replies and snapshot rows. Fields are encoded in the order
 * in which they are listed.
 */

import {
  flag,
  leaseId,
  leaseIds,
  numbers,
  optional,
  record,
  u64,
  u64OrNull,
  type Variants,
} from '../../encoding/format.js';
import { type CommandFormats, place, type RowFormats, sessionTag } from '../command-format.js';
import type { LeaseCommand, LeaseReply } from '../commands/lease-commands.js';
import type { LeaseRow } from '../snapshot/state-rows.js';

const time = { uptimeMillis: u64, leaseMillis: u64 };

const commands: CommandFormats<LeaseCommand> = {
  grantLease: {
    code: 20,
    weight: 'adds',
    body: record({ tag: sessionTag, lease: leaseId, ttlMillis: u64 }),
  },
  revokeLease: { code: 21, weight: 'frees', body: record({ tag: sessionTag, lease: leaseId }) },
  renewLeases: { code: 22, weight: 'keeps', body: record({ leases: leaseIds }) },
  expireLeases: {
    code: 23,
    weight: 'keeps',
    body: record({ term: u64, ...time, graceMillis: u64 }),
  },
};

const replies: Variants<LeaseReply, 'kind'> = {
  leaseGranted: { code: 20, body: record({ ...place, lease: leaseId, ttlMillis: u64 }) },
  leaseRevoked: { code: 21, body: record({ ...place, keys: u64, revision: u64 }) },
  // `numbers` encodes differences: most durations are equal, so most differences are 0.
  leasesRenewed: { code: 22, body: record({ ...place, ttls: numbers }) },
  leasesExpired: { code: 23, body: record({ ...place, leases: u64, leaseMillis: u64 }) },
};

const deadline = { id: leaseId, ttlMillis: u64, endMillis: u64OrNull, isExtended: flag };

const rows: RowFormats<LeaseRow> = {
  leaseTime: {
    code: 20,
    place: 'once',
    body: record({ ...time, lastGiven: u64, unchecked: optional(leaseId) }),
  },
  lease: { code: 21, body: record(deadline) },
  keyLease: { code: 25, place: 'among', body: record(deadline) },
};

/** Encodes and decodes the commands, replies and rows of leases. */
export const leaseFormat = { commands, replies, rows };
