/**
 * Random commands about leases, their replies and their rows, as they travel.
 */

import * as fc from 'fast-check';
import type { SessionTag } from '../../../src/service/model/sessions/session-tag.ts';
import type {
  LeaseCommand,
  LeaseReply,
} from '../../../src/service/state/commands/lease-commands.ts';
import type { StateRow } from '../../../src/service/state/snapshots/state-rows.ts';
import { counter, leaseId, positive } from './basic-arbitraries.ts';

/** Often one behind the other, as leases are that one client holds. */
const numbers = fc.oneof(
  fc.array(counter, { maxLength: 20 }),
  fc.tuple(fc.nat(), fc.array(fc.nat(300), { maxLength: 50 })).map(([first, steps]) => {
    let lease = first;
    return steps.map((step) => {
      lease += step;
      return lease;
    });
  }),
);

const leases = fc.oneof(numbers, fc.array(leaseId, { maxLength: 20 }));

/** Every command about leases. */
export function leaseCommand(tag: fc.Arbitrary<SessionTag | null>): fc.Arbitrary<LeaseCommand> {
  return fc.oneof(
    fc.record({
      op: fc.constant('grantLease' as const),
      tag,
      lease: leaseId,
      ttlMillis: counter,
    }),
    fc.record({ op: fc.constant('revokeLease' as const), tag, lease: leaseId }),
    fc.record({ op: fc.constant('renewLeases' as const), leases }),
    fc.record({
      op: fc.constant('expireLeases' as const),
      term: counter,
      uptimeMillis: counter,
      leaseMillis: counter,
      graceMillis: counter,
    }),
  );
}

const place = { index: counter, term: counter };

/** Every reply about leases. */
export const leaseReply: fc.Arbitrary<LeaseReply> = fc.oneof(
  fc.record({
    kind: fc.constant('leaseGranted' as const),
    lease: leaseId,
    ttlMillis: counter,
    ...place,
  }),
  fc.record({
    kind: fc.constant('leaseRevoked' as const),
    keys: counter,
    revision: counter,
    ...place,
  }),
  fc.record({ kind: fc.constant('leasesRenewed' as const), ttls: numbers, ...place }),
  fc.record({
    kind: fc.constant('leasesExpired' as const),
    leases: counter,
    leaseMillis: counter,
    ...place,
  }),
);

/** Every row of leases. */
export const leaseRow: fc.Arbitrary<StateRow> = fc.oneof(
  fc.record({
    kind: fc.constant('leaseTime' as const),
    uptimeMillis: counter,
    leaseMillis: counter,
    lastGiven: counter,
    unchecked: fc.option(leaseId),
  }),
  fc.record({
    kind: fc.constantFrom('lease' as const, 'keyLease' as const),
    id: leaseId,
    ttlMillis: counter,
    endMillis: fc.option(positive),
    isExtended: fc.boolean(),
  }),
  fc.record({ kind: fc.constant('reading' as const), index: counter, uptimeMillis: counter }),
);
