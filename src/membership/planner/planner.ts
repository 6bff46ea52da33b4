/**
 * Decides which membership change the leader should make now, or which rule prevents one. A pure
 * function of the configuration, the leader's knowledge about each member, and the operator's
 * policy. The core checks the change again when it is proposed.
 *
 * Rules: dead voters are replaced before learners are promoted to add voters. No plan makes the
 * number of voters even. A learner is promoted only when it has caught up and was healthy for the
 * stabilisation time. Every change keeps both quorums (quorums.ts). Source: Raft thesis 4.2.1
 * and 4.4; docs/adr/0014.
 */

import { evictLearner, shrink, swapDead } from './healing.js';
import { isReady } from './member-health.js';
import { namesOf, type Plan, type PlannerInput, rest } from './plan.js';
import { checked, hasWrongVoterCount, oddAtMost, whoStepBack } from './quorums.js';

/** In this order: what improves safety soonest comes first. */
const rules: readonly ((input: PlannerInput) => Plan | null)[] = [
  swapDead,
  grow,
  stepBack,
  shrink,
  evictLearner,
];

/** The most important change, or why there is none. */
export function plan(input: PlannerInput): Plan {
  const { configuration, policy } = input;
  if (configuration.votersOutgoing.length > 0) return rest('a membership change is in progress');
  if (input.leadingForMillis < policy.stabilisationMillis) {
    return rest('the leader was elected only a short time ago');
  }
  const errors = new Set<string>();
  for (const rule of rules) {
    const made = rule(input);
    if (made?.kind === 'change') return made;
    if (made !== null) errors.add(made.rule);
  }
  return rest([...errors].join('; '));
}

/** Promotes ready learners: as many as are wanted and both quorums allow at once, to an odd number
 * of voters. */
function grow(input: PlannerInput): Plan {
  const { configuration, policy } = input;
  const voters = configuration.voters.length;
  const ready = configuration.learners.filter((id) => isReady(input, id));
  const target = oddAtMost(Math.min(policy.votersWanted, voters + ready.length));
  if (target <= voters) return rest(whyNoPromotion(input, ready.length));
  // New voters count as down: three voters may add two at once, but not four.
  let rejected: Plan | null = null;
  for (let count = target; count > voters; count -= 2) {
    const promoted = ready.slice(0, count - voters);
    const made = checked(
      input,
      promoted.map((id) => ({ op: 'promote', id })),
      `${voters} → ${count} voters: ${namesOf(configuration, promoted)} up to date and ` +
        'healthy',
    );
    if (made.kind === 'change') return made;
    rejected ??= made;
  }
  return rejected ?? rest(whyNoPromotion(input, ready.length));
}

/** Demotes voters when their number is even, or more than the operator wants now. */
function stepBack(input: PlannerInput): Plan | null {
  const { configuration, policy } = input;
  const { voters } = configuration;
  if (!hasWrongVoterCount(input)) return null;
  const target = oddAtMost(Math.min(voters.length, policy.votersWanted));
  const leaving = whoStepBack(input, voters, voters.length - target);
  const why =
    voters.length > policy.votersWanted ? 'as configured' : 'the number of voters is kept odd';
  return checked(
    input,
    leaving.map((id) => ({ op: 'demote', id })),
    `${voters.length} → ${target} voters: ${why}`,
  );
}

function whyNoPromotion(input: PlannerInput, ready: number): string {
  const { configuration, policy } = input;
  const voters = configuration.voters.length;
  if (voters >= policy.votersWanted) return `there are already ${voters} voters, as configured`;
  if (configuration.learners.length === 0) return 'there is no learner to promote';
  if (ready === 0) return 'no learner has been up to date and healthy for long enough';
  return `the number of voters is kept odd: ${voters} voters, and ${ready} ready to vote`;
}
