/**
 * Seeds that once failed and are always run: `corpus.txt`, one per line with the failure. A seed
 * must draw the same world as when it failed, but worlds have gained new kinds since then. So each
 * seed is followed by the word of the newest kind its world had, and runs without later ones.
 * Without a word, its world had only blind faults.
 */

import { readFileSync } from 'node:fs';
import {
  bootstrapClass,
  bulkClass,
  clocksClass,
  compactionClass,
  departureClasses,
  directedClasses,
  etcdClass,
  type FaultClass,
  fleetClass,
  jobsClass,
  leasesClass,
  linkClasses,
  livesClass,
  locksClass,
  lostDiskClass,
  overlapClass,
  overloadClass,
  pausesClass,
  restoreClass,
  scrubClass,
  statesClass,
  storeRotClass,
  streamsClass,
  unknownPeersClass,
  upgradesClass,
  usersClass,
  watchesClass,
  zonesClass,
  zooKeeperClass,
} from './swarm.ts';

/** Seeds that run without the kinds in `without`. */
export interface SeedList {
  readonly seeds: readonly number[];
  readonly without: readonly FaultClass[];
}

/** Additions to worlds, in chronological order. The words are those in corpus.txt. */
const additions: readonly { readonly word: string; readonly classes: readonly FaultClass[] }[] = [
  { word: 'directed', classes: directedClasses },
  { word: 'together', classes: [bootstrapClass] },
  { word: 'streams', classes: [streamsClass] },
  { word: 'lives', classes: [livesClass] },
  { word: 'upgrades', classes: [upgradesClass] },
  { word: 'compaction', classes: [compactionClass] },
  { word: 'states', classes: [statesClass] },
  { word: 'leases', classes: [leasesClass] },
  { word: 'watches', classes: [watchesClass] },
  { word: 'locks', classes: [locksClass] },
  { word: 'scrub', classes: [scrubClass] },
  { word: 'overlap', classes: [overlapClass] },
  { word: 'links', classes: linkClasses },
  { word: 'departures', classes: departureClasses },
  { word: 'clocks', classes: [clocksClass] },
  { word: 'clusters', classes: [unknownPeersClass, restoreClass] },
  { word: 'disks', classes: [lostDiskClass] },
  { word: 'jobs', classes: [jobsClass] },
  { word: 'etcd', classes: [etcdClass] },
  { word: 'users', classes: [usersClass] },
  { word: 'zookeeper', classes: [zooKeeperClass] },
  { word: 'stores', classes: [storeRotClass, bulkClass] },
  { word: 'zones', classes: [zonesClass] },
  { word: 'pauses', classes: [pausesClass] },
  { word: 'overload', classes: [overloadClass] },
  { word: 'fleet', classes: [fleetClass] },
];

/** Reads the whole corpus. @throws Error for a line that is neither a seed nor a comment. */
export function corpus(): readonly SeedList[] {
  const words = ['', ...additions.map(({ word }) => word)];
  const lists = words.map((): number[] => []);
  const text = readFileSync(new URL('./corpus.txt', import.meta.url), 'utf8');
  for (const line of text.split('\n')) {
    const said = line.replace(/#.*/, '').trim();
    if (said === '') continue;
    const [seed, word = '', ...rest] = said.split(/ +/);
    const list = lists[words.indexOf(word)];
    const isSeed = /^\d+$/.test(seed ?? '') && list !== undefined && rest.length === 0;
    if (!isSeed) throw new Error(`corpus.txt: not a seed: ${line}`);
    list.push(Number(seed));
  }
  return lists.map((seeds, at) => {
    return { seeds, without: additions.slice(at).flatMap(({ classes }) => [...classes]) };
  });
}
