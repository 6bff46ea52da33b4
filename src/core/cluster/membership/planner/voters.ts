/**
 * Chooses the voters. Every change of voters comes from the one search of this file, for the best
 * set (placement.ts) that the cluster can change to now. It grows a cluster, replaces failed
 * voters, spreads the votes over zones, and meets the wishes of all members that stop, are drained
 * or leave, in one joint change.
 *
 * Invariants: the old and the new voters each have a majority that responds. A change never lowers
 * what the cluster tolerates at that moment, unless a member leaves or the policy demands another
 * number of voters. A wish never lowers how many lasting disks the cluster may lose. Silence alone
 * costs no vote, and while half of the voters or more look dead, none is replaced unless it wishes
 * that. A voter that loses its vote becomes a learner, and can continue with its own log. It is
 * removed at once only if a new server has its name, because then its data directory is gone.
 * Source: Raft thesis 4.2.1, 4.2.2 and 4.4; docs/adr/0009 and 0010.
 */

import { evictionReason } from '../../../machine/may-rejoin.ts';
import type { MemberChange, MemberId } from '../../../raft/types.ts';
import { lastingObstacleOf, leadRankOf, obstacleText, transferTo } from './leadership.ts';
import {
  hasSuccessor,
  hasWishes,
  isDead,
  isEligible,
  isLagging,
  isLasting,
  isLongFailed,
  isNamesake,
  isReady,
  isReplica,
  isSlow,
  isStopping,
  isUp,
  locationOf,
  missingLinksOf,
  problemOf,
  whoIsAwaited,
  whyPaused,
  wishOf,
} from './member-health.ts';
import {
  bestOf,
  type Candidate,
  compareScores,
  distinctSubsets,
  safetyOf,
  scoreOf,
  shortlist,
  spareOf,
  type Voters,
} from './placement.ts';
import { nameOf, type Plan, type PlannerInput, rest } from './plan.ts';
import { hasWrongVoterCount, mayStay, oddAtMost, votersLeast, whyNoQuorum } from './quorums.ts';
import { failureOf, gainOf, reasonOf, whyNoChange } from './voter-reasons.ts';

/** Everything that the search for the best set of voters depends on. */
interface Choice {
  readonly candidates: Voters;
  readonly present: Voters;
  /** The numbers of voters that are allowed. */
  readonly sizes: readonly number[];
  /** A set with fewer voters than this must survive the loss of a zone, or give the majority back
   * to lasting disks. */
  readonly sizeKept: number;
  /** The operator's minimum of voters. Reaching the minimum comes before the goals of `scoreOf`. */
  readonly sizeLeast: number;
  /** Whether a voter wishes to lose its vote. */
  readonly hasWishes: boolean;
  /** Whether the number of voters must be corrected. */
  readonly isMiscounted: boolean;
  /** Why no member may be treated as dead; null: failure detection works. */
  readonly paused: string | null;
}

/** The result of the search. */
interface Found {
  /** The best set of voters, if all members responded. */
  readonly ideal: Voters;
  /** The best set to which the cluster can change now, or else the present voters. */
  readonly next: Voters;
  /** Why `next` is not `ideal`; null: it is. */
  readonly error: string | null;
}

/** The change to the best set of voters that is possible now, or why there is none. */
export function placeVoters(input: PlannerInput): Plan {
  const { configuration, leader } = input;
  const { next, error } = search(choiceOf(input));
  const ids = next.map(({ id }) => id);
  const isSame = ids.join() === configuration.voters.join();
  const awaited = hasWishes(input) ? whoIsWorthWaitingFor(input, ids) : undefined;
  if (awaited !== undefined) return rest(`${nameOf(configuration, awaited)} is almost ready`, true);
  if (isSame && error === null) return rest(whyNoChange(input, next));
  const obstacle = whyNoQuorum(input) ?? (isSame ? error : null);
  if (obstacle !== null) return rest(obstacle);
  // A leader that stops has looked for a successor already (`handOver`).
  if (!ids.includes(leader) && !isStopping(input, leader) && !mayOnlyStandbyLead(input, next)) {
    const why = `is to give up its vote, so that ${gainOf(input, next)}`;
    const stays = wishOf(input, leader) === 'stay';
    const phrase = `${nameOf(configuration, leader)} ${stays ? why : 'is leaving'}`;
    const transfer = transferTo(input, ids, phrase);
    // No wish waits for a successor. Without one, the leader demotes itself, and then steps down.
    if (transfer.kind === 'transfer' || (stays && !hasWishes(input))) return transfer;
  }
  const changes = changesTo(input, next);
  const reason = reasonOf(input, changes, next);
  const evicts = changes.some(({ op }) => op === 'remove');
  return { kind: 'change', changes, reason: evicts ? evictionReason(reason) : reason };
}

/** A member that may be in service in a moment, and would allow more or better voters than `next`.
 * A server that stops does not wait for a better successor than it has. */
function whoIsWorthWaitingFor(input: PlannerInput, next: readonly MemberId[]) {
  const { voters, learners } = input.configuration;
  if (next.length < voters.length) return whoIsAwaited(input);
  const isHurried = voters.some((id) => isStopping(input, id) && !next.includes(id));
  return isHurried ? undefined : whoIsAwaited(input, learners);
}

/** Whether no present voter in `next` may lead, but another member of `next` may. The leader then
 * has no successor until a standby has taken its vote. */
function mayOnlyStandbyLead(input: PlannerInput, next: Voters): boolean {
  return (
    next.every(({ id, votes }) => !votes || lastingObstacleOf(input, id) !== null) &&
    next.some(({ id }) => obstacleText(input, id) === null)
  );
}

/** The voters that the cluster would change to now, and why they are not better ones. */
export function nextVoters(input: PlannerInput): Pick<Found, 'error'> & { ids: MemberId[] } {
  const { next, error } = search(choiceOf(input));
  return { ids: next.map(({ id }) => id), error };
}

/** Whether a voter is still in the best set of voters once all healthy learners are stable. */
export function keepsVote(input: PlannerInput, id: MemberId): boolean {
  return search(choiceOf(input, isEligible)).ideal.some((voter) => voter.id === id);
}

function candidateOf(input: PlannerInput, id: MemberId, dead: readonly MemberId[]): Candidate {
  const hasFailed = dead.includes(id) || (problemOf(input, id) !== null && !whyPaused(input));
  const works = !hasFailed && wishOf(input, id) === 'stay' && !isReplica(input, id);
  const votes = input.configuration.voters.includes(id);
  const stores = isUp(input, id) && !isLagging(input, id);
  return {
    ...locationOf(input, id),
    unlinked: missingLinksOf(input, id),
    votes,
    leads: id === input.leader,
    leaves: wishOf(input, id) === 'leave',
    lasts: isLasting(input, id) && !dead.includes(id),
    works,
    answers: works && stores,
    isUp: isUp(input, id),
    stores,
    isUntried: !votes && !isReady(input, id) && hasWishes(input),
    isGone: isReplica(input, id) || (dead.includes(id) && hasSuccessor(input, id)),
    isSlow: isSlow(input, id),
    leadRank: leadRankOf(input, id),
    isSuccessor: dead.some((former) => isNamesake(input, former, id)),
  };
}

/** @param mayVote which learners are candidates. A wish cannot wait for the stabilisation time. */
function choiceOf(input: PlannerInput, mayVote = hasWishes(input) ? isEligible : isReady): Choice {
  const { voters, learners } = input.configuration;
  const paused = whyPaused(input);
  const dead = paused === null ? voters.filter((id) => isDead(input, id)) : [];
  const ids = [...voters, ...learners.filter((id) => mayVote(input, id))].sort((a, b) => a - b);
  const all = ids.map((id) => candidateOf(input, id, dead));
  const present = all.filter(({ votes }) => votes);
  return {
    candidates: shortlist(all, input.policy.votersWanted),
    present,
    ...sizesOf(input, present),
    sizeLeast: votersLeast(input),
    hasWishes: hasWishes(input),
    isMiscounted: hasWrongVoterCount(input),
    paused,
  };
}

function sizesOf(input: PlannerInput, present: Voters): Pick<Choice, 'sizes' | 'sizeKept'> {
  const { votersWanted } = input.policy;
  const now = present.length;
  // A wish adds no vote, because the next servers to stop may need the standbys. Only two voters
  // get a third.
  const most = Math.min(votersWanted, hasWishes(input) ? now + Number(now === 2) : votersWanted);
  const all = Array.from({ length: most }, (_, at) => at + 1).filter((n) => mayStay(input, n));
  const leaving = present.filter(({ leaves }) => leaves);
  if (leaving.length > 0) {
    // A server that stops goes in any case. A removal takes no more votes than it must, and is
    // rejected if those that remain are no majority.
    const isFree = leaving.some(({ id }) => isStopping(input, id));
    const least = isFree ? 1 : Math.min(now - leaving.length, 2, most);
    return { sizes: all.filter((size) => size >= least), sizeKept: 0 };
  }
  // Voters that may come back keep their votes for a long time. Only dead voters are dropped
  // sooner, if `sizeKept` allows that.
  const awaited = present.filter(
    ({ id, answers, isGone }) => !answers && !isGone && !isLongFailed(input, id),
  );
  const usual = Math.min(oddAtMost(now), votersWanted);
  const mustWait = awaited.some(({ id, works }) => works || wishOf(input, id) !== 'stay');
  const sizes = all.filter((size) => (size === 2 ? now === 2 : !mustWait || size >= usual));
  return { sizes, sizeKept: awaited.length > 0 ? usual : 0 };
}

/** All sets of voters that the cluster may have. Without a wish, a set of one or two contains only
 * present voters, because every majority of so few would need the new one. */
function* allowedSets(choice: Choice): Generator<Voters> {
  const { candidates, present, hasWishes } = choice;
  const [lasting, voters] = [spareOf(present, 'lasts'), candidates.filter(({ votes }) => votes)];
  for (const size of choice.sizes) {
    for (const set of distinctSubsets(size < 3 && !hasWishes ? voters : candidates, size)) {
      if (hasWishes && !choice.isMiscounted && spareOf(set, 'lasts') < lasting) continue;
      const [isDurable, survivesZone] = size < choice.sizeKept ? safetyOf(set, 'works') : [];
      if (size >= choice.sizeKept || survivesZone || (isDurable && lasting < 0)) yield set;
    }
  }
}

/** A cache of the results of searches, by the JSON of their input. The leader asks ten times a
 * second, for several inputs if requests wait, and the answers seldom change. */
const searches = new Map<string, Found>();
const searchesMax = 8;

function search(choice: Choice): Found {
  const text = JSON.stringify(choice);
  if (searches.size >= searchesMax && !searches.has(text)) searches.clear();
  return searches.getOrInsertComputed(text, () => {
    const { present, sizeLeast } = choice;
    const shrinks = present.some(({ leaves }) => leaves);
    const bestAmong = (sets: readonly Voters[]): Voters =>
      bestOf(sets, (set) => [
        -set.filter(({ leaves }) => leaves).length,
        // A cluster that shrinks would rather have too few voters than no majority that runs.
        Number(shrinks && spareOf(set, 'works') >= 0),
        Math.min(set.length, sizeLeast),
        ...scoreOf(set, present.length),
      ]) ?? present;
    const sets = [...allowedSets(choice)];
    const ideal = bestAmong(sets);
    const error = whyNotNow(ideal, choice);
    const possible = (): Voters[] => sets.filter((set) => whyNotNow(set, choice) === null);
    return { ideal, next: error === null ? ideal : bestAmong(possible()), error };
  });
}

/** Why the cluster cannot change to these voters now; null: it can, or has them already. */
function whyNotNow(set: Voters, { present, ...choice }: Choice): string | null {
  const kept = set.filter(({ votes }) => votes).length;
  if (kept === set.length && kept === present.length) return null;
  const only = (trait: 'isUp' | 'stores'): string =>
    `only ${set.filter((one) => one[trait]).length} of the ${set.length} voters after the change`;
  if (spareOf(set, 'isUp') < 0) return `${only('isUp')} respond`;
  const stopsWrites = spareOf(present, 'stores') >= 0 && spareOf(set, 'stores') < 0;
  if (stopsWrites) return `${only('stores')} store entries`;
  if (present.some(({ leaves }) => leaves)) return null;
  const isCorrection = choice.isMiscounted && kept === set.length;
  const judges = !choice.hasWishes && kept < present.length && !isCorrection;
  if (judges && choice.paused !== null) return choice.paused;
  if (choice.isMiscounted || present.length < Math.min(set.length, choice.sizeLeast)) return null;
  const isLower = compareScores(safetyOf(set, 'answers'), safetyOf(present, 'answers')) < 0;
  return isLower ? 'the votes move when all voters respond: now it would be less safe' : null;
}

/** The changes that lead from the present voters to `next`. Each demotion or removal is followed by
 * the promotion of a successor, if there is any. Failed voters come first. */
function changesTo(input: PlannerInput, next: Voters): readonly MemberChange[] {
  const coming = next.filter(({ votes }) => !votes).map(({ id }) => id);
  const isReplaced = (id: MemberId): boolean =>
    isDead(input, id) && whyPaused(input) === null && hasSuccessor(input, id);
  const urgency = (id: MemberId) => Number(isReplaced(id)) + Number(failureOf(input, id) !== null);
  const going = input.configuration.voters
    .filter((id) => next.every((voter) => voter.id !== id))
    .sort((a, b) => urgency(b) - urgency(a));
  const changes: MemberChange[] = [];
  for (const id of going) {
    changes.push({ op: isReplaced(id) ? 'remove' : 'demote', id });
    const namesake = coming.findIndex((other) => isNamesake(input, id, other));
    for (const successor of coming.splice(Math.max(0, namesake), 1)) {
      changes.push({ op: 'promote', id: successor });
    }
  }
  return [...changes, ...coming.map((id): MemberChange => ({ op: 'promote', id }))];
}
