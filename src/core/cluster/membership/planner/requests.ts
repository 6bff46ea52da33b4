/**
 * What to answer to a removal, a drain, and a server that stops. Each of them is only a wish of a
 * member (`wishOf`), which voters.ts meets. This file chooses no voter: it says whether the wish is
 * met, is on its way, or cannot be met.
 *
 * Invariants: a removal leaves the minimum of voters unless the operator forces it. A removal or a
 * drain leaves a majority that is in service. The marks of drains are changes of the configuration,
 * so they are made one at a time, and two drains cannot count on the same majority.
 */

import type { MemberId } from '../../../raft/types.ts';
import {
  isCatchingUp,
  isDead,
  isDrained,
  isEligible,
  isReplica,
  isStopping,
  isUp,
  patienceMillis,
  whoIsAwaited,
  wishOf,
} from './member-health.ts';
import {
  nameOf,
  type Plan,
  type PlannerInput,
  type Removal,
  type Rest,
  rest,
  type WantedChange,
} from './plan.ts';
import { defaultPolicy } from './policy.ts';
import { votersLeast, whyNoMajority, whyNoQuorum, whyNotStop } from './quorums.ts';
import { tolerated } from './tolerance.ts';
import { nextVoters, placeVoters } from './voters.ts';

/** The next step of a removal or a drain, or the rule that rejects it. */
export type RequestStep =
  | WantedChange
  | Rest
  | { readonly kind: 'done'; readonly message: string }
  /** The request cannot go on now, but soon will without the operator's help. */
  | { readonly kind: 'wait'; readonly rule: string }
  /** The planner is to carry out a removal. `input` contains its wish. */
  | { readonly kind: 'accepted'; readonly input: PlannerInput };

type Step<Kind> = Extract<RequestStep, { readonly kind: Kind }>;

/** Decides whether a removal becomes the wish of its member now. */
export function acceptRemoval(before: PlannerInput, removal: Removal) {
  const { member } = removal;
  const { voters, learners } = before.configuration;
  const input = { ...before, removals: [...before.removals, removal] };
  const error =
    whyNoQuorum(input) ?? (voters.includes(member) ? whyVoterStays(before, input, removal) : null);
  if (error === null) return { kind: 'accepted', input } as const;
  // A learner that was just admitted may not have answered yet.
  const isOut = (id: MemberId) => [isEligible, isDead, isReplica].some((is) => is(input, id));
  const coming = learners.find((id) => wishOf(input, id) === 'stay' && !isOut(id));
  if (coming === undefined) return waitOrReject(input, error);
  return wait(`${nameOf(input.configuration, coming)} is still catching up to replace it`);
}

function whyVoterStays(before: PlannerInput, input: PlannerInput, removal: Removal): string | null {
  const { member, force } = removal;
  const { voters } = input.configuration;
  const { ids, error } = nextVoters(input);
  if (voters.length === 1 && (!force || ids.includes(member))) return 'it is the only voter';
  if (ids.includes(member)) return error ?? 'no other voter would stay';
  // A cluster that has not reached the operator's higher minimum still keeps the default minimum.
  const wanted = votersLeast(input);
  const least = voters.length >= wanted ? wanted : defaultPolicy.votersLeast;
  if (!force && voters.length >= least && ids.length < least) {
    return (
      `${ids.length} of ${voters.length} voters would remain, but the minimum is ${least}: ` +
      'start another server first, or use members remove --force'
    );
  }
  // Even with `force`, a majority must remain without the drained voters, which may stop at any
  // time. A cluster that lacks such a majority already is not made to wait for one.
  return whyNoMajority(before, voters) === null ? whyNoMajority(input, ids) : null;
}

/** The next step of draining a member for maintenance. The drain is done when the member may
 * stop. */
export function planDrain(input: PlannerInput, member: MemberId): RequestStep {
  const { configuration } = input;
  const name = nameOf(configuration, member);
  if (!isDrained(input, member)) {
    const members = configuration.members.map((one) => {
      return one.id === member ? { ...one, drained: true as const } : one;
    });
    const { ids } = nextVoters({ ...input, configuration: { ...configuration, members } });
    const error = ids.includes(member) ? whyNoMajority(input, ids, [member]) : null;
    if (error !== null) {
      return waitOrReject(input, ids.length === 1 ? `${error}; it needs a standby` : error);
    }
    const reason = `${name} drained by the operator`;
    return { kind: 'change', changes: [{ op: 'drain', id: member }], reason };
  }
  if (!configuration.voters.includes(member)) {
    return { kind: 'done', message: `${name} is drained and has no vote: it may stop` };
  }
  if (member === input.leader) return wait('it still leads');
  if (isUnderWay(placeVoters(input))) return wait('its vote has not moved yet');
  const obstacle = whyNotStop(input, [member]);
  if (obstacle !== null) return wait(obstacle);
  const message = `${name} is drained: it may stop. It keeps its vote, because no standby is ready`;
  return { kind: 'done', message };
}

/** The step that undoes a drain. */
export function planUndrain(input: PlannerInput, member: MemberId): RequestStep {
  const name = nameOf(input.configuration, member);
  if (!isDrained(input, member)) return { kind: 'done', message: `${name} is in service` };
  const reason = `${name} put back into service by the operator`;
  return { kind: 'change', changes: [{ op: 'undrain', id: member }], reason };
}

/** What a leader can tell a stopping member, in the order of their numbers between servers. `wait`
 * holds only within the stop's time limit. `needed` holds beyond that: the exit would end the
 * majority of a cluster that is about to do without the member. */
export const stopVerdicts = ['wait', 'exit', 'needed'] as const;

/** One of `stopVerdicts`. */
export type StopVerdict = (typeof stopVerdicts)[number];

/** A member that waits to exit. */
export interface StopRequest {
  readonly member: MemberId;
  /** For how long the member has been stopping, milliseconds. */
  readonly waitedMillis: number;
  /** What the planner wants now; null: a change of the members or the leader is in progress. */
  readonly plan: Plan | null;
  /** Whether the change that is wanted or in progress has not moved for a long time. */
  readonly isStuck: boolean;
}

/** Decides whether a member that stops in order may exit. */
export function stopVerdict(input: PlannerInput, request: StopRequest): StopVerdict {
  const { member, plan } = request;
  // Without the member's record, the planner does not know its wish, and might give it a vote.
  if (!isStopping(input, member)) return 'wait';
  const { voters, learners, members } = input.configuration;
  const isChanging = plan?.kind !== 'rest' || (voters.includes(member) && isUnderWay(plan));
  const moves = (isChanging && !request.isStuck) || learners.some((id) => isCatchingUp(input, id));
  if (moves && whyNotStop(input, [member]) !== null && couldGoOn(input)) return 'needed';
  if (isChanging) return 'wait';
  // A leader without a successor exits last, or the others would wait for an election.
  const servesOthers =
    member === input.leader &&
    members.some(({ id }) => id !== member && isUp(input, id) && isStopping(input, id));
  return servesOthers && request.waitedMillis < patienceMillis ? 'wait' : 'exit';
}

/** Whether members that stay and run would be a majority of the next voters, once the learners that
 * make progress have caught up. */
function couldGoOn(input: PlannerInput): boolean {
  const members = new Map(input.members);
  for (const [id, view] of members) {
    const caughtUp = { ...view, matchIndex: input.lastIndex, behindForMillis: 0 };
    if (isCatchingUp(input, id)) members.set(id, caughtUp);
  }
  const { ids } = nextVoters({ ...input, members });
  const staying = ids.filter((id) => isUp(input, id) && wishOf(input, id) === 'stay');
  return tolerated(staying.length, ids.length) >= 0;
}

function isUnderWay(plan: Plan): boolean {
  return plan.kind !== 'rest' || plan.isBrief;
}

/** Rejects a request, unless a member is about to answer that may remove the obstacle. */
function waitOrReject(input: PlannerInput, rule: string): Step<'rest' | 'wait'> {
  return whoIsAwaited(input) === undefined ? rest(rule) : wait(rule);
}

function wait(rule: string): Step<'wait'> {
  return { kind: 'wait', rule };
}
