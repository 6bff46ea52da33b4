/**
 * Replaces dead members. A ready standby takes a dead voter's place. Without a standby, the number
 * of voters is reduced, but only after a long time. Dead and stuck learners are evicted.
 *
 * Invariants: a swap never lowers the number of voters. A reduction leaves at least the minimum,
 * all of them alive, and tolerates no fewer further failures than before. While half of the voters
 * or more look dead, nothing happens. A dead voter becomes a learner: if it comes back, it
 * continues with its own log. It is removed at once only if a new server with its name has taken
 * its place, because its data directory is gone. An evicted server that comes back joins again by
 * itself; the reason says that it may.
 * Source: docs/adr/0014.
 */

import { evictionReason } from '../../base/may-rejoin.js';
import { formatDuration } from '../../base/units.js';
import type { MemberChange, MemberId } from '../../raft/types.js';
import {
  deadForMillis,
  isDead,
  isLongDead,
  isReady,
  isUp,
  whyPaused,
  witnesses,
} from './member-health.js';
import { type MemberView, nameOf, namesOf, type Plan, type PlannerInput, rest } from './plan.js';
import {
  checked,
  hasWrongVoterCount,
  oddAtMost,
  quorumError,
  tolerated,
  votersLeast,
  whoStepBack,
} from './quorums.js';

/** A dead voter and the learner that takes its place. */
interface Swap {
  readonly out: MemberId;
  readonly in: MemberId;
}

/**
 * Replaces dead voters by ready standbys, as many as both quorums allow. Null: no voter is dead, or
 * their number is at fault. The latter is corrected first, and dead voters then step back first.
 */
export function swapDead(input: PlannerInput): Plan | null {
  const { configuration } = input;
  if (hasWrongVoterCount(input)) return null;
  const dead = configuration.voters.filter((id) => isDead(input, id));
  if (dead.length === 0) return null;
  const frozen = whyPaused(input);
  if (frozen !== null) return rest(frozen);
  const swaps = pairUp(input, dead);
  if (swaps.length === 0) {
    return rest(`no standby is ready to replace ${namesOf(configuration, dead)}`);
  }
  for (let count = swaps.length; count > 1; count--) {
    const changes = stepsOf(input, swaps.slice(0, count));
    if (quorumError(input, changes) === null) {
      return healed(input, changes, reasonOf(input, swaps.slice(0, count)));
    }
  }
  const first = swaps.slice(0, 1);
  return healed(input, stepsOf(input, first), reasonOf(input, first));
}

/** The change, if both quorums keep a majority. Its reason marks an eviction. */
function healed(input: PlannerInput, changes: readonly MemberChange[], reason: string): Plan {
  const putsOut = changes.some(({ op }) => op === 'remove');
  return checked(input, changes, putsOut ? evictionReason(reason) : reason);
}

/** Each dead voter gets the ready learner of its own name, else the oldest free one. */
function pairUp(input: PlannerInput, dead: readonly MemberId[]): readonly Swap[] {
  const { configuration } = input;
  const free = configuration.learners.filter((id) => isReady(input, id));
  const swaps: Swap[] = [];
  const take = (out: MemberId, wanted: MemberId | undefined): void => {
    if (wanted === undefined) return;
    free.splice(free.indexOf(wanted), 1);
    swaps.push({ out, in: wanted });
  };
  for (const out of dead) {
    take(
      out,
      free.find((id) => isNamesake(input, out, id)),
    );
  }
  for (const out of dead) if (swaps.every((swap) => swap.out !== out)) take(out, free[0]);
  return swaps;
}

function stepsOf(input: PlannerInput, swaps: readonly Swap[]): readonly MemberChange[] {
  return swaps.flatMap((swap): MemberChange[] => [
    { op: hasSuccessor(input, swap.out) ? 'remove' : 'demote', id: swap.out },
    { op: 'promote', id: swap.in },
  ]);
}

function reasonOf(input: PlannerInput, swaps: readonly Swap[]): string {
  const { configuration } = input;
  const lines = swaps.map((swap) => {
    const name = nameOf(configuration, swap.out);
    const isWiped = hasSuccessor(input, swap.out);
    const never = isWiped ? '; its machine returned with an empty data directory' : '';
    const joiningServer = nameOf(configuration, swap.in);
    return `${joiningServer} replaces ${name}: dead ${seen(input, swap.out)}${never}`;
  });
  return lines.join('; ');
}

/**
 * Reduces the voters to live ones after a long time, if that tolerates more failures. It does so at
 * once, if it tolerates no fewer, when a new server has already taken the name and place of a dead
 * voter, which will not come back. Null: no voter is dead.
 */
export function shrink(input: PlannerInput): Plan | null {
  const { configuration, policy } = input;
  const { voters } = configuration;
  const dead = voters.filter((id) => isDead(input, id));
  if (dead.length === 0 || hasWrongVoterCount(input)) return null;
  const frozen = whyPaused(input);
  if (frozen !== null) return rest(frozen);
  const names = namesOf(configuration, dead);
  const live = voters.filter((id) => isUp(input, id));
  const count = oddAtMost(live.length);
  const gain = tolerated(count, count) - tolerated(live.length, voters.length);
  const isInVain = dead.some((id) => hasSuccessor(input, id));
  const least = votersLeast(input);
  if (count < least) return rest(`keeping ${voters.length} voters: the minimum is ${least}`);
  if (gain < (isInVain ? 0 : 1)) {
    return rest(
      `keeping ${voters.length} voters: without ${names} they would not tolerate more ` +
        'failures',
    );
  }
  const silent = voters.filter((id) => !isUp(input, id));
  if (
    !silent.every((id) => isLongDead(input, id) || (isDead(input, id) && hasSuccessor(input, id)))
  ) {
    const after = formatDuration(policy.shrinkAfterMillis);
    return rest(
      `before the number of voters is reduced, ${names} must have been dead for ${after}`,
    );
  }
  const changes = [...silent, ...whoStepBack(input, live, live.length - count)].map(
    (id): MemberChange => ({
      op: !isUp(input, id) && hasSuccessor(input, id) ? 'remove' : 'demote',
      id,
    }),
  );
  const evidence = silent.map(
    (id) => `${nameOf(configuration, id)} has been dead ${seen(input, id)}`,
  );
  return healed(input, changes, `${voters.length} → ${count} voters: ${evidence.join('; ')}`);
}

/** Evicts one learner; null: none is to be evicted. */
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
  if (gone !== undefined) why = `has been dead ${seen(input, id)}`;
  if (replaced !== undefined) why = `has a successor with its name, and ${why}`;
  return healed(input, [{ op: 'remove', id }], `${name} evicted: it ${why}`);
}

/** It answers, but its log does not grow. */
function isStuck(input: PlannerInput, id: MemberId): boolean {
  const view = input.members.get(id);
  return view?.alive === true && view.stalledForMillis >= input.policy.stuckAfterMillis;
}

/** Whether `younger` was admitted after `id`, under the same name. */
function isNamesake({ configuration }: PlannerInput, id: MemberId, younger: MemberId): boolean {
  const name = (of: MemberId): string | undefined =>
    configuration.members.find((member) => member.id === of)?.name;
  return younger > id && name(id) === name(younger);
}

/** Whether a newer member with the same name answers: it takes the place of `id`. */
function hasSuccessor(input: PlannerInput, id: MemberId): boolean {
  return input.configuration.members.some(
    (member) => isNamesake(input, id, member.id) && isUp(input, member.id),
  );
}

/** Names shared by two members that are not dead: an operator must rename one of them. */
export function sharedNames(input: PlannerInput): readonly string[] {
  const { members } = input.configuration;
  const lines: string[] = [];
  for (const { id, name } of members) {
    const younger = members.find((member) => isNamesake(input, id, member.id));
    if (younger === undefined || isDead(input, id)) continue;
    lines.push(`members ${id} and ${younger.id} are both named ${name}: give them different names`);
  }
  return lines;
}

function seen(input: PlannerInput, id: MemberId): string {
  const view: MemberView | undefined = input.members.get(id);
  const millis = Math.round(deadForMillis(input, id) / 1000) * 1000;
  return view === undefined ? '' : `for ${formatDuration(millis)} (${witnesses(view)})`;
}
