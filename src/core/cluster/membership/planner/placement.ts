/**
 * Which members should vote: one order of goals, and a search of all sets of candidates for the
 * best set. The search knows nothing of time or gossip: `voters.ts` describes the members to it.
 *
 * Invariant: the voters change only to a better set, and a set that is as good as the best set
 * stays. So the changes end when the members no longer change. Source: docs/adr/0010.
 */

import { majority } from '../../../raft/configuration/quorum.ts';
import {
  type Domain,
  groupSizes,
  type Location,
  subsets,
  toleranceOf,
  tolerated,
} from './tolerance.ts';

/** A voter, or a standby (a learner that has caught up) that could become a voter. */
export interface Candidate extends Location {
  readonly votes: boolean;
  readonly leads: boolean;
  /** Whether the member wishes to leave the cluster. */
  readonly leaves: boolean;
  /** Whether the member's disk is expected to be there after a stop of the whole cluster. */
  readonly lasts: boolean;
  /** Whether the member can be counted on: it wishes to stay, and is not dead, unhealthy or a read
   * replica. It may be silent for a moment. */
  readonly works: boolean;
  /** Whether the member answers the leader now. */
  readonly isUp: boolean;
  /** Whether the member answers the leader now, and does not lag. */
  readonly stores: boolean;
  /** Whether the member both `works` and `stores`. */
  readonly answers: boolean;
  /** Whether the member is a learner that is a candidate only because a wish cannot wait. */
  readonly isUntried: boolean;
  /** Whether the member will never work as a voter again: it is a read replica, or is dead and
   * replaced. */
  readonly isGone: boolean;
  readonly isSlow: boolean;
  /** How much the operator wants the member to lead; lower is better. */
  readonly leadRank: number;
  /** Whether the member has the name of an older, dead voter, and so is meant to replace that
   * voter. */
  readonly isSuccessor: boolean;
}

/** A set of voters. */
export type Voters = readonly Candidate[];

/** A score that is compared lexicographically: the most important number first; higher is
 * better. */
export type Score = readonly number[];

/** Negative if `one` is worse than `other`, positive if it is better. */
export function compareScores(one: Score, other: Score): number {
  const at = one.findIndex((value, index) => value !== other[index]);
  return at < 0 ? 0 : (one[at] as number) - (other[at] as number);
}

/** The first of the items with the highest score; undefined if there are none. */
export function bestOf<T>(items: Iterable<T>, scoreOf: (item: T) => Score): T | undefined {
  let best: { readonly item: T; readonly score: Score } | undefined;
  for (const item of items) {
    const score = scoreOf(item);
    if (best === undefined || compareScores(score, best.score) > 0) best = { item, score };
  }
  return best?.item;
}

/** A property that some voters have. */
type Trait = 'lasts' | 'works' | 'isUp' | 'stores';

/** How many of the voters with a trait may be lost and leave a majority; -1: they are none. */
export function spareOf(voters: Voters, trait: Trait): number {
  return Math.max(-1, tolerated(voters.filter((voter) => voter[trait]).length, voters.length));
}

/**
 * Scores the fault tolerance of a set of voters: first whether lasting disks are its majority, then
 * whether it survives the loss of a zone, then how many hosts it can lose, then how many servers.
 * @param counted which voters count: the voters that work in the long run, or those that answer now
 */
export function safetyOf(voters: Voters, counted: 'works' | 'answers'): Score {
  const working = voters.filter((voter) => voter[counted]);
  const { zones, hosts, servers } = toleranceOf(working, voters.length);
  return [Number(spareOf(voters, 'lasts') >= 0), Math.min(zones, 1), hosts, servers];
}

/**
 * Scores a set of voters by all goals of the placement, the most important first.
 * @param votersNow the present number of voters
 */
export function scoreOf(voters: Voters, votersNow: number): Score {
  const working = voters.filter(({ works }) => works);
  const count = (has: (voter: Candidate) => boolean): number => voters.filter(has).length;
  const crowding = (kind: Domain, among: Voters = working): number =>
    groupSizes(among, kind).reduce((sum, size) => sum + size * size, 0);
  return [
    ...safetyOf(voters, 'works'),
    // Among equally safe sets: drop voters that are gone for good, otherwise keep the number of
    // voters, prefer working voters, lasting disks and proven standbys, and spread the votes evenly
    // over the zones.
    -count(({ isGone }) => isGone),
    -Math.abs(voters.length - votersNow),
    working.length,
    count(({ lasts }) => lasts),
    -count(({ isUntried }) => isUntried),
    -crowding('zone'),
    // Next, prefer sets with the operator's preferred leader, and with few slow disks.
    -Math.min(...working.map(({ leadRank }) => leadRank)),
    -count(({ isSlow }) => isSlow),
    // Next, prefer sets that need the fewest promotions.
    -count(({ votes }) => !votes),
    // The remaining goals only break ties among sets that need equally many promotions.
    count(({ leads }) => leads),
    count(({ answers }) => answers),
    -crowding('zone', voters),
    -crowding('host'),
    count(({ isSuccessor }) => isSuccessor),
    -voters.reduce((sum, { id }) => sum + id, 0),
  ];
}

/**
 * Like `subsets`, but of the sets that differ only in interchangeable candidates, yields just the
 * set with the oldest members. That leaves a few hundred of up to 11,440 sets of seven.
 */
export function* distinctSubsets(candidates: Voters, size: number): Generator<Voters> {
  const traitsOf = (one: Candidate): string => {
    const shared = (kind: Domain) =>
      candidates.some((other) => other !== one && other[kind] === one[kind]) && [one[kind]];
    return JSON.stringify({ ...one, id: 0, zone: shared('zone'), host: shared('host') });
  };
  const traits = candidates.map(traitsOf);
  const elders = new Map(
    candidates.map((one, at) => [
      one,
      candidates[traits.slice(0, at).lastIndexOf(traits[at] as string)],
    ]),
  );
  for (const set of subsets(candidates, size)) {
    if (set.every((one) => set.includes(elders.get(one) ?? one))) yield set;
  }
}

/** Up to this many candidates all are searched: at most 252 sets of one size. */
const searchedMax = 10;

/**
 * The candidates among which the best set of voters is searched. If there are many, only the voters
 * and the candidates that spread best over the zones or the hosts remain. The latter do not depend
 * on who votes, so a membership change does not alter them.
 */
export function shortlist(candidates: Voters, votersWanted: number): Voters {
  if (candidates.length <= searchedMax) return candidates;
  const voters = candidates.filter(({ votes }) => votes);
  // After a bootstrap by very many servers, most voters are demoted before any learner gets a vote.
  const isCrowded = voters.length > searchedMax;
  const working = (isCrowded ? voters : candidates).filter(({ works }) => works);
  const lasting = working.filter(({ lasts }) => lasts);
  const chosen = new Set([
    ...voters.filter(({ leads }) => leads || !isCrowded),
    ...(working.length < votersWanted ? voters.slice(0, votersWanted) : []),
    ...spreadOver(working, ['zone', 'host'], votersWanted + 1),
    ...spreadOver(working, ['host', 'zone'], votersWanted),
    ...spreadOver(lasting, ['zone', 'host'], majority(votersWanted)),
  ]);
  return candidates.filter((candidate) => chosen.has(candidate));
}

/** Picks `count` candidates, each from the zone or host from which the fewest were picked
 * before. */
function spreadOver(candidates: Voters, kinds: readonly Domain[], count: number): Voters {
  const taken: Candidate[] = [];
  while (taken.length < Math.min(count, candidates.length)) {
    const others = candidates.filter((candidate) => !taken.includes(candidate));
    const next = bestOf(others, (one) => [
      ...kinds.map((kind) => -taken.filter((other) => other[kind] === one[kind]).length),
      Number(one.lasts),
      -one.unlinked.length,
      -one.leadRank,
      -Number(one.isSlow),
    ]);
    taken.push(next as Candidate);
  }
  return taken;
}
