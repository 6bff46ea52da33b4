/**
 * Decides which change of members or of the leader is to be made now, or which rule prevents one. A
 * pure function of the configuration, the leader's knowledge about each member, and the operator's
 * policy. The core checks a change again when it is proposed.
 *
 * The cluster moves towards the safest voters that its healthy members allow (voters.ts), and then
 * towards the best leader among them (leadership.ts). Source: docs/adr/0010.
 */

import { evictFull, evictLearner, removeLeavers } from './eviction.ts';
import { handOver, placeLeader } from './leadership.ts';
import { hasWishes } from './member-health.ts';
import { type Plan, type PlannerInput, rest } from './plan.ts';
import { keepsVote, placeVoters } from './voters.ts';

/** The planner's rules, in the order in which they are tried: the rule that improves safety soonest
 * comes first. */
const rules: readonly ((input: PlannerInput) => Plan | null)[] = [
  placeVoters,
  removeLeavers,
  evictLearner,
  evictFull,
  (input) => placeLeader(input, keepsVote),
];

/** Returns the most important membership change or leadership transfer, or why there is none. */
export function plan(input: PlannerInput): Plan {
  const { configuration, policy } = input;
  // A handover comes first, because a leader that cannot work could not finish a change either.
  const urgent = handOver(input);
  if (urgent?.kind === 'transfer') return urgent;
  if (configuration.votersOutgoing.length > 0) return rest('a membership change is in progress');
  // A new leader has not observed the members for long enough to judge them. It only meets wishes.
  const isEarly = input.leadingForMillis < policy.stabilisationMillis;
  const ofWishes = hasWishes(input) ? [placeVoters, removeLeavers] : [removeLeavers];
  const rests = isEarly ? [rest('the leader was elected only a short time ago')] : [];
  for (const rule of isEarly ? ofWishes : rules) {
    const made = rule(input);
    if (made !== null && made.kind !== 'rest') return made;
    if (made !== null) rests.push(made);
  }
  if (urgent?.kind === 'rest') rests.push(urgent);
  const isBrief = rests.some((one) => one.isBrief);
  return rest([...new Set(rests.map(({ rule }) => rule))].join('; '), isBrief);
}
