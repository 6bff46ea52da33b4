/**
 * The data types of consensus, shared by all layers: entries, hard state, configurations.
 * Source: Ongaro's thesis, chapters 3 and 4; the configuration's four sets are those of etcd's
 * tracker.Config. A joint configuration is always left automatically.
 */

/** Position in the replicated log. The first entry after bootstrap by n servers has index n + 1. */
export type Index = number;

/** Election term. 0 is before any election. */
export type Term = number;

/**
 * The permanent id of a member: the index of the log entry that admitted it. The n bootstrap
 * members have 1 … n, by their place in the bootstrap record, whose own index is n. Never reused.
 */
export type MemberId = number;

/** No member: "voted for nobody", "leader unknown". */
export const noMember: MemberId = 0;

/** The identity of a member. Addresses are not part of it. */
export interface MemberInfo {
  readonly id: MemberId;
  /** libp2p peer id, base58: the hash of the server's public key. */
  readonly peerId: string;
  /** A random id in hex, created with the data directory. A server whose directory was wiped has a
   * new incarnation, and counts as another server. */
  readonly incarnation: string;
  /** The server's name for people, from the setting SERVER_ID. */
  readonly name: string;
  /** Set if an operator has prepared the member for maintenance. Consensus ignores this.
   * @default the member is in service */
  readonly drained?: true;
}

/**
 * The voters and learners. Outside a joint phase `votersOutgoing` and `learnersNext` are empty. In
 * one, a decision needs a majority of `voters` and a majority of `votersOutgoing`; `learnersNext`
 * are outgoing voters that become learners when the phase ends. All sets are sorted, without
 * duplicates; `learners` shares no id with either set of voters.
 */
export interface Configuration {
  readonly voters: readonly MemberId[];
  readonly votersOutgoing: readonly MemberId[];
  readonly learners: readonly MemberId[];
  readonly learnersNext: readonly MemberId[];
  /** All members of the four sets, sorted by id. */
  readonly members: readonly MemberInfo[];
  /** Why this change was made: one line for people, kept for `members history`. */
  readonly reason: string;
  /**
   * The lost clusters from which this cluster was restored, the latest first. The list is fixed
   * when the cluster is created. It is part of the configuration so that every member has it from
   * the start, before it has applied anything. @default none
   */
  readonly replaces?: readonly ReplacedCluster[];
}

/** A lost cluster that was restored from its backup or from one of its logs. */
export interface ReplacedCluster {
  readonly clusterId: string;
  /** The last index up to which the lost cluster and the restored cluster certainly have the same
   * log. */
  readonly sharedIndex: Index;
}

/** What an entry holds. */
export type EntryKind = 'noop' | 'command' | 'configuration';

/**
 * One entry of the replicated log. All fields are always present, so that all entries share one
 * hidden class. Immutable except for `encoded`, a cache that only the codec fills, and `data`,
 * whose bytes may move in memory.
 */
export interface Entry {
  readonly index: Index;
  readonly term: Term;
  readonly kind: EntryKind;
  /** When the entry was proposed, by the cluster's wall clock (cluster/gossip/cluster-clock.ts), in
   * milliseconds since 1970. For people: no decision depends on it. */
  readonly timeMillis: number;
  /** The command's bytes for `command`; empty for the other kinds. */
  data: Uint8Array;
  /** The new configuration if `kind` is `configuration`; otherwise null. */
  readonly configuration: Configuration | null;
  /**
   * The entry's bytes on the wire and on disk (storage/codecs/entry-codec.ts); null until the entry
   * is encoded.
   */
  encoded: Uint8Array | null;
}

/** The term and vote, which a server must never lose. They are written to the same log as the
 * entries. */
export interface HardState {
  readonly term: Term;
  /** The member that this server voted for in `term`, or `noMember`. */
  readonly vote: MemberId;
}

/** A configuration and the index of the entry it came from. */
export interface ConfigurationAt {
  readonly index: Index;
  readonly configuration: Configuration;
}

/** A run of entries of one term, by its first index. */
export interface TermRun {
  readonly firstIndex: Index;
  readonly term: Term;
}

/** What precedes the log: the bootstrap record, or later a snapshot. */
export interface LogBase {
  /** Index of the last entry that the base covers. */
  readonly index: Index;
  readonly term: Term;
  readonly configuration: Configuration;
  /** Index of the entry that `configuration` came from: at most `index`. */
  readonly configurationIndex: Index;
}

/** One step of a membership change; several make one joint change. */
export type MemberChange =
  /** Adds a new server as a learner. Its id is the index of the entry made from this change. One
   * change adds at most one new server. */
  | { readonly op: 'addLearner'; readonly member: Omit<MemberInfo, 'id'> }
  /** A learner becomes a voter. */
  | { readonly op: 'promote'; readonly id: MemberId }
  /** A voter becomes a learner (through `learnersNext`). */
  | { readonly op: 'demote'; readonly id: MemberId }
  /** Sets or removes a member's `drained` mark, which prepares the member for maintenance. */
  | { readonly op: 'drain' | 'undrain'; readonly id: MemberId }
  /** A voter or a learner leaves. */
  | { readonly op: 'remove'; readonly id: MemberId };

/** A server's membership in a cluster, as stored in its data directory. */
export interface Membership {
  readonly clusterName: string;
  /** Hash of the bootstrap record, hex. */
  readonly clusterId: string;
  readonly memberId: MemberId;
  /** Index of the entry that admitted this server; 0 for bootstrap members. */
  readonly joinIndex: Index;
}
