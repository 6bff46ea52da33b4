/**
 * Removes a member at its own or an operator's request, one step at a time. Each step is planned
 * from the current state. A leader hands over first. A voter that answers first becomes a learner,
 * and a standby takes its place in the same change. The removal comes last, so the member keeps
 * answering until it is committed. A voter that does not answer is removed in one change.
 *
 * Invariant: an odd number of voters remains, or two, and not fewer than the minimum unless the
 * operator forces it.
 */

import type { MemberChange, MemberId } from '../../../raft/types.js';
import { isFittestLeader } from './leadership.js';
import { isCatchingUp, isDead, isDrained, isReady, isReplica, isUp } from './member-health.js';
import { nameOf, namesOf, type PlannerInput, type Rest, rest, type WantedChange } from './plan.js';
import { defaultPolicy } from './policy.js';
import { checked, mayStay, votersAfter, votersLeast } from './quorums.js';
import { tolerated } from './tolerance.js';
import { bestAmong } from './voters.js';

/** A request to remove a member. */
export interface LeaveRequest {
  readonly member: MemberId;
  /** Who requested it, for the reason: `removed by the operator`. */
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
  /** Not possible now, but soon without further action. */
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
    const sets = learners.filter((id) => isReady(input, id)).map((id) => [...staying, id]);
    const standby = bestAmong(input, sets)?.at(-1);
    if (standby !== undefined) {
      changes.push({ op: 'promote', id: standby });
      how = `: ${nameOf(configuration, standby)} replaces it`;
    } else {
      const catchingUp = learners.find((id) => isCatchingUp(input, id));
      if (catchingUp !== undefined && !request.force) {
        const rule = `${nameOf(configuration, catchingUp)} will soon be ready to replace it`;
        return { kind: 'wait', rule };
      }
      if (!mayStay(input, staying.length)) {
        const back = whoStepsBack(input, staying);
        for (const id of back) changes.push({ op: 'demote', id });
        how = `: there is no standby, so ${namesOf(configuration, back)} becomes a learner too`;
      }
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

/** Like `checked`. A drained voter may stop at any time, so no majority may come to need it. */
function checkedWithDrains(
  input: PlannerInput,
  changes: readonly MemberChange[],
  reason: string,
): WantedChange | Rest {
  const { configuration } = input;
  const step = checked(input, changes, reason);
  const isInService = (id: MemberId): boolean => isUp(input, id) && !isDrained(input, id);
  const isSafe = (voters: readonly MemberId[]): boolean =>
    tolerated(voters.filter(isInService).length, voters.length) >= 0;
  const after = votersAfter(configuration, changes);
  if (step.kind !== 'change' || isSafe(after) || !isSafe(configuration.voters)) return step;
  const drained = after.filter((id) => isDrained(input, id));
  const names = namesOf(configuration, drained);
  return rest(`the majority would depend on drained voters: undrain ${names} first`);
}

/** The voters that a removal must leave. A cluster that has not reached a higher minimum still
 * keeps the usual one. */
function minimumOf(input: PlannerInput): number {
  const wanted = votersLeast(input);
  return input.configuration.voters.length >= wanted ? wanted : defaultPolicy.votersLeast;
}

/** A successor that should not lead keeps the leadership only if the former leader is drained. */
function stepDown(input: PlannerInput, why: string): RequestStep {
  const { configuration, leader } = input;
  if (isDrained(input, leader) || !isFittestLeader(input)) return { kind: 'handOver' };
  const reason = `${nameOf(configuration, leader)} ${why}: it is drained first`;
  return { kind: 'change', changes: [{ op: 'drain', id: leader }], reason };
}

/** The voter that the others need least; never the leader. */
function whoStepsBack(input: PlannerInput, voters: readonly MemberId[]): readonly MemberId[] {
  const followers = voters.filter((id) => id !== input.leader);
  const sets = followers.map((follower) => voters.filter((id) => id !== follower));
  const kept = bestAmong(input, sets) ?? voters;
  return voters.filter((id) => !kept.includes(id));
}

/** The only voter can be removed by force, after a standby has become the second one. */
function withSuccessor(input: PlannerInput, { member, force }: LeaveRequest): RequestStep {
  const { configuration } = input;
  const next = configuration.learners.find((id) => isReady(input, id));
  const coming = configuration.learners.find((id) => isCatchingUp(input, id));
  if (!force || !mayStay(input, 2)) return rest('it is the only voter');
  if (next !== undefined) {
    const reason = `${nameOf(configuration, next)} is to replace ${nameOf(configuration, member)}`;
    return checked(input, [{ op: 'promote', id: next }], reason);
  }
  if (coming === undefined) return rest('it is the only voter');
  return {
    kind: 'wait',
    rule: `${nameOf(configuration, coming)} will soon be ready to replace it`,
  };
}
