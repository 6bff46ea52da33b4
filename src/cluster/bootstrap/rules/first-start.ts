/**
 * Decides what a server with an empty data directory does about the servers that it finds on its
 * network: join a cluster, create one, look again, or ask the operator (docs/adr/0007).
 *
 * A cluster that misses this server comes first. Otherwise a server that lost its disk would create
 * a second, empty cluster, and clients that know the addresses of both would read and write there.
 * Of servers that start at the same moment, the first by name creates the cluster, and the others
 * then find it.
 *
 * Invariant: of two servers that have asked each other, at most one creates a cluster without
 * knowing that of the other.
 */

import {
  type ClusterRelation,
  clusterRelations,
  type StartupState,
  startupStates,
} from '../../../transport/messages/discovery-answers.ts';

/** Whether an answer to a discovery query comes from a server that is in no cluster. */
export function isStartupState(answer: ClusterRelation | StartupState): answer is StartupState {
  return startupStates.some((state) => state === answer);
}

/** An existing cluster, and the member that answered for it. */
export interface FoundCluster {
  readonly clusterId: string;
  readonly server: string;
  readonly address: string;
  readonly relation: ClusterRelation;
}

/** The name of a server, and the peer id that its key gives it. */
export interface ServerName {
  readonly name: string;
  readonly peerId: string;
}

/** What a server has learned about its network. */
export interface Survey {
  readonly self: ServerName;
  /** The clusters that have answered, each listed once. */
  readonly clusters: readonly FoundCluster[];
  /** The other servers that have answered and are in no cluster. */
  readonly others: readonly (ServerName & { readonly state: StartupState })[];
  /** Whether a server was found that has not answered yet. */
  readonly isIncomplete: boolean;
}

/** What a server with an empty data directory does next. */
export type FirstStep =
  | { readonly kind: 'join'; readonly cluster: FoundCluster }
  | { readonly kind: 'create' }
  | { readonly kind: 'lookAgain' }
  /** The operator must choose among these clusters, or create a new one. */
  | { readonly kind: 'ask'; readonly clusters: readonly FoundCluster[] };

/** Decides whether an empty server joins a cluster, creates a cluster, searches again, or asks the
 * operator. */
export function firstStep({ self, clusters, others, isIncomplete }: Survey): FirstStep {
  const having = (...relations: readonly ClusterRelation[]): readonly FoundCluster[] =>
    clusters.filter(({ relation }) => relations.includes(relation));
  const missedHere = having('missedHere');
  if (missedHere.length > 0) return joinIfOnly(missedHere);
  const missedElsewhere = having('missedElsewhere');
  if (missedElsewhere.length > 0) return { kind: 'ask', clusters: missedElsewhere };
  const mayJoin = having('listsPeer', 'nameFree').length > 0;
  const isAhead = (other: Survey['others'][number]): boolean => {
    if (other.state === 'creating') return true;
    // Servers with different names can join at the same time. Of two servers with the same name,
    // only the first may join.
    const competes = !mayJoin || other.name === self.name;
    return other.state === 'searching' && competes && precedes(other, self);
  };
  if (isIncomplete || others.some(isAhead)) return { kind: 'lookAgain' };
  return mayJoin ? joinIfOnly(having('listsPeer', 'nameFree', 'nameTaken')) : { kind: 'create' };
}

/** Chooses between two answers for the same cluster, by the rank of their relations. At equal rank
 * the later answer wins, because the member that gave the earlier answer may be gone. */
export function decisiveAnswer(earlier: FoundCluster, later: FoundCluster): FoundCluster {
  const rank = ({ relation }: FoundCluster): number => clusterRelations.indexOf(relation);
  return rank(earlier) < rank(later) ? earlier : later;
}

function joinIfOnly(clusters: readonly FoundCluster[]): FirstStep {
  const [cluster] = clusters;
  if (cluster !== undefined && clusters.length === 1) return { kind: 'join', cluster };
  return { kind: 'ask', clusters };
}

/** Whether server `one` comes before server `other`. Names are compared first, because a server has
 * a new key at each start until it is in a cluster. */
export function precedes(one: ServerName, other: ServerName): boolean {
  return one.name === other.name ? one.peerId < other.peerId : one.name < other.name;
}
