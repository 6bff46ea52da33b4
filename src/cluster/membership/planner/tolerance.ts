/**
 * How many zones, hosts or servers a set of voters can lose and keep its majority. The planner
 * compares sets by it, and `status` shows it.
 */

/** Where a server runs. Servers without a zone count as one zone. */
export interface Location {
  readonly zone: string | null;
  readonly host: string;
}

/** How many zones, hosts or servers may fail in the worst case without costing the majority. The
 * numbers are alternatives, not a sum. */
export interface Tolerance {
  readonly zones: number;
  readonly hosts: number;
  /** How many servers may fail. If negative, so many servers are missing for a majority. */
  readonly servers: number;
}

/** How many live voters may fail and leave a majority of `voters`; negative: there is none. */
export function tolerated(live: number, voters: number): number {
  return live - (Math.floor(voters / 2) + 1);
}

/**
 * How many zones, hosts or servers a set of voters can lose.
 * @param working the locations of the voters that store entries
 * @param voters the number of all voters
 */
export function toleranceOf(working: readonly Location[], voters: number): Tolerance {
  const servers = tolerated(working.length, voters);
  const worstCase = (kind: keyof Location): number => {
    let left = servers;
    return groupSizes(working, kind).filter((size) => {
      left -= size;
      return left >= 0;
    }).length;
  };
  return { zones: worstCase('zone'), hosts: worstCase('host'), servers };
}

/** How many of these servers are in each zone or on each host, the largest number first. */
export function groupSizes(servers: readonly Location[], kind: keyof Location): readonly number[] {
  const sizes = new Map<string | null, number>();
  for (const server of servers) sizes.set(server[kind], (sizes.get(server[kind]) ?? 0) + 1);
  return [...sizes.values()].sort((a, b) => b - a);
}
