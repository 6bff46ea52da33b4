/**
 * The answers to a new server that asks the servers on its network whether it should join them.
 * cluster/bootstrap/rules/first-start.ts decides what the new server then does.
 */

/** What a member reports about the server that asks. If members of one cluster disagree, the
 * earliest of these counts: a member may be behind, or not reach the server's old address. */
export const clusterRelations = [
  /** The cluster lost a server of this name, and a member that dialled it reached this one. */
  'missedHere',
  /** It lost a server of this name at another address. That proves nothing. */
  'missedElsewhere',
  /** One of the server's PEERS is the address of a member. */
  'listsPeer',
  /** A member has this name, so the server is probably meant for another cluster. */
  'nameTaken',
  'nameFree',
  /** The server was told to join other servers, or not to search. */
  'unrelated',
] as const;

/** What a server without a cluster reports about itself. */
export const startupStates = [
  /** It will create a cluster, unless it finds one. */
  'searching',
  /** It writes a new cluster to its disk, or is about to start a restored one. */
  'creating',
  /** It has found a cluster, and asks to be admitted. */
  'joining',
  /** It waits for its PEERS, for other bootstrap members, or for the operator. */
  'waiting',
] as const;

/** One of `clusterRelations`. */
export type ClusterRelation = (typeof clusterRelations)[number];

/** One of `startupStates`. */
export type StartupState = (typeof startupStates)[number];
