/**
 * ZooKeeper's quotas. The limits of a subtree PATH are in `/zookeeper/quota/PATH/zookeeper_limits`.
 * Its usage is in `zookeeper_stats` beside the limits, and that node changes without a new version
 * or an event. Only hard limits reject writes. Source: ZooKeeper Quota's Guide; StatsTrack.java.
 */

import { byteText, textBytes } from '../../../core/base/text/byte-text.ts';
import type { Znode } from './znode.ts';
import { limitsName, quotaDepthMax, quotaPath, quotaTopOf, statsName } from './znode-path.ts';
import type { ZnodeTree } from './znode-tree.ts';

/** The part of the znode tree that is needed to look up a quota. */
type QuotaTree = Pick<ZnodeTree, 'find'>;

/** About the most rows that are scanned to measure the subtree of a new quota. The rest of the
 * subtree is known from stored totals. */
const measuredMax = 1000;

/** Once a command has scanned this many rows to measure new quotas, it may create no further
 * quota. */
export const measuredPerCommandMax = 100 * measuredMax;

/** A change of usage: nodes, and bytes of data. */
export interface Growth {
  readonly count: number;
  readonly bytes: number;
}

/** Whether the usage would be above a hard limit after this change of a node. As in ZooKeeper, a
 * smaller value is rejected too if the usage stays above the limit. */
export function exceedsQuota(tree: ZnodeTree, path: string, growth: Growth): boolean {
  const quota = quotaOf(tree, path);
  if (quota === null) return false;
  const exceeds = (usage: keyof Growth, limitName: string): boolean => {
    const limit = numberIn(quota.limits, limitName);
    return (
      growth[usage] !== 0 && limit >= 0 && numberIn(quota.stats, usage) + growth[usage] > limit
    );
  };
  return exceeds('count', 'countHardLimit') || exceeds('bytes', 'byteHardLimit');
}

/** If a node lies in a subtree whose usage is above a soft quota, returns that subtree's path; else
 * null. */
export function softQuotaExceeded(tree: QuotaTree, path: string): string | null {
  const quota = quotaOf(tree, path);
  if (quota === null) return null;
  const exceeds = (usage: keyof Growth): boolean => {
    const limit = numberIn(quota.limits, usage);
    return limit >= 0 && numberIn(quota.stats, usage) > limit;
  };
  return exceeds('count') || exceeds('bytes') ? quota.top : null;
}

/** Adds the change of a node to the usage of its quota, if it has one. */
export function countUsage(tree: ZnodeTree, path: string, { count, bytes }: Growth): void {
  const stats = quotaOf(tree, path)?.stats;
  if (stats === undefined) return;
  const before = { count: numberIn(stats, 'count'), bytes: numberIn(stats, 'bytes') };
  store(tree, stats, { count: before.count + count, bytes: before.bytes + bytes });
}

/** Whether a node with this path would set a quota on a subtree so deep that writes do not look for
 * the quota (`quotaDepthMax`). */
export function isQuotaTooDeep(path: string): boolean {
  return (quotaTopOf(path, limitsName)?.split('/').length ?? 0) > quotaDepthMax + 1;
}

/** If `stats` is the `zookeeper_stats` node of a quota, measures the quota's subtree and stores the
 * usage in that node. @returns about how many rows were scanned */
export function measureUsage(tree: ZnodeTree, stats: Znode): number {
  const topPath = quotaTopOf(stats.path, statsName);
  if (topPath === null) return 0;
  const top = tree.find(topPath);
  const below = top && tree.totalsBelow(top);
  const count = below === undefined ? 0 : below.count + 1;
  store(tree, stats, { count, bytes: (top?.dataBytes ?? 0) + (below?.dataBytes ?? 0) });
  return Math.min(count, measuredMax);
}

/** The quota that applies to a path: that of the node itself, or of its nearest ancestor with a
 * quota. */
function quotaOf(tree: QuotaTree, path: string) {
  let nearest: { readonly top: string; readonly limits: Znode } | null = null;
  // The nodes below `quotaPath` mirror the paths that have quotas. So the search goes down from the
  // root, and can stop at the first name that has no mirror.
  let mirror = tree.find(quotaPath);
  for (let depth = 0, end = 0; depth < quotaDepthMax && end !== -1 && mirror?.children; depth++) {
    end = path.indexOf('/', end + 1);
    const top = end === -1 ? path : path.slice(0, end);
    mirror = tree.find(quotaPath + top);
    const limits = mirror && tree.find(mirror.path + limitsName);
    if (limits !== undefined) nearest = { top, limits };
  }
  const stats = nearest && tree.find(quotaPath + nearest.top + statsName);
  return nearest && stats ? { ...nearest, stats } : null;
}

/** Reads the named number from a quota node's data, such as `count=5,bytes=-1=;byteHardLimit=9`;
 * −1: the number is missing. Data too long for the node's row is ignored: zkCli writes less than
 * 150 bytes. */
function numberIn({ loadedData: data }: Znode, name: string): number {
  const pairs = data ? byteText(data).split(/[,;]/) : [];
  const number = Number(pairs.find((pair) => pair.startsWith(`${name}=`))?.split('=')[1] || -1);
  return Number.isInteger(number) ? number : -1;
}

function store(tree: ZnodeTree, stats: Znode, { count, bytes }: Growth): void {
  tree.put(stats, stats, textBytes(`count=${count},bytes=${bytes}`));
}
