/**
 * The settings of the comparison, and how long it will take on a machine with nothing else to do:
 * every cluster, load and kill that it is to have, each with its time.
 */

import { loadsOfParts, otherSizes, type Part, parts, sizeLoads } from './compare-points.js';
import type { RoundOptions } from './compare-rounds.js';
import type { Contender } from './peers/cluster.js';
import type { Settings } from './settings.js';

/** What each takes beside the measured time of loads, as the mean of the systems: seconds. */
const perCluster = 5;
const perIdle = 4;
const perLoad = 0.8;
const perWarmUp = 3.5;
const perKill = 3.5;
const perMillionAppends = 50;

/** Reads them; faults are the settings' to tell. */
export function readRoundOptions(settings: Settings): RoundOptions {
  return {
    parts: settings.some('ONLY', parts),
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

/** Measured loads of all systems in all rounds, and the seconds of everything. */
export function planOf(
  options: RoundOptions,
  contenders: readonly Pick<Contender, 'takes'>[],
): { readonly loads: number; readonly seconds: number } {
  const { rounds } = options;
  const isWanted = (part: Part): boolean => options.parts.includes(part);
  const points = loadsOfParts(options.parts);
  let [loads, seconds] = [0, 0];
  for (const { takes } of contenders) {
    const taken = points.filter(({ operation }) => takes(operation)).length;
    if (taken > 0) seconds += rounds * (perCluster + perIdle + 2 * perWarmUp);
    loads += rounds * taken;
    if (isWanted('joins') && takes('join')) seconds += rounds * (perCluster + perWarmUp);
    if (isWanted('failover') && takes('failover')) {
      const [killed, stopped] = lossesOf(options);
      seconds += rounds * (perCluster + (killed + stopped) * perKill);
    }
    if (isWanted('memory') && takes('join')) seconds += perCluster + perMillionAppends;
    if (isWanted('keys') && takes('fill')) seconds += perCluster + perMillionAppends;
    if (isWanted('sizes') && takes('join')) {
      seconds += rounds * otherSizes.length * (perCluster + 2 * perWarmUp);
      loads += rounds * otherSizes.length * sizeLoads.length;
    }
  }
  return { loads, seconds: seconds + loads * (options.seconds + perLoad) };
}
