/**
 * Decides which members are damaged when states differ. Equal logs give equal states, so a state
 * that differs from the majority's was damaged by a bit error in memory or on disk, or by a bug.
 * The voters are compared; below three voters all members, because two can only disagree.
 *
 * Pure; replica/health/state-check supplies the hashes. Only those of the same program are
 * compared.
 */

import type { Configuration, MemberInfo } from '../../raft/types.js';

/** Fewer voters cannot outvote one of them. */
const comparedMembersMin = 3;

/** The state hash that a compared member reported for one entry. */
export interface StateWitness {
  readonly name: string;
  /** Null: it has not reported one. */
  readonly hash: string | null;
}

/**
 * `alike`: a majority has this state; `differing`: members that do not. `odd`: a majority has another
 * one. `split`: all have reported, and none has a majority. `open`: too few have reported.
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

/** @param own hash of the state to check; its owner may be one of the compared members. */
export function compareStates(own: string, comparedMembers: readonly StateWitness[]): StateVerdict {
  const byHash = new Map<string, string[]>();
  for (const { name, hash } of comparedMembers) {
    if (hash !== null) byHash.set(hash, [...(byHash.get(hash) ?? []), name]);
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
