/**
 * Explains one member: its role, what it waits for, and what was observed about it. It uses the
 * same checks as the planner and decides nothing.
 */

import { formatDuration } from '../../base/units.js';
import type { MemberId } from '../../raft/types.js';
import { sharedNames } from './healing.js';
import { isDead, isReady, isUp, witnesses } from './member-health.js';
import { type MemberView, nameOf, type PlannerInput } from './plan.js';
import { plan } from './planner.js';
import type { WhyReport } from './report.js';

/** Explains the state of a member. @param leaving it is being removed. */
export function explainMember(input: PlannerInput, id: MemberId, leaving: boolean): WhyReport {
  const { configuration } = input;
  const { voters, votersOutgoing, members } = configuration;
  const isVoter = voters.includes(id) || votersOutgoing.includes(id);
  const standing = isReady(input, id) ? 'standby' : 'learner';
  const state = isVoter ? 'voter' : standing;
  const lines: string[] = leaving ? ['it is being removed'] : [];
  lines.push(...(isVoter ? voterLines(input, id) : learnerLines(input, id)));
  const view = input.members.get(id);
  if (view !== undefined) {
    lines.push(`${witnesses(view)}; its log ends at ${view.matchIndex}`);
    if (!isVoter) lines.push(...stuckLines(input, view));
  }
  lines.push(...sharedNames(input).filter((line) => line.includes(` ${id} `)));
  return {
    name: members.find((member) => member.id === id)?.name ?? `member ${id}`,
    memberId: id,
    state: leaving ? 'leaving' : state,
    lines,
  };
}

function voterLines(input: PlannerInput, id: MemberId): readonly string[] {
  const { voters, votersOutgoing } = input.configuration;
  if (id === input.leader) return ['it leads, and votes'];
  if (!voters.includes(id)) return ['it loses its vote with the change in progress'];
  if (votersOutgoing.length > 0 && !votersOutgoing.includes(id)) {
    return ['it gets its vote with the change in progress'];
  }
  if (isDead(input, id)) return ['it has a vote, and is dead', nextStep(input)];
  if (isUp(input, id)) return ['it votes'];
  const after = formatDuration(input.policy.deadAfterMillis);
  return [`it has a vote, but does not respond; after ${after} a standby replaces it`];
}

/** What a learner lacks, or why a learner that lacks nothing has no vote. */
function learnerLines(input: PlannerInput, id: MemberId): readonly string[] {
  const view = input.members.get(id);
  if (view === undefined) return ['there is no information about it yet'];
  if (isReady(input, id)) return ['it is ready to vote', nextStep(input)];
  if (isDead(input, id)) {
    const after = formatDuration(input.policy.shrinkAfterMillis);
    return [`it is dead, and is evicted after ${after}`];
  }
  const lines: string[] = [];
  const { policy, lastIndex } = input;
  if (!view.alive) lines.push('it cannot be reached');
  if (view.matchIndex < id) lines.push(`it has not received log entry ${id} yet, which added it`);
  const lag = lastIndex - view.matchIndex;
  if (lag > policy.lagEntriesMax) {
    lines.push(`it is ${lag} entries behind; ${policy.lagEntriesMax} are allowed`);
  }
  const well = Math.floor(view.aliveForMillis / 1000);
  if (view.alive && view.aliveForMillis < policy.stabilisationMillis) {
    lines.push(
      `it has been healthy for ${well} s; ${formatDuration(policy.stabilisationMillis)} ` +
        'are needed',
    );
  }
  return lines;
}

/** Only learners are evicted for being stuck. Less than a second without progress is normal. */
function stuckLines(input: PlannerInput, view: MemberView): readonly string[] {
  const stalled = Math.floor(view.stalledForMillis / 1000);
  if (stalled === 0) return [];
  const after = formatDuration(input.policy.stuckAfterMillis);
  return [`no progress for ${stalled} s; it is evicted after ${after}`];
}

/** The planner's next change, or what prevents it. */
function nextStep(input: PlannerInput): string {
  const made = plan(input);
  return made.kind === 'change' ? `next: ${made.reason}` : `no change is planned: ${made.rule}`;
}

/** The report for a name that no member has. */
export function unknownMember(name: string, input: PlannerInput): WhyReport {
  const names = input.configuration.members.map(({ id }) => nameOf(input.configuration, id));
  const lines = [`no member is named "${name}"; there are ${names.join(', ')}`];
  return { name, memberId: null, state: 'unknown', lines };
}
