/**
 * Removes a member at its own or an operator's request, one step at a time. Each step is planned
 * from the current state. A leader hands over first. A voter that answers first becomes a learner,
 * and a standby takes its place in the same change. The removal comes last, so the member keeps
 * answering until it is committed. A voter that does not answer is removed in one change.
 *
 * Invariant: an odd number of voters remains, or two, and not fewer than the minimum unless the
 * operator forces it.
 */

import type { MemberChange, MemberId } from '../../../raft/types.ts';
import { isFittestLeader } from './leadership.ts';
import { isDead, isDrained, isEligible, isReplica, isUp } from './member-health.ts';
import { nameOf, namesOf, type PlannerInput, type Rest, rest, type WantedChange } from './plan.ts';
import { defaultPolicy } from './policy.ts';
import { checked, mayStay, votersAfter, votersLeast } from './quorums.ts';
import { tolerated } from './tolerance.ts';
import { bestAmong } from './voters.ts';

/** A request to remove a member. */
export interface LeaveRequest {
  readonly member: MemberId;
  /** Who requested the removal, as a phrase for the change's reason: `removed by the operator`. */
  readonly why: string;
  /** Allows fewer voters than the minimum. */
  readonly force: boolean;
}

/** The next step of a removal or a drain, or the rule that rejects it. */
export type RequestStep =
  | WantedChange
  | Rest
  | { readonly kind: 'done'; readonly message: string }
  /** The leader is to be removed: another server leads first, and continues the removal. */
  | { readonly kind: 'handOver' }
  /** The step is not possible now, but soon will be without the operator's help. */
  | { readonly kind: 'wait'; readonly rule: string };

/** Plans the next step to remove a member of the configuration. */
export function planLeave(input: PlannerInput, request: LeaveRequest): RequestStep {
  const { configuration } = input;
  const { member, why } = request;
  if (configuration.votersOutgoing.length > 0) {
    return { kind: 'wait', rule: 'a membership change is in progress' };
  }
  const name = nameOf(configuration, member);
  if (!configuration.voters.includes(member)) {
    return checked(input, [{ op: 'remove', id: member }], `${name} ${why}`);
  }
  const staying = configuration.voters.filter((voter) => voter !== member);
  if (staying.length === 0) return withSuccessor(input, request);
  const changes: MemberChange[] = [{ op: isUp(input, member) ? 'demote' : 'remove', id: member }];
  let how = '';
  if (staying.length % 2 === 0) {
    const { learners } = configuration;
    // Any learner that has caught up will do. A new leader has no standbys for the stabilisation
    // time, which is as long as a client waits for its answer.
    const sets = learners.filter((id) => isEligible(input, id)).map((id) => [...staying, id]);
    const standby = bestAmong(input, sets)?.at(-1);
    if (standby !== undefined) {
      changes.push({ op: 'promote', id: standby });
      how = `: ${nameOf(configuration, standby)} replaces it`;
    } else if (!mayStay(input, staying.length)) {
      const back = whoStepsBack(input, staying);
      for (const id of back) changes.push({ op: 'demote', id });
      how = `: there is no standby, so ${namesOf(configuration, back)} becomes a learner too`;
    }
  }
  const left = votersAfter(configuration, changes).length;
  const least = minimumOf(input);
  if (!request.force && configuration.voters.length >= least && left < least) {
    // A learner that was just admitted may not have answered yet.
    const coming = configuration.learners.find(
      (id) => !isDead(input, id) && !isReplica(input, id) && !isDrained(input, id),
    );
    if (coming !== undefined) {
      const rule = `${nameOf(configuration, coming)} is still catching up to replace it`;
      return { kind: 'wait', rule };
    }
    return rest(
      `${left} of ${configuration.voters.length} voters would remain, but the minimum is ` +
        `${least}: start another server first, or use members remove --force`,
    );
  }
  const step = checkedWithDrains(input, changes, `${name} ${why}${how}`);
  return step.kind === 'change' && member === input.leader ? stepDown(input, why) : step;
}

/** Returns the change if both quorums keep a majority (`checked`), and the new majority would not
 * depend on drained voters, which may stop at any time. */
export function checkedWithDrains(
  input: PlannerInput,
  changes: readonly MemberChange[],
  reason: string,
): WantedChange | Rest {
  const { configuration } = input;
  const step = checked(input, changes, reason);
  const isCounted = (id: MemberId): boolean => isUp(input, id) && !isDrained(input, id);
  const isSafe = (voters: readonly MemberId[]): boolean =>
    tolerated(voters.filter(isCounted).length, voters.length) >= 0;
  const after = votersAfter(configuration, changes);
  if (step.kind !== 'change' || isSafe(after) || !isSafe(configuration.voters)) return step;
  const drained = after.filter((id) => isDrained(input, id));
  const names = namesOf(configuration, drained);
  return rest(`the majority would depend on drained voters: undrain ${names} first`);
}

/** The fewest voters that a removal must leave. A cluster that has not reached the operator's
 * higher minimum still keeps the default minimum. */
function minimumOf(input: PlannerInput): number {
  const wanted = votersLeast(input);
  return input.configuration.voters.length >= wanted ? wanted : defaultPolicy.votersLeast;
}

/**
 * The step by which a leader that is to be removed gives up its leadership. If the successor is
 * less fit to lead, the leader is drained first, or the successor would hand the leadership back.
 */
function stepDown(input: PlannerInput, why: string): RequestStep {
  const { configuration, leader } = input;
  if (isDrained(input, leader) || !isFittestLeader(input)) return { kind: 'handOver' };
  const reason = `${nameOf(configuration, leader)} ${why}: it is drained first`;
  return { kind: 'change', changes: [{ op: 'drain', id: leader }], reason };
}

/** Chooses the voter to demote so that the number of voters stays odd: the voter that the others
 * need least, and never the leader. */
function whoStepsBack(input: PlannerInput, voters: readonly MemberId[]): readonly MemberId[] {
  const followers = voters.filter((id) => id !== input.leader);
  const sets = followers.map((follower) => voters.filter((id) => id !== follower));
  const kept = bestAmong(input, sets) ?? voters;
  return voters.filter((id) => !kept.includes(id));
}

/** The next step to remove the only voter. This needs `force`, and a standby must first become the
 * second voter. */
function withSuccessor(input: PlannerInput, { member, force }: LeaveRequest): RequestStep {
  const { configuration } = input;
  const next = configuration.learners.find((id) => isEligible(input, id));
  if (!force || !mayStay(input, 2) || next === undefined) return rest('it is the only voter');
  const reason = `${nameOf(configuration, next)} is to replace ${nameOf(configuration, member)}`;
  return checked(input, [{ op: 'promote', id: next }], reason);
}
