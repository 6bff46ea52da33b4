/**
 * Decides which change of members or of the leader is to be made now, or which rule prevents one. A
 * pure function of the configuration, the leader's knowledge about each member, and the operator's
 * policy. The core checks a change again when it is proposed.
 *
 * The cluster moves towards the safest voters that its healthy members allow (voters.ts), and then
 * towards the best leader among them (leadership.ts). Source: docs/adr/0010.
 */

import { evictFull, evictLearner } from './eviction.ts';
import { handOver, placeLeader } from './leadership.ts';
import { type Plan, type PlannerInput, rest } from './plan.ts';
import { keepsVote, placeVoters } from './voters.ts';

/** The planner's rules, in the order in which they are tried: the rule that improves safety soonest
 * comes first. */
const rules: readonly ((input: PlannerInput) => Plan | null)[] = [
  placeVoters,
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
  if (input.leadingForMillis < policy.stabilisationMillis) {
    return rest('the leader was elected only a short time ago');
  }
  const errors = new Set<string>();
  for (const rule of rules) {
    const made = rule(input);
    if (made !== null && made.kind !== 'rest') return made;
    if (made !== null) errors.add(made.rule);
  }
  if (urgent?.kind === 'rest') errors.add(urgent.rule);
  return rest([...errors].join('; '));
}
