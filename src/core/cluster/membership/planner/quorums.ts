/**
 * The quorum arithmetic of a planned change or stop: the voters after it, and whether they keep a
 * majority.
 *
 * Invariant: no change of voters depends on a server that may have died unnoticed. `hasEvidence`
 * demands that both majorities, and every new voter, have stored an entry from after the change was
 * wanted. Source: Raft thesis 4.3; docs/adr/0004.
 */

import type { Configuration, Index, MemberChange, MemberId } from '../../../raft/types.ts';
import { isDrained, isInService, isUp, locationOf } from './member-health.ts';
import { namesOf, type PlannerInput, type Rest, rest, type WantedChange } from './plan.ts';
import { toleranceOf, tolerated } from './tolerance.ts';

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

/** Whether a change to the voters `next` may be proposed.
 * @param probe an entry that the leader has appended since it began to want this change */
export function hasEvidence(input: PlannerInput, next: readonly MemberId[], probe: Index): boolean {
  const { voters } = input.configuration;
  const hasStored = (id: MemberId): boolean => (input.members.get(id)?.matchIndex ?? 0) >= probe;
  return (
    next.every((id) => voters.includes(id) || hasStored(id)) &&
    [voters, next].every((ids) => tolerated(ids.filter(hasStored).length, ids.length) >= 0)
  );
}

/** Why the present voters could not commit a change; null: a majority of them responds. */
export function whyNoQuorum(input: PlannerInput): string | null {
  const { voters } = input.configuration;
  const up = voters.filter((id) => isUp(input, id)).length;
  return tolerated(up, voters.length) < 0 ? `only ${up} of ${voters.length} voters respond` : null;
}

/** Plans to remove members that have no vote. */
export function removing(
  input: PlannerInput,
  learners: readonly MemberId[],
  reason: string,
): WantedChange | Rest {
  const error = whyNoQuorum(input);
  if (error !== null) return rest(error);
  return { kind: 'change', changes: learners.map((id) => ({ op: 'remove', id })), reason };
}

/** Why these members must not stop now; null: a majority of the old and of the new voters would
 * remain. Drained and stopping voters count as stopped. */
export function whyNotStop(input: PlannerInput, stopping: readonly MemberId[]): string | null {
  const { voters, votersOutgoing } = input.configuration;
  const errorOf = (ids: readonly MemberId[]): string | null =>
    ids.some((id) => stopping.includes(id)) ? whyNoMajority(input, ids, stopping) : null;
  return errorOf(voters) ?? errorOf(votersOutgoing);
}

/** Why those of `voters` that are in service and not `stopping` are no majority; null: they are. */
export function whyNoMajority(
  input: PlannerInput,
  voters: readonly MemberId[],
  stopping: readonly MemberId[] = [],
): string | null {
  const others = voters.filter((id) => !stopping.includes(id));
  const left = others.filter((id) => isInService(input, id));
  const locations = left.map((id) => locationOf(input, id));
  if (toleranceOf(locations, voters.length).servers >= 0) return null;
  const names = (ids: readonly MemberId[]): string => namesOf(input.configuration, ids);
  if (tolerated(left.length, voters.length) >= 0) {
    return `${names(left)} would be left, but no majority of them has links to each other`;
  }
  const drained = others.filter((id) => isDrained(input, id));
  const unwell = others.filter((id) => !drained.includes(id) && !left.includes(id));
  const count = `only ${left.length} of ${voters.length} voters would be left`;
  const facts = [`${count}, which is no majority`];
  if (drained.length > 0) facts.push(`drained: ${names(drained)}`);
  if (unwell.length > 0) facts.push(`not healthy: ${names(unwell)}`);
  return facts.join('; ');
}
