/**
 * Explains what the planner would do and why. The explanation comes from the same `plan` that the
 * leader carries out. It decides nothing.
 */

import type { MemberChange, MemberId } from '../../../raft/types.ts';
import type { PlanReport, QuorumReport } from '../../../wire/status/status.ts';
import { isUp, locationOf, sharedNames, symptomsOf } from './member-health.ts';
import { nameOf, namesOf, type Plan, type PlannerInput, rest } from './plan.ts';
import { plan } from './planner.ts';
import { votersAfter } from './quorums.ts';
import { acceptRemoval } from './requests.ts';
import { toleranceOf, tolerated } from './tolerance.ts';
import { failureOf, survivalOf } from './voter-reasons.ts';
import { nextVoters } from './voters.ts';

/** The Raft term and the configuration that a plan belongs to. */
export interface PlanContext {
  readonly term: number;
  readonly configurationIndex: number;
  /** What prevents any planning, such as a change in progress; null: nothing. */
  readonly busy: string | null;
}

/** Explains the current plan, with both quorums and the failures that each step tolerates. */
export function explainPlan(
  input: PlannerInput,
  context: PlanContext,
): Omit<PlanReport, 'lags' | 'removals'> {
  const { configuration } = input;
  const { term, configurationIndex, busy } = context;
  const made: Plan = busy === null ? plan(input) : rest(busy);
  const changes = made.kind === 'change' ? made.changes : [];
  const isJoint = configuration.votersOutgoing.length > 0;
  const now = isJoint ? configuration.votersOutgoing : configuration.voters;
  const next = isJoint ? configuration.voters : votersAfter(configuration, changes);
  const isChanging = isJoint || next.join() !== now.join();
  const [old, after] = [quorumOf(input, now), quorumOf(input, next)];
  return {
    leader: nameOf(configuration, input.leader),
    term,
    configurationIndex,
    outcome: made.kind === 'rest' ? 'rest' : 'change',
    reason: made.kind === 'rest' ? made.rule : made.reason,
    evidence: evidenceOf(input),
    changes:
      made.kind === 'transfer'
        ? [`make ${nameOf(configuration, made.to)} the leader`]
        : stepsOf(input, changes),
    now: old,
    during: isChanging ? { old, next: after } : null,
    after: isChanging ? after : null,
  };
}

/** Explains what the removal of each voter would do. */
export function explainRemovals(input: PlannerInput): PlanReport['removals'] {
  const { configuration } = input;
  return configuration.voters.map((member) => {
    const none = { memberId: member, reason: '', successor: '', after: null };
    if (configuration.votersOutgoing.length > 0) {
      return { ...none, outcome: 'wait', reason: 'a membership change is in progress' };
    }
    const step = acceptRemoval(input, { member, why: '', force: false, mayRejoin: false });
    if (step.kind !== 'accepted') return { ...none, outcome: step.kind, reason: step.rule };
    const { ids } = nextVoters(step.input);
    const promoted = ids.filter((id) => !configuration.voters.includes(id));
    const successor = namesOf(configuration, promoted);
    return { ...none, outcome: 'change', successor, after: quorumOf(input, ids) };
  });
}

/** The observations about the members and the leader that any decision depends on. */
function evidenceOf(input: PlannerInput): readonly string[] {
  const { configuration, localHealthGood } = input;
  const lines = configuration.members
    .map(({ id }) => symptomsOf(input, id))
    .filter((line) => line !== null);
  for (const { id, drained } of configuration.members) {
    if (drained) lines.push(`${nameOf(configuration, id)} is drained`);
  }
  if (!localHealthGood)
    lines.push(`the leader ${nameOf(configuration, input.leader)} itself is not healthy`);
  return [...lines, ...sharedNames(input)];
}

function quorumOf(input: PlannerInput, voters: readonly MemberId[]): QuorumReport {
  const names = (ids: readonly MemberId[]) => ids.map((id) => nameOf(input.configuration, id));
  const live = voters.filter((id) => isUp(input, id));
  // Drained and unhealthy voters still vote, but do not count towards the failures that the cluster
  // tolerates.
  const working = live.filter((id) => failureOf(input, id) === null);
  const locations = working.map((id) => locationOf(input, id));
  const reliable = Math.max(0, toleranceOf(locations, voters.length).servers);
  return {
    voters: names(voters),
    alive: names(live),
    majority: Math.floor(voters.length / 2) + 1,
    tolerates: Math.min(reliable, tolerated(live.length, voters.length)),
    survives: survivalOf(input, voters),
  };
}

/** Describes a membership change with one line for each step. A voter and the learner that replaces
 * it share a line. */
function stepsOf(input: PlannerInput, changes: readonly MemberChange[]): readonly string[] {
  const { configuration } = input;
  const coming = changes.filter((change) => change.op === 'promote').map(({ id }) => id);
  const lines: string[] = [];
  for (const change of changes) {
    if (change.op === 'addLearner') lines.push(`add ${change.member.name}`);
    if (change.op !== 'remove' && change.op !== 'demote') continue;
    const name = nameOf(configuration, change.id);
    const successor = configuration.voters.includes(change.id) ? coming.shift() : undefined;
    const going = change.op === 'remove' ? `remove ${name}` : `make ${name} a learner`;
    if (successor === undefined) lines.push(going);
    else lines.push(`replace ${name} by ${nameOf(configuration, successor)}: ${going}`);
  }
  for (const id of coming) lines.push(`promote ${nameOf(configuration, id)}`);
  return lines;
}
