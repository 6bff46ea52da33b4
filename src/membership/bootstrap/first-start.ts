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

/** Whether an answer is that of a server without a cluster. */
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

/** The name and the key of a server. */
export interface ServerName {
  readonly name: string;
  readonly peerId: string;
}

/** What a server has learned about its network. */
export interface Survey {
  readonly self: ServerName;
  /** Each cluster once. */
  readonly clusters: readonly FoundCluster[];
  /** Servers without a cluster. */
  readonly others: readonly (ServerName & { readonly state: StartupState })[];
  /** Whether a server was found that has not answered yet. */
  readonly isIncomplete: boolean;
}

/** What the server does next. */
export type FirstStep =
  | { readonly kind: 'join'; readonly cluster: FoundCluster }
  | { readonly kind: 'create' }
  | { readonly kind: 'lookAgain' }
  /** The operator must choose among these clusters, or create a new one. */
  | { readonly kind: 'ask'; readonly clusters: readonly FoundCluster[] };

/** Decides the next step. */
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
    // Servers with different names can join at once. Of two with one name only the first may.
    const competes = !mayJoin || other.name === self.name;
    return other.state === 'searching' && competes && precedes(other, self);
  };
  if (isIncomplete || others.some(isAhead)) return { kind: 'lookAgain' };
  return mayJoin ? joinIfOnly(having('listsPeer', 'nameFree', 'nameTaken')) : { kind: 'create' };
}

/** Of two answers for one cluster, the one that counts. Of equal ones it is the later, because the
 * member that gave the earlier one may be gone. */
export function decisiveAnswer(earlier: FoundCluster, later: FoundCluster): FoundCluster {
  const rank = ({ relation }: FoundCluster): number => clusterRelations.indexOf(relation);
  return rank(earlier) < rank(later) ? earlier : later;
}

function joinIfOnly(clusters: readonly FoundCluster[]): FirstStep {
  const [cluster] = clusters;
  if (cluster !== undefined && clusters.length === 1) return { kind: 'join', cluster };
  return { kind: 'ask', clusters };
}

/** Whether `one` comes first. By name, because a server has a new key at each start until it is in
 * a cluster. */
export function precedes(one: ServerName, other: ServerName): boolean {
  return one.name === other.name ? one.peerId < other.peerId : one.name < other.name;
}
