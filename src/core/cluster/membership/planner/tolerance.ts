/**
 * How many zones, hosts or servers a set of voters can lose and keep its majority. The planner
 * compares sets by it, and `status`, `can-stop` and drains use it too.
 *
 * Invariant: a majority counts only if all of its voters have links to each other. One voter that
 * reaches a majority is not enough, because it loses the election if its log is the shortest.
 */

import { majority } from '../../../raft/configuration/quorum.ts';
import type { MemberId } from '../../../raft/types.ts';

/** Where a server runs. Servers without a zone count as one zone. */
export interface Location {
  readonly id: MemberId;
  readonly zone: string | null;
  readonly host: string;
  /** The members to which the server has no link. */
  readonly unlinked: readonly MemberId[];
}

/** What servers can share, and lose together. */
export type Domain = 'zone' | 'host';

/** How many zones, hosts or servers may fail in the worst case without costing the majority. The
 * numbers are alternatives, not a sum. */
export interface Tolerance {
  readonly zones: number;
  readonly hosts: number;
  /** How many servers may fail. Negative if there is no majority. */
  readonly servers: number;
}

/** The most voters that a policy may ask for. Each further voter costs speed and adds almost no
 * safety. */
export const votersMax = 7;

/** How many live voters may fail and leave a majority of `voters`; negative: there is none. */
export function tolerated(live: number, voters: number): number {
  return live - majority(voters);
}

/**
 * How many zones, hosts or servers a set of voters can lose.
 * @param working the locations of the voters that store entries
 * @param voters the number of all voters
 */
export function toleranceOf(working: readonly Location[], voters: number): Tolerance {
  const servers = tolerated(working.length, voters);
  // More voters exist only just after a bootstrap, and a search of their majorities would not end.
  if (servers >= 0 && voters <= votersMax && !areLinked(working)) {
    const majorities = [...subsets(working, majority(voters))].filter(areLinked);
    const losses = (kind: Domain | 'id'): number => survivedLosses(majorities, kind);
    const [zones, hosts] = [Math.max(0, losses('zone')), Math.max(0, losses('host'))];
    return { zones, hosts, servers: losses('id') };
  }
  const worstCase = (kind: Domain): number => {
    let left = servers;
    return groupSizes(working, kind).filter((size) => {
      left -= size;
      return left >= 0;
    }).length;
  };
  return { zones: worstCase('zone'), hosts: worstCase('host'), servers };
}

function areLinked(servers: readonly Location[]): boolean {
  return servers.every(({ unlinked }) => servers.every(({ id }) => !unlinked.includes(id)));
}

/** How many zones, hosts or servers may be lost, so that one of these majorities stays whole. */
function survivedLosses(majorities: readonly (readonly Location[])[], kind: Domain | 'id'): number {
  const all = [...new Set(majorities.flat().map((server) => server[kind]))];
  const isFatal = (lost: readonly unknown[]): boolean =>
    majorities.every((servers) => servers.some((server) => lost.includes(server[kind])));
  let count = 0;
  while (![...subsets(all, count)].some(isFatal)) count++;
  return count - 1;
}

/** How many of these servers are in each zone or on each host, the largest number first. */
export function groupSizes(servers: readonly Location[], kind: Domain): readonly number[] {
  const sizes = new Map<string | null, number>();
  for (const server of servers) sizes.set(server[kind], (sizes.get(server[kind]) ?? 0) + 1);
  return [...sizes.values()].sort((a, b) => b - a);
}

/** All sets of `size` items, each in the order of `items`. */
export function* subsets<T>(items: readonly T[], size: number): Generator<readonly T[]> {
  if (size === 0) return yield [];
  for (let last = size - 1; last < items.length; last++) {
    for (const rest of subsets(items.slice(0, last), size - 1)) yield [...rest, items[last] as T];
  }
}
