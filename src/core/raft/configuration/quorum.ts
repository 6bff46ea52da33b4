/**
 * Quorum arithmetic over a configuration, joint or not: the number that a majority of each half has
 * reached, and the result of a vote. It uses neither the log nor messages. Commit, read rounds and
 * check-quorum share `quorumIndex`, each with its own source of numbers.
 * Invariant: a half without voters decides nothing and blocks nothing.
 * Source: Raft thesis 4.3 (joint decisions need both majorities).
 */

import type { Configuration, MemberId } from '../types.ts';

/** Provides the number (an index, a round, a tick) that each member has reached. */
export interface IndexSource {
  indexOf(id: MemberId): number;
}

/** The result of an election so far. */
export type VoteResult = 'won' | 'lost' | 'pending';

// Scratch space for `halfIndex`, shared between calls so that an append reply allocates no
// array.
const sorted: number[] = [];

/** True for a joint configuration, in which decisions need a majority of both the old and the new
 * voters. */
export function isJoint(configuration: Configuration): boolean {
  return configuration.votersOutgoing.length > 0;
}

/** True when `id` is a voter. In a joint configuration, both old and new voters count. */
export function isVoter(configuration: Configuration, id: MemberId): boolean {
  return configuration.voters.includes(id) || configuration.votersOutgoing.includes(id);
}

/** The smallest majority of `voters` members. */
export function majority(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

function halfIndex(voters: readonly MemberId[], source: IndexSource): number {
  const count = voters.length;
  if (count === 0) return Number.POSITIVE_INFINITY;
  for (let i = 0; i < count; i++) {
    const value = source.indexOf(voters[i] as MemberId);
    let at = i;
    // Insertion sort, largest first, is fast enough: a voter set has seven members at most, mostly
    // three.
    for (; at > 0 && (sorted[at - 1] as number) < value; at--)
      sorted[at] = sorted[at - 1] as number;
    sorted[at] = value;
  }
  return sorted[majority(count) - 1] as number;
}

/** The largest number that majorities of both `voters` and `votersOutgoing` have reached. */
export function quorumIndex(configuration: Configuration, source: IndexSource): number {
  const incoming = halfIndex(configuration.voters, source);
  if (configuration.votersOutgoing.length === 0) return incoming;
  return Math.min(incoming, halfIndex(configuration.votersOutgoing, source));
}

/** Whether the members for which `counts` is true are a quorum. */
export function isQuorum(configuration: Configuration, counts: (id: MemberId) => boolean): boolean {
  return quorumIndex(configuration, { indexOf: (id) => Number(counts(id)) }) === 1;
}

function halfVote(voters: readonly MemberId[], votes: ReadonlyMap<MemberId, boolean>): VoteResult {
  let granted = 0;
  let rejected = 0;
  for (const id of voters) {
    const vote = votes.get(id);
    if (vote === true) granted++;
    else if (vote === false) rejected++;
  }
  const needed = majority(voters.length);
  if (voters.length === 0 || granted >= needed) return 'won';
  return voters.length - rejected < needed ? 'lost' : 'pending';
}

/**
 * The result of an election: won with a majority of both the old and the new voters, lost if either
 * majority has become impossible, otherwise pending. Votes of non-voters are ignored.
 */
export function voteResult(
  configuration: Configuration,
  votes: ReadonlyMap<MemberId, boolean>,
): VoteResult {
  const incoming = halfVote(configuration.voters, votes);
  const outgoing = halfVote(configuration.votersOutgoing, votes);
  if (incoming === 'lost' || outgoing === 'lost') return 'lost';
  return incoming === 'won' && outgoing === 'won' ? 'won' : 'pending';
}
