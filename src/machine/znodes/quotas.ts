/**
 * ZooKeeper's quotas. The limits of a subtree PATH are in `/zookeeper/quota/PATH/zookeeper_limits`.
 * Its usage is in `zookeeper_stats` beside it, which changes without a new version or an event.
 * Only hard limits refuse writes. Source: ZooKeeper Quota's Guide; StatsTrack.java.
 */

import { byteText, textBytes } from '../commands/byte-text.js';
import { limitsName, type Place, quotaPath, quotaTopOf, statsName } from './znode-path.js';
import type { Znode, ZnodeTree } from './znode-tree.js';

/** What is needed to find a quota. */
type QuotaTree = Pick<ZnodeTree, 'find' | 'quotaTopAt'>;

/** Only this much of a node is read, bytes. zkCli writes less than 150. */
const textBytesMax = 256;

/** A change of usage: nodes, and bytes of data. */
export interface Growth {
  readonly count: number;
  readonly bytes: number;
}

/** Whether the usage would be above a hard limit after this change of a node. As in ZooKeeper, a
 * smaller value is refused too if the usage stays above the limit. */
export function exceedsQuota(tree: ZnodeTree, place: Place, growth: Growth): boolean {
  const quota = quotaOf(tree, place);
  if (quota === null) return false;
  const exceeds = (usage: keyof Growth, limitName: string): boolean => {
    const limit = numberIn(quota.limits, limitName);
    return (
      growth[usage] !== 0 && limit >= 0 && numberIn(quota.stats, usage) + growth[usage] > limit
    );
  };
  return exceeds('count', 'countHardLimit') || exceeds('bytes', 'byteHardLimit');
}

/** The path of the subtree around a node, if its usage is above a soft limit; else null. */
export function softQuotaExceeded(tree: QuotaTree, place: Place): string | null {
  const quota = quotaOf(tree, place);
  if (quota === null) return null;
  const exceeds = (usage: keyof Growth): boolean => {
    const limit = numberIn(quota.limits, usage);
    return limit >= 0 && numberIn(quota.stats, usage) > limit;
  };
  return exceeds('count') || exceeds('bytes') ? quota.top : null;
}

/** Adds the change of a node to the usage of its quota, if it has one. */
export function countUsage(tree: ZnodeTree, place: Place, { count, bytes }: Growth): void {
  const stats = quotaOf(tree, place)?.stats;
  if (stats === undefined) return;
  const before = { count: numberIn(stats, 'count'), bytes: numberIn(stats, 'bytes') };
  store(tree, stats, { count: before.count + count, bytes: before.bytes + bytes });
}

/** If a node with this path holds the usage of a quota: how many nodes `beginUsage` reads. */
export function measuredNodes(tree: ZnodeTree, path: string): number {
  const topPath = quotaTopOf(path, statsName);
  const top = topPath === null ? undefined : tree.find(topPath);
  return top === undefined ? 0 : tree.countDescendants(top);
}

/** If this new node is for the usage of a quota, measures the subtree and stores the result. */
export function beginUsage(tree: ZnodeTree, stats: Znode): void {
  const topPath = quotaTopOf(stats.path, statsName);
  if (topPath === null) return;
  const top = tree.find(topPath);
  const usage = { count: 0, bytes: 0 };
  const add = ({ dataBytes }: Znode): void => {
    usage.count += 1;
    usage.bytes += dataBytes;
  };
  if (top !== undefined) {
    add(top);
    tree.eachDescendant(top, add);
  }
  store(tree, stats, usage);
}

/** The quota of the nearest node, from this one upwards, that has one. */
function quotaOf(tree: QuotaTree, place: Place) {
  const top = tree.quotaTopAt(place);
  if (top === null) return null;
  const limits = tree.find(quotaPath + top + limitsName) as Znode;
  const stats = tree.find(quotaPath + top + statsName);
  return stats === undefined ? null : { top, limits, stats };
}

/** Reads a number from a text such as `count=5,bytes=-1=;byteHardLimit=9`; −1: there is none. */
function numberIn({ data }: Znode, name: string): number {
  const pairs = data === null ? [] : byteText(data.subarray(0, textBytesMax)).split(/[,;]/);
  const number = Number(pairs.find((pair) => pair.startsWith(`${name}=`))?.split('=')[1] || -1);
  return Number.isInteger(number) ? number : -1;
}

function store(tree: ZnodeTree, stats: Znode, { count, bytes }: Growth): void {
  tree.setData(tree.own(stats), textBytes(`count=${count},bytes=${bytes}`));
}
