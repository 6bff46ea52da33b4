/**
 * The paths of znodes. Source: PathUtils.java of Apache ZooKeeper.
 */

/** The longest path, UTF-16 units. ZooKeeper only limits the size of the request. V8 hashes a
 * string of more than 16,383 units by its length alone, so such keys make every lookup in a Map
 * slow. */
export const pathCharsMax = 16_000;

/** The path of the znode that lists the cluster's members. */
export const configPath = '/zookeeper/config';

/** The node below which quotas are stored. */
export const quotaPath = '/zookeeper/quota';

/** The name of the node with the limits of a quota. */
export const limitsName = '/zookeeper_limits';

/** The name of the node with the present usage of a quota. */
export const statsName = '/zookeeper_stats';

/** The deepest path, in names, that can have a quota. Every write looks for a quota at each
 * level. */
export const quotaDepthMax = 32;

/** If `path` is that of a quota's node called `name` (limits or usage), returns the path of the
 * subtree that the quota covers. Otherwise null. */
export function quotaTopOf(path: string, name: string): string | null {
  const isOfQuota = path.endsWith(name) && path.startsWith(quotaPath);
  return isOfQuota && path[quotaPath.length] === '/'
    ? path.slice(quotaPath.length, -name.length)
    : null;
}

/** The nodes that always exist, parents first. */
export const fixedPaths: readonly string[] = ['/', '/zookeeper', configPath, quotaPath];

/** Matches an invalid path: one with a forbidden character, or with a name that is empty, `.` or
 * `..`. */
const invalid = /[^\u0020-\u007e\u00a0-\ud7ff\uf900-\uffef]|\/\.{0,2}(?:\/|$)/;

/** Whether a node can have this path. */
export function isValidPath(path: string): boolean {
  if (path === '/') return true;
  return path.startsWith('/') && path.length <= pathCharsMax && !invalid.test(path);
}

/** The path of the parent. The root is its own parent. */
export function parentOf(path: string): string {
  const slash = path.lastIndexOf('/');
  if (slash <= 0) return '/';
  if (path.length <= 2 * slash) return path.slice(0, slash);
  // `join` makes a copy. A slice would keep the child's whole long path in memory for as long as
  // the result is the key of a cache.
  return [path[0], path.slice(1, slash)].join('');
}

/** The suffix of a sequential node, as Java's `%010d` writes a signed number. */
export function sequenceSuffix(count: number): string {
  return count < 0 ? `-${String(-count).padStart(9, '0')}` : String(count).padStart(10, '0');
}
