/**
 * Maintenance: whether servers can be stopped, and the steps of a drain. A drain only marks the
 * member in the configuration. The planner then moves its leadership and its vote away.
 *
 * Invariant: every drained or stopping voter counts as stopped. The marks are changes of the
 * configuration, so they are made one at a time, and two drains cannot count on the same majority.
 */

import type { MemberId } from '../../../raft/types.ts';
import type { RequestStep } from './leaving.ts';
import { isCatchingUp, isDrained, isInService, isUp } from './member-health.ts';
import { nameOf, namesOf, type PlannerInput, rest } from './plan.ts';
import { tolerated } from './tolerance.ts';
import { bestVoters } from './voters.ts';

/** Why these members must not stop now; null: a majority of healthy voters would remain. */
export function whyNotStop(input: PlannerInput, stopping: readonly MemberId[]): string | null {
  const { voters, votersOutgoing } = input.configuration;
  return majorityError(input, voters, stopping) ?? majorityError(input, votersOutgoing, stopping);
}

function majorityError(
  input: PlannerInput,
  voters: readonly MemberId[],
  stopping: readonly MemberId[],
): string | null {
  const others = voters.filter((id) => !stopping.includes(id));
  if (others.length === voters.length) return null;
  const drained = others.filter((id) => isDrained(input, id));
  const unwell = others.filter((id) => !drained.includes(id) && !isInService(input, id));
  const left = others.length - drained.length - unwell.length;
  if (tolerated(left, voters.length) >= 0) return null;
  const facts = [`only ${left} of ${voters.length} voters would be left, which is no majority`];
  if (drained.length > 0) facts.push(`drained: ${namesOf(input.configuration, drained)}`);
  if (unwell.length > 0) facts.push(`not healthy: ${namesOf(input.configuration, unwell)}`);
  return facts.join('; ');
}

/** The next step of draining a member for maintenance. The drain is done when the member may
 * stop. */
export function planDrain(input: PlannerInput, member: MemberId): RequestStep {
  const { configuration } = input;
  const name = nameOf(configuration, member);
  const votes = configuration.voters.includes(member);
  // A new leader has not seen yet which voters and standbys it can count on.
  const isEarly = input.leadingForMillis < input.policy.stabilisationMillis;
  const coming = configuration.learners.find((id) => id !== member && isCatchingUp(input, id));
  const soon =
    coming === undefined
      ? null
      : `${nameOf(configuration, coming)} will soon be ready to replace it`;
  if (!isDrained(input, member)) {
    const members = configuration.members.map((one) => {
      return one.id === member ? { ...one, drained: true as const } : one;
    });
    const after = bestVoters({ ...input, configuration: { ...configuration, members } });
    const error = majorityError(input, after, [member]);
    if (error !== null && (isEarly || soon !== null)) return wait(soon ?? error);
    if (error !== null) return rest(after.length === 1 ? `${error}; it needs three voters` : error);
    const reason = `${name} drained by the operator`;
    return { kind: 'change', changes: [{ op: 'drain', id: member }], reason };
  }
  if (!votes) return { kind: 'done', message: `${name} is drained and has no vote: it may stop` };
  if (member === input.leader) return wait('it still leads');
  if (!bestVoters(input).includes(member)) return wait('its vote has not moved yet');
  const unheard = isEarly && configuration.learners.some((id) => !isUp(input, id));
  if (unheard) return wait('the leader was elected only a short time ago');
  const obstacle = soon ?? whyNotStop(input, [member]);
  if (obstacle !== null) return wait(obstacle);
  const message = `${name} is drained: it may stop. It keeps its vote, because no standby is ready`;
  return { kind: 'done', message };
}

/** The step that undoes a drain. */
export function planUndrain(input: PlannerInput, member: MemberId): RequestStep {
  const name = nameOf(input.configuration, member);
  if (!isDrained(input, member)) return { kind: 'done', message: `${name} is in service` };
  const reason = `${name} put back into service by the operator`;
  return { kind: 'change', changes: [{ op: 'undrain', id: member }], reason };
}

function wait(rule: string): RequestStep {
  return { kind: 'wait', rule };
}
