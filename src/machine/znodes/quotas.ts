/**
 * ZooKeeper's quotas. The limits of a subtree PATH are in `/zookeeper/quota/PATH/zookeeper_limits`.
 * Its usage is in `zookeeper_stats` beside it, which changes without a new version or an event.
 * Only hard limits refuse writes. Source: ZooKeeper Quota's Guide; StatsTrack.java.
 */

import { byteText, textBytes } from '../commands/byte-text.js';
import { parentOf, quotaPath } from './znode-path.js';
import type { Znode, ZnodeTree } from './znode-tree.js';

const limitsName = '/zookeeper_limits';
const statsName = '/zookeeper_stats';

/** Only this much of a node is read, bytes. zkCli writes less than 150. */
const textBytesMax = 256;

/** A change of usage: nodes, and bytes of data. */
export interface Growth {
  readonly count: number;
  readonly bytes: number;
}

/** Whether this change of a node would exceed a hard limit. */
export function exceedsQuota(tree: ZnodeTree, path: string, growth: Growth): boolean {
  const quota = quotaOf(tree, path);
  if (quota === null) return false;
  const exceeds = (usage: keyof Growth, limitName: string): boolean => {
    const limit = numberIn(quota.limits, limitName);
    return growth[usage] > 0 && limit >= 0 && numberIn(quota.stats, usage) + growth[usage] > limit;
  };
  return exceeds('count', 'countHardLimit') || exceeds('bytes', 'byteHardLimit');
}

/** Adds the change of a node to the usage of its quota, if it has one. */
export function countUsage(tree: ZnodeTree, path: string, { count, bytes }: Growth): void {
  const stats = quotaOf(tree, path)?.stats;
  if (stats === undefined) return;
  const before = { count: numberIn(stats, 'count'), bytes: numberIn(stats, 'bytes') };
  store(tree, stats, { count: before.count + count, bytes: before.bytes + bytes });
}

/** If a node with this path holds the usage of a quota: how many nodes `beginUsage` reads. */
export function measuredNodes(tree: ZnodeTree, path: string): number {
  const top = isForUsage(path) ? topOf(tree, path) : undefined;
  return top === undefined ? 0 : tree.countDescendants(top);
}

function isForUsage(path: string): boolean {
  return path.endsWith(statsName) && path.startsWith(`${quotaPath}/`);
}

function topOf(tree: ZnodeTree, statsPath: string): Znode | undefined {
  return tree.find(statsPath.slice(quotaPath.length, -statsName.length));
}

/** If this new node is for the usage of a quota, measures the subtree and stores the result. */
export function beginUsage(tree: ZnodeTree, stats: Znode): void {
  if (!isForUsage(stats.path)) return;
  const top = topOf(tree, stats.path);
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
function quotaOf(tree: ZnodeTree, path: string): { limits: Znode; stats: Znode } | null {
  if (tree.find(quotaPath)?.children === 0) return null;
  for (let top = path; top !== '/'; top = parentOf(top)) {
    const limits = tree.find(quotaPath + top + limitsName);
    if (limits === undefined) continue;
    const stats = tree.find(quotaPath + top + statsName);
    return stats === undefined ? null : { limits, stats };
  }
  return null;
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
