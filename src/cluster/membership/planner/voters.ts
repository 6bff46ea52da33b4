/**
 * Moves the votes towards the best set of voters (placement.ts), one joint change at a time. This
 * one rule grows a cluster, replaces dead, unhealthy and drained voters, spreads the votes over
 * zones, and reduces their number.
 *
 * Invariants: a step keeps both quorums (quorums.ts). It keeps the leader, unless only a standby
 * may lead after it. It never lowers what the cluster tolerates at that moment, unless the policy
 * demands another number of voters. That number is odd, and not below the minimum. Silence alone
 * costs no vote. While half of the voters or more look dead, none is replaced. A dead voter becomes
 * a learner: if it comes back, it continues with its own log. It is removed at once only if a new
 * server has its name, because then its data directory is gone.
 * Source: Raft thesis 4.2.1, 4.2.2 and 4.4; docs/adr/0009 and 0010.
 */

import { oneLine } from '../../../base/text/one-line.ts';
import type { MemberChange, MemberId } from '../../../raft/types.ts';
import { evictionReason } from '../../../state/cluster/may-rejoin.ts';
import { lastingObstacleOf, leadRankOf, obstacleText, transferTo } from './leadership.ts';
import {
  hasSuccessor,
  isCatchingUp,
  isDead,
  isDrained,
  isEligible,
  isLagging,
  isLongFailed,
  isNamesake,
  isReady,
  isReplica,
  isSlow,
  isStopping,
  isUp,
  locationOf,
  problemOf,
  whyPaused,
} from './member-health.ts';
import {
  bestOf,
  type Candidate,
  compareScores,
  distinctSubsets,
  safetyOf,
  scoreOf,
  shortlist,
  subsets,
  type Voters,
} from './placement.ts';
import { nameOf, type Plan, type PlannerInput, rest } from './plan.ts';
import { hasWrongVoterCount, mayStay, oddAtMost, quorumError, votersLeast } from './quorums.ts';
import { gainOf, reasonOf, whyNoChange } from './voter-reasons.ts';

/** The longest reason for a change, bytes: half of what a configuration may hold. Only the longest
 * names and zones get near the limit. */
const reasonBytesMax = 2048;

/** Everything that the choice of the best set of voters depends on. */
interface Choice {
  readonly candidates: Voters;
  readonly votersNow: number;
  /** The numbers of voters that are allowed. */
  readonly sizes: readonly number[];
  /** A set with fewer voters than this must survive the loss of a zone. */
  readonly sizeKept: number;
  /** The operator's minimum of voters. Reaching the minimum comes before all other goals. */
  readonly sizeLeast: number;
}

/** The next step towards the best set of voters, or why there is none. */
export function placeVoters(input: PlannerInput): Plan {
  const choice = choiceOf(input);
  const best = bestSet(choice);
  const ids = best.map(({ id }) => id);
  if (ids.join() === input.configuration.voters.join()) return rest(whyNoChange(input, best));
  if (isWorthWaiting(input, best)) return rest('a better placed standby will soon be ready');
  const steps = [...stepsTowards(ids, choice)];
  if (steps.length === 0 && mayOnlyStandbyLead(input, best)) steps.push(best);
  const allowed = steps.filter((step) => stepError(input, step, choice) === null);
  const step = bestOf(allowed, (voters) => [
    -distance(voters, ids),
    ...safetyOf(voters, 'answers'),
  ]);
  if (step !== undefined) {
    const changes = changesTo(input, step);
    const reason = oneLine(reasonOf(input, changes, best), reasonBytesMax);
    const evicts = changes.some(({ op }) => op === 'remove');
    return { kind: 'change', changes, reason: evicts ? evictionReason(reason) : reason };
  }
  const [nearest] = steps;
  const error = nearest === undefined ? whyPaused(input) : stepError(input, nearest, choice);
  if (error !== null || ids.includes(input.leader)) return rest(error ?? 'no step is possible now');
  const leader = nameOf(input.configuration, input.leader);
  return transferTo(input, ids, `${leader} is to give up its vote, so that ${gainOf(input, best)}`);
}

/** Whether no present voter in `best` may lead, but another member of `best` may. The leader then
 * has no successor until a standby has taken its vote. */
function mayOnlyStandbyLead(input: PlannerInput, best: Voters): boolean {
  return (
    best.every(({ id, votes }) => !votes || lastingObstacleOf(input, id) !== null) &&
    best.some(({ id }) => obstacleText(input, id) === null)
  );
}

/**
 * Whether to delay moving a drained voter's vote, because a learner that is almost ready would give
 * a safer set. A drained voter still works, so there is no hurry. Otherwise the drain would end
 * with fewer zones, and the vote would move twice.
 */
function isWorthWaiting(input: PlannerInput, best: Voters): boolean {
  const { voters } = input.configuration;
  const isUrgent = voters.some((id) => !isUp(input, id) || problemOf(input, id) !== null);
  if (isUrgent || !voters.some((id) => isDrained(input, id))) return false;
  const soon = bestSet(choiceOf(input, (_, id) => isReady(input, id) || isCatchingUp(input, id)));
  return compareScores(safetyOf(soon, 'works'), safetyOf(best, 'works')) > 0;
}

/** The voters that the cluster moves towards. */
export function bestVoters(input: PlannerInput): readonly MemberId[] {
  return bestSet(choiceOf(input)).map(({ id }) => id);
}

/** Whether a voter is still in the best set of voters once all healthy learners are stable. */
export function keepsVote(input: PlannerInput, id: MemberId): boolean {
  return bestSet(choiceOf(input, isEligible)).some((voter) => voter.id === id);
}

/** The best of these possible sets of voters; undefined if `sets` is empty. Among equally safe
 * sets, a standby is preferred to a learner that has only just caught up. */
export function bestAmong(
  input: PlannerInput,
  sets: readonly (readonly MemberId[])[],
): readonly MemberId[] | undefined {
  const all = candidatesOf(input, isEligible);
  return bestOf(sets, (ids) => {
    const voters = all.filter(({ id }) => ids.includes(id));
    const untried = voters.filter(({ id, votes }) => !votes && !isReady(input, id)).length;
    return [...safetyOf(voters, 'answers'), -untried, ...scoreOf(voters, ids.length)];
  });
}

function candidatesOf(input: PlannerInput, mayVote = isReady): Voters {
  const { voters, learners } = input.configuration;
  const isPaused = whyPaused(input) !== null;
  const dead = isPaused ? [] : voters.filter((id) => isDead(input, id));
  const ids = [...voters, ...learners.filter((id) => mayVote(input, id))].sort((a, b) => a - b);
  return ids.map((id): Candidate => {
    const hasFailed = dead.includes(id) || (!isPaused && problemOf(input, id) !== null);
    const works = !hasFailed && !isDrained(input, id) && !isReplica(input, id);
    const { zone, host } = locationOf(input, id);
    return {
      id,
      zone,
      host,
      votes: voters.includes(id),
      leads: id === input.leader,
      works,
      answers: works && isUp(input, id) && !isLagging(input, id) && !isStopping(input, id),
      isDead: dead.includes(id),
      isGone: isReplica(input, id) || (dead.includes(id) && hasSuccessor(input, id)),
      isSlow: isSlow(input, id),
      leadRank: leadRankOf(input, id),
      isSuccessor: dead.some((former) => isNamesake(input, former, id)),
    };
  });
}

function choiceOf(input: PlannerInput, mayVote = isReady): Choice {
  const { configuration, policy } = input;
  const votersNow = configuration.voters.length;
  const all = candidatesOf(input, mayVote);
  // Voters that may come back keep their votes for a long time. Dead voters are dropped sooner only
  // if the smaller set survives the loss of a zone.
  const awaited = all.filter(
    ({ id, votes, answers, isGone }) => votes && !answers && !isGone && !isLongFailed(input, id),
  );
  const usual = Math.min(oddAtMost(votersNow), policy.votersWanted);
  const mustWait = awaited.some(({ id, works }) => works || isDrained(input, id));
  const sizes = votersNow === 2 && mayStay(input, 2) ? [2] : [];
  for (let size = mustWait ? usual : 1; size <= policy.votersWanted; size += 2) sizes.push(size);
  const candidates = shortlist(all, policy.votersWanted);
  const sizeKept = awaited.length > 0 ? usual : 0;
  return { candidates, votersNow, sizes, sizeKept, sizeLeast: votersLeast(input) };
}

/** All sets of voters that the cluster may have. A set of one or two can contain only present
 * voters, because every majority of so few would need the new, untested voter. */
function* allowedSets({ candidates, sizes, sizeKept }: Choice): Generator<Voters> {
  const voters = candidates.filter(({ votes }) => votes);
  for (const size of sizes) {
    for (const set of distinctSubsets(size < 3 ? voters : candidates, size)) {
      if (size >= sizeKept || safetyOf(set, 'works')[0] === 1) yield set;
    }
  }
}

/** A cache of the best sets of voters, by the JSON of their input. The leader asks ten times a
 * second, during a drain for up to three inputs, and the answers seldom change. */
const searches = new Map<string, Voters>();
const searchesMax = 8;

function bestSet(choice: Choice): Voters {
  const text = JSON.stringify(choice);
  const best =
    searches.get(text) ??
    bestOf(allowedSets(choice), (set) => [
      Math.min(set.length, choice.sizeLeast),
      ...scoreOf(set, choice.votersNow),
    ]) ??
    choice.candidates;
  if (searches.size >= searchesMax && !searches.has(text)) searches.clear();
  searches.set(text, best);
  return best;
}

/** The sets of voters that contain the leader and lie between the present voters and `best`. A dead
 * voter may be left out even if it is in `best`: the step may need other voters for its quorum. */
function* stepsTowards(best: readonly MemberId[], choice: Choice): Generator<Voters> {
  const { candidates, votersNow, sizes } = choice;
  const isKept = (one: Candidate): boolean =>
    one.leads || (one.votes && !one.isDead && best.includes(one.id));
  const kept = candidates.filter(isKept);
  const open = candidates.filter((one) => !isKept(one) && (one.votes || best.includes(one.id)));
  const [least, most] = [Math.min(votersNow, best.length), Math.max(votersNow, best.length)];
  for (const size of sizes) {
    if (size < Math.max(least, kept.length) || size > most) continue;
    for (const more of subsets(open, size - kept.length)) {
      const step = [...kept, ...more];
      if (size !== votersNow || step.some(({ votes }) => !votes)) yield step;
    }
  }
}

/** How many members are in only one of two sets. */
function distance(voters: Voters, ids: readonly MemberId[]): number {
  return voters.length + ids.length - 2 * voters.filter(({ id }) => ids.includes(id)).length;
}

/** Why the cluster cannot change to these voters now; null: it can. */
function stepError(input: PlannerInput, step: Voters, choice: Choice): string | null {
  const changes = changesTo(input, step);
  const error = quorumError(input, changes);
  if (error !== null) return error;
  const promotions = changes.filter(({ op }) => op === 'promote').length;
  const isCorrection = hasWrongVoterCount(input) && promotions === 0;
  const paused = promotions === changes.length || isCorrection ? null : whyPaused(input);
  const isOrdered =
    hasWrongVoterCount(input) || choice.votersNow < Math.min(step.length, choice.sizeLeast);
  if (paused !== null || isOrdered) return paused;
  const voters = choice.candidates.filter(({ votes }) => votes);
  const isLower = compareScores(safetyOf(step, 'answers'), safetyOf(voters, 'answers')) < 0;
  return isLower ? 'the votes move when all voters respond: now it would be less safe' : null;
}

/** The changes that lead from the present voters to `step`. Each demotion or removal is followed by
 * the promotion of a successor, if there is any. Failed voters come first. */
function changesTo(input: PlannerInput, step: Voters): readonly MemberChange[] {
  const coming = step.filter(({ votes }) => !votes).map(({ id }) => id);
  const isDeadNow = (id: MemberId): boolean => isDead(input, id) && whyPaused(input) === null;
  const isReplaced = (id: MemberId): boolean => isDeadNow(id) && hasSuccessor(input, id);
  const urgency = (id: MemberId): number =>
    Number(isReplaced(id)) + Number(isDeadNow(id) || problemOf(input, id) !== null);
  const going = input.configuration.voters
    .filter((id) => step.every((voter) => voter.id !== id))
    .sort((a, b) => urgency(b) - urgency(a));
  const changes: MemberChange[] = [];
  for (const id of going) {
    changes.push({ op: isReplaced(id) ? 'remove' : 'demote', id });
    const namesake = coming.findIndex((other) => isNamesake(input, id, other));
    for (const next of coming.splice(Math.max(0, namesake), 1)) {
      changes.push({ op: 'promote', id: next });
    }
  }
  return [...changes, ...coming.map((id): MemberChange => ({ op: 'promote', id }))];
}
