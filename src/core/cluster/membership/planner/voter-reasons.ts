/**
 * Says in plain words why the votes move, or why they stay. It decides nothing.
 */

import { oneLine } from '../../../base/text/one-line.ts';
import { formatDuration } from '../../../base/text/units.ts';
import type { MemberChange, MemberId } from '../../../raft/types.ts';
import { toleranceText } from '../../../wire/status/tolerance-text.ts';
import {
  deathText,
  goneWord,
  hasSuccessor,
  isDead,
  isDrained,
  isLasting,
  isReady,
  isReplica,
  isSlow,
  isUp,
  locationOf,
  problemText,
  whyPaused,
  wishOf,
} from './member-health.ts';
import type { Voters } from './placement.ts';
import { nameOf, namesOf, type PlannerInput } from './plan.ts';
import { hasWrongVoterCount, oddAtMost, votersAfter, votersLeast } from './quorums.ts';
import { toleranceOf, tolerated } from './tolerance.ts';

/** The longest reason for a change, bytes: half of what a configuration may hold. Only the longest
 * names and zones get near the limit. */
const reasonBytesMax = 2048;

const wishTexts = { stay: null, noVote: 'is stopping', leave: 'is leaving' } as const;

/** Why a voter cannot be counted on, as a phrase that follows its name; null: it can be counted
 * on. */
export function failureOf(input: PlannerInput, id: MemberId): string | null {
  if (isDead(input, id)) return `has been ${goneWord(input, id)} ${deathText(input, id)}`;
  if (isDrained(input, id)) return 'is drained';
  if (isReplica(input, id)) return 'is a read replica';
  return problemText(input, id) ?? wishTexts[wishOf(input, id)];
}

/** A phrase that says which losses the cluster survives with these voters. Voters for which
 * `failureOf` has a reason never count. */
export function survivalOf(input: PlannerInput, voters: readonly MemberId[]): string {
  const working = voters.filter((id) => isUp(input, id) && failureOf(input, id) === null);
  const locations = working.map((id) => locationOf(input, id));
  const { servers, hosts, zones } = toleranceOf(locations, voters.length);
  return toleranceText(servers, hosts, locations.some(({ zone }) => zone !== null) ? zones : null);
}

/** A phrase that says what the cluster gains by changing from the present voters to `best`. */
export function gainOf(input: PlannerInput, best: Voters): string {
  const { configuration } = input;
  const ids = best.map(({ id }) => id);
  const passing = (voters: readonly MemberId[]): number =>
    voters.filter((id) => !isLasting(input, id)).length;
  if (passing(ids) < passing(configuration.voters)) return 'more votes are on disks that last';
  const [now, then] = [survivalOf(input, configuration.voters), survivalOf(input, ids)];
  if (then !== now) return `the cluster survives ${then} (before: ${now})`;
  const zonesOf = (voters: readonly MemberId[]): string =>
    voters
      .map((id) => locationOf(input, id).zone ?? 'none')
      .sort()
      .join(', ');
  const [before, after] = [zonesOf(configuration.voters), zonesOf(ids)];
  if (after !== before) return `the votes are in the zones ${after} (before: ${before})`;
  const slow = configuration.voters.find((id) => !ids.includes(id) && isSlow(input, id));
  if (slow === undefined) return 'a preferred leader votes';
  const millis = input.members.get(slow)?.report?.writeMillis;
  return `a faster disk votes (a write takes ${millis} ms on ${nameOf(configuration, slow)})`;
}

/** The reason for a membership change towards the best set of voters, one line with the
 * evidence. */
export function reasonOf(
  input: PlannerInput,
  changes: readonly MemberChange[],
  best: Voters,
): string {
  const { configuration, policy } = input;
  const idsOf = (...ops: readonly string[]): readonly MemberId[] =>
    changes.flatMap((change) => (ops.includes(change.op) && 'id' in change ? [change.id] : []));
  const [going, coming] = [idsOf('demote', 'remove'), idsOf('promote')];
  const lines = going
    .slice(0, coming.length)
    .map((id, at) => swapText(input, id, coming[at] as MemberId, best));
  const [from, to] = [configuration.voters.length, votersAfter(configuration, changes).length];
  const failures = going.slice(coming.length).flatMap((id) => {
    const failure = failureOf(input, id);
    return failure === null ? [] : [`${nameOf(configuration, id)} ${failure}`];
  });
  let why = failures.join('; ') || `so that ${gainOf(input, best)}`;
  if (to > from)
    why = `${namesOf(configuration, coming.slice(going.length))} up to date and healthy`;
  else if (from > policy.votersWanted) why = 'as configured';
  else if (hasWrongVoterCount(input)) why = 'the number of voters is kept odd';
  if (to !== from) lines.push(`${from} → ${to} voters: ${why}`);
  return oneLine(lines.join('; '), reasonBytesMax);
}

function swapText(input: PlannerInput, id: MemberId, successor: MemberId, best: Voters): string {
  const { configuration } = input;
  const swap = `${nameOf(configuration, successor)} replaces ${nameOf(configuration, id)}`;
  if (isDead(input, id)) {
    const isWiped = hasSuccessor(input, id);
    const never = isWiped ? '; its machine returned with an empty data directory' : '';
    return `${swap}: ${goneWord(input, id)} ${deathText(input, id)}${never}`;
  }
  const failure = failureOf(input, id);
  return failure === null ? `${swap}, so that ${gainOf(input, best)}` : `${swap}: it ${failure}`;
}

/** Explains why the voters stay as they are, when the present set is the best that is allowed. */
export function whyNoChange(input: PlannerInput, voters: Voters): string {
  const failed = voters.map(({ id }) => id).filter((id) => failureOf(input, id) !== null);
  if (failed.length === 0) return whyNoPromotion(input);
  const names = namesOf(input.configuration, failed);
  const standbys = input.configuration.learners.filter((id) => isReady(input, id));
  const arePassing = standbys.length > 0 && !standbys.some((id) => isLasting(input, id));
  const standby = arePassing ? 'standby with a lasting disk' : 'standby';
  const kept = `no ${standby} is ready to replace ${names}; ${whyNoReduction(input)}`;
  return whyPaused(input) ?? kept;
}

function whyNoPromotion(input: PlannerInput): string {
  const { configuration, policy } = input;
  const voters = configuration.voters.length;
  const learners = configuration.learners.filter((id) => !isReplica(input, id));
  const ready = learners.filter((id) => isReady(input, id)).length;
  if (voters >= policy.votersWanted) return `there are already ${voters} voters, as configured`;
  if (learners.length === 0) return 'there is no learner to promote';
  const drained = learners.filter((id) => isDrained(input, id));
  if (drained.length === learners.length) {
    return `drained servers get no vote: ${namesOf(configuration, drained)}`;
  }
  if (ready === 0) return 'no learner has been up to date and healthy for long enough';
  if (oddAtMost(voters + ready) > voters) {
    if (learners.some((id) => !isLasting(input, id))) {
      return `keeping ${voters} voters: servers with leave-on-stop would have too many votes`;
    }
    return `keeping ${voters} voters: with more, one zone or host would have too many votes`;
  }
  return `the number of voters is kept odd: ${voters} voters, and ${ready} ready to vote`;
}

function whyNoReduction(input: PlannerInput): string {
  const { configuration, policy } = input;
  const failed = configuration.voters.filter(
    (id) => !isUp(input, id) || failureOf(input, id) !== null,
  );
  const voters = configuration.voters.length;
  const names = namesOf(configuration, failed);
  const count = oddAtMost(voters - failed.length);
  const least = votersLeast(input);
  if (count < least) return `keeping ${voters} voters: the minimum is ${least}`;
  const drained = failed.filter((id) => isDrained(input, id) && !isDead(input, id));
  if (drained.length > 0) return `keeping ${voters} voters during a drain`;
  if (tolerated(count, count) <= tolerated(voters - failed.length, voters)) {
    return `keeping ${voters} voters: without ${names} they would not tolerate more failures`;
  }
  const after = formatDuration(policy.shrinkAfterMillis);
  return `before the number of voters is reduced, ${names} must have been dead for ${after}`;
}
