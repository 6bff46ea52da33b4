/**
 * Removes learners that wish to leave. Evicts learners that are long dead, stuck, or replaced by a
 * new server of their name, and members whose disk is full of data that the cluster has deleted.
 *
 * Invariants: a voter is never removed; it becomes a learner first. While half of the voters or
 * more look dead, nobody is evicted. An evicted server that comes back joins again by itself; the
 * reason says that it may. Source: docs/adr/0009 and 0016.
 */

import { formatDuration } from '../../../base/text/units.ts';
import { evictionReason } from '../../../machine/may-rejoin.ts';
import type { MemberId } from '../../../raft/types.ts';
import {
  deathText,
  goneWord,
  hasSuccessor,
  isDead,
  isDrained,
  isLongDead,
  isUp,
  problemOf,
  whyPaused,
  wishOf,
} from './member-health.ts';
import { nameOf, namesOf, type Plan, type PlannerInput, rest } from './plan.ts';
import { removing } from './quorums.ts';
import { acceptRemoval } from './requests.ts';
import { placeVoters } from './voters.ts';

/** The most members that one change removes. The reason names them, and its length is limited. */
const removedMax = 7;

/** Plans the removal of learners that wish to leave for the same reason; null: none wishes that. */
export function removeLeavers(input: PlannerInput): Plan | null {
  const { configuration, removals } = input;
  const leaving = configuration.learners.filter((id) => wishOf(input, id) === 'leave');
  if (leaving.length === 0) return null;
  const requested = removals.find(({ member }) => leaving.includes(member));
  const ids = requested === undefined ? leaving.slice(0, removedMax) : [requested.member];
  const atStop = ids.length === 1 ? 'leaves as it stops' : 'leave as they stop';
  const reason = `${namesOf(configuration, ids)} ${requested?.why ?? atStop}`;
  return removing(input, ids, requested?.mayRejoin === false ? reason : evictionReason(reason));
}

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
  if (gone !== undefined) why = `has been ${goneWord(input, id)} ${deathText(input, id)}`;
  if (replaced !== undefined) why = `has a successor with its name, and ${why}`;
  return removing(input, [id], evictionReason(`${name} evicted: it ${why}`));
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
  const step = acceptRemoval(input, { member: member.id, why, force: true, mayRejoin: true });
  if (step.kind !== 'accepted') return rest(step.rule);
  return removeLeavers(step.input) ?? placeVoters(step.input);
}

/** Whether a member answers the leader, but its log has not grown for `stuckAfterMillis`. */
function isStuck(input: PlannerInput, id: MemberId): boolean {
  const view = input.members.get(id);
  return view?.alive === true && view.stalledForMillis >= input.policy.stuckAfterMillis;
}
