/**
 * The answers to a new server that asks the servers on its network whether it should join them.
 * cluster/bootstrap/rules/first-start.ts decides what the new server then does.
 */

/** What a member can answer to a new server that asks whether it belongs to the member's cluster.
 * If members of one cluster disagree, the answer that is first in this list counts: a member may be
 * behind, or may not reach the server's old address. */
export const clusterRelations = [
  /** The cluster has lost a server with the asker's name, and a member that dialled the lost server
   * reached the asker. */
  'missedHere',
  /** The cluster has lost a server with the asker's name, but at another address. That does not
   * prove that the asker belongs to it. */
  'missedElsewhere',
  /** One of the addresses in the asker's setting `peers` is that of a member. */
  'listsPeer',
  /** A member already has the asker's name, so the asker is probably meant for another cluster. */
  'nameTaken',
  'nameFree',
  /** The asker was told to join other servers, or not to search for a cluster. */
  'unrelated',
] as const;

/** What a server without a cluster reports about itself. */
export const startupStates = [
  /** The server will create a cluster, unless it finds one. */
  'searching',
  /** The server is writing a new cluster to its disk, or is about to start a restored cluster. */
  'creating',
  /** The server has found a cluster, and asks to be admitted. */
  'joining',
  /** The server waits for the servers in its setting `peers`, for the others with which it is to
   * create a cluster, or for the operator. */
  'waiting',
] as const;

/** How a new server relates to a cluster, as a member of that cluster sees it. */
export type ClusterRelation = (typeof clusterRelations)[number];

/** What a server without a cluster is doing to get one. */
export type StartupState = (typeof startupStates)[number];

/** Whether an answer to a discovery query comes from a server that is in no cluster. */
export function isStartupState(answer: ClusterRelation | StartupState): answer is StartupState {
  return startupStates.some((state) => state === answer);
}
