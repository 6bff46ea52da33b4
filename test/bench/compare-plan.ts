/**
 * The settings of the comparison, the clusters of each round, and how long all that takes on a
 * machine with nothing else to do.
 */

import { loadsOfParts, otherSizes, type Part, parts, sizeLoads } from './compare-points.js';
import type { Contender, Work } from './peers/cluster.js';
import type { Point } from './points.js';
import type { Settings } from './settings.js';

/** A new cluster compiles code and collects garbage for a while. Then its idle time is measured. */
export const settleSeconds = 30;
export const idleSeconds = 15;

/** What each takes beside the measured time of loads, as the mean of the systems: seconds. */
const perCluster = 5;
const perLoad = 0.8;
const perClient = 0.004;
const perWarmUp = 7;
const perKill = 3.5;

/** The parts that have a cluster of their own: the work that each needs, and its seconds. */
const ownClusters: { readonly [part in Part]?: readonly [Work, number] } = {
  idle: ['idle', settleSeconds + idleSeconds],
  memory: ['join', 50],
  keys: ['fill', 90],
  stream: ['follow', 10],
  joins: ['join', 4],
  failover: ['failover', 0],
};

/** Without the setting ONLY, the parts that have goals are measured. */
const goalParts: readonly Part[] = ['goals', 'sizes', 'idle', 'keys', 'stream'];

/** How much is measured. */
export interface RoundOptions {
  readonly parts: readonly Part[];
  readonly rounds: number;
  readonly seconds: number;
  /** Leaders killed, of each system, in all rounds together. */
  readonly kills: number;
}

/** One cluster of a round, and what is done with it. */
export interface Trial<C> {
  readonly contender: C;
  readonly servers: number;
  readonly part: Part;
  /** Its loads; none if the part has other work. */
  readonly points: readonly Point[];
}

/** Reads them; faults are the settings' to tell. */
export function readRoundOptions(settings: Settings): RoundOptions {
  return {
    parts: settings.text('ONLY') === '' ? goalParts : settings.some('ONLY', parts),
    rounds: settings.whole('ROUNDS', 3),
    seconds: settings.number('SECONDS', 2),
    kills: settings.whole('KILLS', 21),
  };
}

/** How many leaders are killed in a round, and how many are stopped. */
export function lossesOf({
  kills,
  rounds,
}: RoundOptions): readonly [killed: number, stopped: number] {
  const killed = Math.ceil(kills / rounds);
  return [killed, Math.ceil(killed / 4)];
}

/** The clusters of a round. All systems do one part before the next part begins. */
export function trialsOf<C extends Pick<Contender, 'system' | 'takes'>>(
  { parts: wanted }: RoundOptions,
  contenders: readonly C[],
  round: number,
): readonly Trial<C>[] {
  const each = (work: Work, part: Part, servers = 3, loads: readonly Point[] = []): Trial<C>[] =>
    contenders
      .filter(({ takes }) => takes(work))
      .map((contender) => {
        const points = loads.filter(({ operation }) => contender.takes(operation));
        return { contender, servers, part, points };
      });
  const sizes = wanted.includes('sizes') ? otherSizes : [];
  const loaded = [
    ...each('append', 'writes', 3, loadsOfParts(wanted)),
    ...sizes.flatMap((size) => each('join', 'sizes', size, sizeLoads)),
  ];
  const others = wanted.flatMap((part) => {
    const [work] = ownClusters[part] ?? [];
    if (work === undefined) return [];
    // These take a minute or more, so only what has a goal is measured in every round.
    const isOnce = (system: string): boolean =>
      part === 'memory' || (part === 'keys' && system !== 'quorate');
    return each(work, part).filter(({ contender }) => round === 0 || !isOnce(contender.system));
  });
  return [...loaded.filter(({ points }) => points.length > 0), ...others];
}

/** Measured loads of all systems in all rounds, and the seconds of everything. */
export function planOf(
  options: RoundOptions,
  contenders: readonly Pick<Contender, 'system' | 'takes'>[],
): { readonly loads: number; readonly seconds: number } {
  const [killed, stopped] = lossesOf(options);
  let [loads, seconds] = [0, 0];
  for (let round = 0; round < options.rounds; round++) {
    for (const { part, points } of trialsOf(options, contenders, round)) {
      loads += points.length;
      seconds += perCluster + (ownClusters[part]?.[1] ?? perWarmUp);
      if (part === 'failover') seconds += (killed + stopped) * perKill;
      for (const { clients = 3 } of points)
        seconds += options.seconds + perLoad + clients * perClient;
    }
  }
  return { loads, seconds };
}
