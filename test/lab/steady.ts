/**
 * A calm (`calm.ts`) in three zones (`zone-cluster.ts`). There are standbys and a second zone that
 * is as fast as the leader's, so the planner could move votes and the leadership. Full load alone
 * must not make it do so.
 */

import { type CalmReport, calmDefaults, calmFlags, floodCalmly } from './calm.ts';
import type { Lab } from './lab.ts';
import { ZoneCluster } from './zone-cluster.ts';

/** The result of a steady load. */
export interface SteadyReport {
  readonly calm: CalmReport;
  /** The output of `quorate members history` if a vote or the leader has changed; else null. */
  readonly changes: string | null;
}

/**
 * Runs the load in a lab of `zoneServers`.
 * @throws Error when a server ends, or the stream does not have each record once.
 */
export async function measureSteady(
  lab: Lab,
  seconds: number,
  say: (line: string) => void,
): Promise<SteadyReport> {
  const cluster = new ZoneCluster(lab, calmFlags);
  say(await cluster.found('a'));
  const before = await cluster.untilWhole();
  const calm = await floodCalmly(lab, { ...calmDefaults, seconds });
  const after = await cluster.untilWhole();
  // Both numbers only grow, so a change that was undone shows too.
  const isSame =
    after.term === before.term && after.configurationIndex === before.configurationIndex;
  return { calm, changes: isSame ? null : await cluster.operate('members', 'history') };
}
