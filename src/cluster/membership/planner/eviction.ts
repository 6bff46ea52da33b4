/**
 * Evicts learners that are long dead, stuck, or replaced by a new server of their name, and members
 * whose disk is full of data that the cluster has deleted.
 *
 * Invariants: a voter is never evicted; it becomes a learner first. While half of the voters or
 * more look dead, nobody is. An evicted server that comes back joins again by itself; the reason
 * says that it may. Source: docs/adr/0009 and 0016.
 */

import { formatDuration } from '../../../base/text/units.ts';
import type { MemberId } from '../../../raft/types.ts';
import { evictionReason } from '../../../state/cluster/may-rejoin.ts';
import { planLeave } from './leaving.ts';
import {
  deathText,
  hasSuccessor,
  isDead,
  isDrained,
  isLongDead,
  isUp,
  problemOf,
  whyPaused,
} from './member-health.ts';
import { nameOf, type Plan, type PlannerInput, rest } from './plan.ts';
import { checked } from './quorums.ts';

/** Plans the eviction of one learner that is dead or stuck; null: no learner is to be evicted. */
export function evictLearner(input: PlannerInput): Plan | null {
  const { configuration, policy } = input;
  const { learners } = configuration;
  const replaced = learners.find((id) => isDead(input, id) && hasSuccessor(input, id));
  const gone = replaced ?? learners.find((id) => isLongDead(input, id));
  const id = gone ?? learners.find((learner) => isStuck(input, learner));
  if (id === undefined) return null;
  const frozen = whyPaused(input);
  if (frozen !== null) return rest(frozen);
  const name = nameOf(configuration, id);
  const stuckAfter = formatDuration(policy.stuckAfterMillis);
  let why = `has made no progress for ${stuckAfter}`;
  if (gone !== undefined) why = `has been dead ${deathText(input, id)}`;
  if (replaced !== undefined) why = `has a successor with its name, and ${why}`;
  return checked(input, [{ op: 'remove', id }], evictionReason(`${name} evicted: it ${why}`));
}

/**
 * Plans the next step to evict a member that cannot catch up within its disk, if the state would
 * fit in place of the member's old data; null: there is no such member. Once evicted, it deletes
 * its data and joins again. Until then the cluster may have fewer voters than its minimum. A
 * drained member is left alone.
 */
export function evictFull(input: PlannerInput): Plan | null {
  const member = input.configuration.members.find(({ id }) => {
    const { freeableBytes = 0, isStranded } = input.members.get(id)?.report ?? {};
    const problem = problemOf(input, id);
    const isBehind = id !== input.leader && (problem === 'full' || problem === 'behind');
    const isOffered = isBehind && isStranded === true && isUp(input, id) && !isDrained(input, id);
    return isOffered && freeableBytes > input.joinBytes;
  });
  if (member === undefined) return null;
  const frozen = whyPaused(input);
  if (frozen !== null) return rest(frozen);
  const why = 'evicted: its disk is full of data that the cluster has deleted';
  const step = planLeave(input, { member: member.id, why, force: true });
  if (step.kind === 'change') return { ...step, reason: evictionReason(step.reason) };
  return step.kind === 'rest' ? step : null;
}

/** Whether a member answers the leader, but its log has not grown for `stuckAfterMillis`. */
function isStuck(input: PlannerInput, id: MemberId): boolean {
  const view = input.members.get(id);
  return view?.alive === true && view.stalledForMillis >= input.policy.stuckAfterMillis;
}
