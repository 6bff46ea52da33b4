/**
 * Explains what the planner would do and why. The explanation comes from the same `plan` that the
 * leader carries out. It decides nothing.
 */

import type { PlanReport, QuorumReport } from '../../../proto/client/client-messages.ts';
import type { MemberChange, MemberId } from '../../../raft/types.ts';
import { successorOf } from './leadership.ts';
import { planLeave } from './leaving.ts';
import { isUp, sharedNames, symptomsOf } from './member-health.ts';
import { nameOf, namesOf, type Plan, type PlannerInput } from './plan.ts';
import { plan } from './planner.ts';
import { sureOf, votersAfter } from './quorums.ts';
import { tolerated } from './tolerance.ts';
import { failureOf, survivalOf } from './voter-reasons.ts';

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
  const made: Plan = busy === null ? plan(input) : { kind: 'rest', rule: busy };
  const changes = made.kind === 'change' ? made.changes : [];
  const isJoint = configuration.votersOutgoing.length > 0;
  const now = isJoint ? configuration.votersOutgoing : configuration.voters;
  const next = isJoint ? configuration.voters : votersAfter(configuration, changes);
  const isChanging = isJoint || next.join() !== now.join();
  const old = quorumOf(input, now, (id) => isUp(input, id));
  const sure = new Set(isJoint ? next.filter((id) => isUp(input, id)) : sureOf(input, next));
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
    during: isChanging ? { old, next: quorumOf(input, next, (id) => sure.has(id)) } : null,
    after: isChanging ? quorumOf(input, next, (id) => isUp(input, id)) : null,
  };
}

/** Explains what the removal of each voter would do. A leader hands over before it is removed, so
 * its own removal is planned as its successor would plan it. */
export function explainRemovals(input: PlannerInput): PlanReport['removals'] {
  const { configuration } = input;
  const other = successorOf(input) ?? configuration.voters.find((id) => id !== input.leader);
  return configuration.voters.map((member) => {
    const leader = member === input.leader ? (other ?? member) : input.leader;
    const step = planLeave({ ...input, leader }, { member, why: 'is removed', force: false });
    const none = { memberId: member, outcome: step.kind, reason: '', successor: '', after: null };
    if (step.kind !== 'change') return { ...none, reason: 'rule' in step ? step.rule : '' };
    const voters = votersAfter(configuration, step.changes);
    const successor = namesOf(
      configuration,
      voters.filter((id) => !configuration.voters.includes(id)),
    );
    return { ...none, successor, after: quorumOf(input, voters, (id) => isUp(input, id)) };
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

function quorumOf(
  input: PlannerInput,
  voters: readonly MemberId[],
  counts: (id: MemberId) => boolean,
): QuorumReport {
  const names = (ids: readonly MemberId[]): readonly string[] =>
    ids.map((id) => nameOf(input.configuration, id));
  const live = voters.filter(counts);
  // Drained and unhealthy voters still vote, but do not count towards the failures that the cluster
  // tolerates.
  const working = live.filter((id) => failureOf(input, id) === null);
  const reliable = Math.max(0, tolerated(working.length, voters.length));
  return {
    voters: names(voters),
    alive: names(live),
    majority: Math.floor(voters.length / 2) + 1,
    tolerates: Math.min(reliable, tolerated(live.length, voters.length)),
    survives: survivalOf(input, voters, counts),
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
    const rest = change.op === 'remove' ? `remove ${name}` : `make ${name} a learner`;
    if (successor === undefined) lines.push(rest);
    else lines.push(`replace ${name} by ${nameOf(configuration, successor)}: ${rest}`);
  }
  for (const id of coming) lines.push(`promote ${nameOf(configuration, id)}`);
  return lines;
}
