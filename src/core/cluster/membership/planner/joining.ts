/**
 * Limits how many learners catch up at the same time, because each costs the cluster a copy of its
 * state.
 */

import { hasCaughtUp, isNearEnd, isReplica, problemOf } from './member-health.ts';
import type { PlannerInput } from './plan.ts';

/**
 * Whether few enough learners are catching up for another server to join. A learner that has died
 * or has a full disk does not count, so that it cannot keep others out. A read replica counts only
 * until it has stored its own admission, or is unhealthy.
 */
export function hasRoomToJoin(input: PlannerInput): boolean {
  const { configuration, members, policy } = input;
  const catchingUp = configuration.learners.filter((id) => {
    const view = members.get(id);
    if (view?.alive !== true || view.report?.disk === 'full') return false;
    if (isReplica(input, id)) return view.matchIndex < id && problemOf(input, id) === null;
    // An unhealthy learner near the end of the log copies nothing, and is not evicted there, so it
    // would block joins for ever.
    if (isNearEnd(input, id) && problemOf(input, id) !== null) return false;
    return !hasCaughtUp(input, id) || view.healthyForMillis < policy.stabilisationMillis;
  });
  return catchingUp.length < policy.learnersCatchingUpMax;
}
