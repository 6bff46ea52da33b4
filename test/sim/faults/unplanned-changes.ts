/**
 * Requests a membership change directly from the core of a member. The core must handle changes
 * that the planner would never request, or not in this way.
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import type { MemberChange } from '../../../src/core/raft/types.ts';
import { unplannedReason } from '../checkers/maintenance-checker.ts';
import type { TrackedMember } from '../checkers/tracked-member.ts';
import type { World } from '../world.ts';

/** Higher than any reference that a member uses itself. */
const refsFrom = 2 ** 52;

/** A change of existing members. */
type Change = Exclude<MemberChange, { readonly op: 'addLearner' }>;

/** Requests the changes and does not wait for the outcome. @returns the request, for the trace. */
export function changePastPlanner(
  { checkers }: World,
  { id, name, configurationIndex: expected }: TrackedMember,
  changes: readonly Change[],
  rng: Rng,
): string {
  const ref = refsFrom + rng.below(2 ** 30);
  checkers.drivers.get(id)?.change({ ref, expected, reason: unplannedReason, changes });
  return `${name} is to ${changes.map((change) => `${change.op} ${change.id}`).join(', ')}`;
}
