/**
 * The quorum arithmetic of a planned change: the voters after it, and whether both quorums keep a
 * majority during it.
 *
 * Invariant: `checked` accepts no change that could leave the cluster without a live quorum of the
 * old or the new voters. A new voter counts as down until it has acknowledged the joint entry, so
 * no change depends on an untested server. Growing out of a single voter is the exception, because
 * no majority of three exists without a new one.
 * Source: Raft thesis 4.3; docs/adr/0004.
 */

import type { Configuration, MemberChange, MemberId } from '../../../raft/types.ts';
import { isLagging, isUp } from './member-health.ts';
import { type PlannerInput, type Rest, rest, type WantedChange } from './plan.ts';
import { tolerated } from './tolerance.ts';

/** The largest odd number that is at most `count`; 0 for none. */
export function oddAtMost(count: number): number {
  if (count <= 0) return 0;
  return count % 2 === 1 ? count : count - 1;
}

/** The fewest voters that may remain without `force`: the policy's minimum, but never more than the
 * policy wants in total. */
export function votersLeast({ policy }: PlannerInput): number {
  return Math.min(oddAtMost(policy.votersLeast), oddAtMost(policy.votersWanted));
}

/** Whether the cluster may keep this number of voters: an odd number, or two. Two tolerate no more
 * failures than one, but each write is on two disks (docs/adr/0025). */
export function mayStay({ policy }: PlannerInput, voters: number): boolean {
  return voters % 2 === 1 || (voters === 2 && policy.votersWanted > 1);
}

/** Whether the number of voters must be corrected: it is even (see `mayStay` for two), or more than
 * the operator wants. */
export function hasWrongVoterCount(input: PlannerInput): boolean {
  const { length } = input.configuration.voters;
  return !mayStay(input, length) || length > oddAtMost(input.policy.votersWanted);
}

/** The voters after a change: the remaining voters in their order, then the promoted members. */
export function votersAfter(
  { voters }: Configuration,
  changes: readonly MemberChange[],
): readonly MemberId[] {
  const after = new Set(voters);
  for (const change of changes) {
    if (change.op === 'promote') after.add(change.id);
    else if (change.op === 'demote' || change.op === 'remove') after.delete(change.id);
  }
  return [...after];
}

/** The voters in `wanted` that are sure to answer during a change. A newly promoted voter is not,
 * unless the cluster grows from a single voter. */
export function sureOf(input: PlannerInput, wanted: readonly MemberId[]): readonly MemberId[] {
  const { voters } = input.configuration;
  return wanted.filter((id) => {
    const isJoiningServer = !voters.includes(id);
    return isUp(input, id) && (voters.length === 1 || !isJoiningServer);
  });
}

/** Why the old or the new voters would have no live majority during a change; null: both have a
 * majority. */
export function quorumError(input: PlannerInput, changes: readonly MemberChange[]): string | null {
  const old = input.configuration.voters;
  const liveOld = old.filter((id) => isUp(input, id)).length;
  if (tolerated(liveOld, old.length) < 0) {
    return `only ${liveOld} of ${old.length} voters respond`;
  }
  const wanted = votersAfter(input.configuration, changes);
  const sure = sureOf(input, wanted).length;
  if (tolerated(sure, wanted.length) < 0) {
    return `only ${sure} of the ${wanted.length} voters after the change are sure to respond`;
  }
  const storing = (ids: readonly MemberId[]): number =>
    ids.filter((id) => isUp(input, id) && !isLagging(input, id)).length;
  if (tolerated(storing(old), old.length) >= 0 && tolerated(storing(wanted), wanted.length) < 0) {
    return `only ${storing(wanted)} of the ${wanted.length} voters after the change store entries`;
  }
  return null;
}

/** Returns the change as a plan if both the old and the new voters keep a live majority; otherwise
 * the rule that rejects the change. */
export function checked(
  input: PlannerInput,
  changes: readonly MemberChange[],
  reason: string,
): WantedChange | Rest {
  const error = quorumError(input, changes);
  return error === null ? { kind: 'change', changes, reason } : rest(error);
}
