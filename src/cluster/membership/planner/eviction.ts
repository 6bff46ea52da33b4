/**
 * Evicts learners that are long dead, stuck, or replaced by a new server of their name.
 *
 * Invariants: a voter is never evicted. While half of the voters or more look dead, nobody is. An
 * evicted server that comes back joins again by itself; the reason says that it may.
 * Source: docs/adr/0009.
 */

import { formatDuration } from '../../../base/text/units.js';
import type { MemberId } from '../../../raft/types.js';
import { evictionReason } from '../../../state/cluster/may-rejoin.js';
import { deathText, hasSuccessor, isDead, isLongDead, whyPaused } from './member-health.js';
import { nameOf, type Plan, type PlannerInput, rest } from './plan.js';
import { checked } from './quorums.js';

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

/** Whether a member answers the leader, but its log has not grown for `stuckAfterMillis`. */
function isStuck(input: PlannerInput, id: MemberId): boolean {
  const view = input.members.get(id);
  return view?.alive === true && view.stalledForMillis >= input.policy.stuckAfterMillis;
}
