/**
 * The handshake: what a server reports about itself first on each connection. The type is in a file
 * of its own, so that the codecs need not import the transport's interface. transport/transport.ts
 * exports it again. The type is not derived from its schema, because the published types include it
 * and cannot name valibot.
 */

/** Identifies one run of a server: its process, from start to end. */
export interface ServerRun {
  /** A random id, made when the server starts, 16 hexadecimal digits. Two handshakes with the same
   * key but different ids are from two processes. */
  readonly id: string;
  /** Whether this process has had a link to any peer. Frames are sent only on such links, so a
   * process that never had a link has not voted or acknowledged anything. */
  readonly wasLinked: boolean;
}

/** What a server reports about itself first on every link, and again whenever it changes. */
export interface Handshake {
  /** The name of the cluster that the sender is in, or wants to join. */
  readonly clusterName: string;
  /** The hash that identifies the sender's cluster, hex; null while the sender is in no cluster. */
  readonly clusterId: string | null;
  /** The sender's member id; null while it is in no cluster. */
  readonly memberId: number | null;
  readonly incarnation: string;
  /** The sender's name: its setting `id`. */
  readonly name: string;
  /** Version of the program, and of the peer protocol. */
  readonly version: string;
  readonly protocol: number;
  /** The addresses at which the sender can be dialled, `host:port`. */
  readonly addresses: readonly string[];
  /** The address at which the sender reached the receiver: `host:port` with a numeric host.
   * @default the sender has not reached it, or the receiver has another address now */
  readonly reachedYouAt?: string;
  /** Identifies the sender's process, so that peers can detect copies of a data directory. The
   * transport adds it.
   * @default copies are not detected */
  readonly run?: ServerRun;
  /** The id of the cluster that evicted the sender, until the sender has joined again. It joins no
   * other cluster.
   * @default none */
  readonly formerClusterId?: string;
  /** True if the sender's cluster is unused, and the sender abandons it on finding another cluster.
   * @default the sender keeps its cluster */
  readonly mayGiveUp?: boolean;
  /** True if the sender adopts the cluster name of the servers in its setting `peers`, so a
   * different name is no mistake.
   * @default the sender keeps `clusterName` */
  readonly takesClusterName?: boolean;
  /** Set if the sender was restored from a backup, from its first start until it is a member.
   * @default not restored */
  readonly restored?: RestoredReport;
  /** The clusters whose place the sender's cluster has taken. @default none */
  readonly replaces?: { readonly clusterIds: readonly string[] };
  /** Set if the sender has halted because its cluster was replaced: the reason, in one line.
   * @default it knows of no replacement */
  readonly whyReplaced?: string;
  /** True if the sender cannot join, or install a snapshot, until its disk has space.
   * @default it does not wait for space */
  readonly waitsForSpace?: boolean;
}

/** Describes the cluster that a server has restored from a backup, and has not started yet. */
export interface RestoredReport {
  readonly clusterId: string;
  /** The index at which the restored log begins. */
  readonly index: number;
  /** The sorted names of all restored servers that the sender knows of, including its own. Empty
   * until the sender has reached all servers that it waits for. */
  readonly group: readonly string[];
}
