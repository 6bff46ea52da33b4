/**
 * Explains one member: its role, what it waits for, and what was observed about it. It uses the
 * same checks as the planner and decides nothing.
 */

import { formatDuration, mebibyte } from '../../../base/text/units.ts';
import type { MemberId } from '../../../raft/types.ts';
import type { WhyReport } from '../../../wire/status/status.ts';
import { obstacleText } from './leadership.ts';
import {
  goneWord,
  isDead,
  isDrained,
  isReady,
  isReplica,
  isUp,
  problemText,
  sharedNames,
  waitMillisOf,
  witnesses,
} from './member-health.ts';
import { type MemberView, nameOf, type PlannerInput } from './plan.ts';
import { plan } from './planner.ts';

/**
 * Explains the state of a member to an operator.
 * @param leaving whether the member is being removed
 */
export function explainMember(input: PlannerInput, id: MemberId, leaving: boolean): WhyReport {
  const { configuration } = input;
  const { voters, votersOutgoing, members } = configuration;
  const isVoter = voters.includes(id) || votersOutgoing.includes(id);
  const standing = isReady(input, id) ? 'standby' : 'learner';
  const state = isVoter ? 'voter' : isReplica(input, id) ? 'replica' : standing;
  const lines: string[] = leaving ? ['it is being removed'] : [];
  if (isDrained(input, id)) lines.push('it is drained; "quorate members undrain" undoes that');
  const problem = problemText(input, id);
  if (problem !== null) lines.push(`it ${problem}`);
  lines.push(...(isVoter ? voterLines(input, id) : learnerLines(input, id)));
  lines.push(...fullDiskLines(input, id));
  const view = input.members.get(id);
  if (view !== undefined && id !== input.leader) {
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

/** Lines that say how a member with a full disk comes back (eviction.ts); none if it has space. */
function fullDiskLines(input: PlannerInput, id: MemberId): readonly string[] {
  const { disk, freeableBytes } = input.members.get(id)?.report ?? {};
  if (disk !== 'full' && freeableBytes === undefined) return [];
  const advice = 'free space on its disk, or delete data in the cluster: it then goes on by itself';
  if (freeableBytes === undefined || id === input.leader || isDrained(input, id)) return [advice];
  const needs = Math.ceil(input.joinBytes / mebibyte);
  const has = Math.floor(freeableBytes / mebibyte);
  return [
    advice,
    'if it cannot catch up, it is evicted and joins again once the data fits: a join takes ' +
      `${needs} MiB now, and it would have ${has} MiB`,
  ];
}

function voterLines(input: PlannerInput, id: MemberId): readonly string[] {
  const { voters, votersOutgoing } = input.configuration;
  const obstacle = obstacleText(input, id);
  if (id === input.leader) {
    const unfit = obstacle === null ? [] : [`it ${obstacle}`, nextStep(input)];
    return ['it leads, and votes', ...unfit];
  }
  if (!voters.includes(id)) return ['it loses its vote with the change in progress'];
  if (votersOutgoing.length > 0 && !votersOutgoing.includes(id)) {
    return ['it gets its vote with the change in progress'];
  }
  if (isDead(input, id)) return [`it has a vote, and is ${goneWord(input, id)}`, nextStep(input)];
  if (isDrained(input, id) || isReplica(input, id) || problemText(input, id) !== null) {
    const it = isReplica(input, id) ? 'it is a read replica, but' : 'it';
    return [`${it} has a vote, which a standby should take`, nextStep(input)];
  }
  if (isUp(input, id)) {
    return [obstacle === null ? 'it votes' : `it votes, but should not lead: it ${obstacle}`];
  }
  const after = formatDuration(input.policy.deadAfterMillis);
  return [`it has a vote, but does not respond; after ${after} a standby replaces it`];
}

/** Lines that say what a learner lacks for a vote, or why a learner that lacks nothing has no
 * vote. */
function learnerLines(input: PlannerInput, id: MemberId): readonly string[] {
  const view = input.members.get(id);
  if (view === undefined) return ['there is no information about it yet'];
  if (isReady(input, id)) return ['it is ready to vote', nextStep(input)];
  if (isDead(input, id)) {
    const after = formatDuration(input.policy.shrinkAfterMillis);
    return [`it is ${goneWord(input, id)}, and is evicted after ${after}`];
  }
  const lines: string[] = [];
  const { policy, lastIndex } = input;
  if (isReplica(input, id)) lines.push('it serves reads, and never votes');
  if (!view.alive) lines.push('it cannot be reached');
  if (view.report === null) lines.push('gossip has not brought its zone and role yet');
  if (view.matchIndex < id) lines.push(`it has not received log entry ${id} yet, which added it`);
  const lag = lastIndex - view.matchIndex;
  if (lag > policy.lagEntriesMax) {
    lines.push(`it is ${lag} entries behind; ${policy.lagEntriesMax} are allowed`);
  }
  const well = Math.floor(view.healthyForMillis / 1000);
  const needed = waitMillisOf(input, id);
  if (view.alive && view.healthyForMillis < needed && !isReplica(input, id)) {
    const why = needed > policy.stabilisationMillis ? ', because it has failed repeatedly' : '';
    lines.push(`it has been healthy for ${well} s; ${formatDuration(needed)} are needed${why}`);
  }
  return lines;
}

/** A line on a learner that makes no progress, and will be evicted for it. Less than a second
 * without progress is normal, and gives no line. */
function stuckLines(input: PlannerInput, view: MemberView): readonly string[] {
  const stalled = Math.floor(view.stalledForMillis / 1000);
  if (stalled === 0) return [];
  const after = formatDuration(input.policy.stuckAfterMillis);
  return [`no progress for ${stalled} s; it is evicted after ${after}`];
}

/** A line on the planner's next change, or on the rule that prevents a change. */
function nextStep(input: PlannerInput): string {
  const made = plan(input);
  return made.kind === 'rest' ? `no change is planned: ${made.rule}` : `next: ${made.reason}`;
}

/** The report for a name that no member has. */
export function unknownMember(name: string, input: PlannerInput): WhyReport {
  const names = input.configuration.members.map(({ id }) => nameOf(input.configuration, id));
  const lines = [`no member is named "${name}"; there are ${names.join(', ')}`];
  return { name, memberId: null, state: 'unknown', lines };
}
