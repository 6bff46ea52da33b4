/**
 * Decides which members are damaged when states differ. Equal logs give equal states, so a state
 * that differs from the majority's was damaged by a bit error in memory or on disk, or by a bug.
 * The voters are compared; below three voters all members, because two can only disagree.
 *
 * This file is pure; replica/health/state-check supplies the hashes. Only hashes from the same
 * program version are compared.
 */

import type { Configuration, MemberInfo } from '../../raft/types.ts';

/** The fewest members among which a majority can outvote a damaged member. With fewer voters,
 * learners are compared too. */
const comparedMembersMin = 3;

/** The state hash that a compared member reported for one entry. */
export interface StateWitness {
  readonly name: string;
  /** The member's state hash; null if the member has not reported a hash for this entry. */
  readonly hash: string | null;
}

/**
 * The result of comparing a state hash. `alike`: a majority has this state, and `differing` names
 * the members that do not. `odd`: a majority has another state. `split`: all have reported, and no
 * state has a majority. `open`: too few have reported.
 */
export type StateVerdict =
  | { readonly kind: 'alike'; readonly differing: readonly string[] }
  | { readonly kind: 'odd'; readonly majority: readonly string[] }
  | { readonly kind: 'split' }
  | { readonly kind: 'open' };

/** The members whose states are compared. */
export function comparedMembersOf({ members, voters }: Configuration): readonly MemberInfo[] {
  return voters.length < comparedMembersMin
    ? members
    : members.filter(({ id }) => voters.includes(id));
}

/** Compares a state hash with the hashes that the members reported for the same entry.
 * @param own the hash to check; its owner may be one of the compared members */
export function compareStates(own: string, comparedMembers: readonly StateWitness[]): StateVerdict {
  const byHash = new Map<string, string[]>();
  for (const { name, hash } of comparedMembers) {
    if (hash !== null) byHash.getOrInsert(hash, []).push(name);
  }
  for (const [hash, majority] of byHash) {
    if (majority.length * 2 <= comparedMembers.length) continue;
    if (hash !== own) return { kind: 'odd', majority };
    const differing = comparedMembers.filter((one) => one.hash !== null && one.hash !== own);
    return { kind: 'alike', differing: differing.map(({ name }) => name) };
  }
  const isSplit = byHash.size > 1 && comparedMembers.every(({ hash }) => hash !== null);
  return { kind: isSplit ? 'split' : 'open' };
}
