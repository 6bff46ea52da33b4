/**
 * What servers report about themselves first. The type is here and not with the transport, because
 * wire compiles without a network's types; transport/transport.ts exports it again.
 */

/** One run of a server, from its start to its end. */
export interface ServerRun {
  /** Random, made at the start, 16 hexadecimal digits. Two handshakes with the same key but
   * different ids are from two processes. */
  readonly id: string;
  /** Whether a link of this run has been up. Frames are sent only on such links, so a run that
   * never had one has not voted or acknowledged anything. */
  readonly wasLinked: boolean;
}

/** What a server reports about itself first on every link, and again whenever it changes. */
export interface Handshake {
  /** The name of the cluster it wants to be in. */
  readonly clusterName: string;
  /** Hash that identifies the cluster it is in, hex; null while it is in none. */
  readonly clusterId: string | null;
  /** Its member id there; null while it is in none. */
  readonly memberId: number | null;
  readonly incarnation: string;
  /** SERVER_ID. */
  readonly name: string;
  /** Version of the program, and of the peer protocol. */
  readonly version: string;
  readonly protocol: number;
  /** Where it can be dialled. */
  readonly addresses: readonly string[];
  /** The address at which the sender reached the receiver: `host:port` as numbers.
   * @default it has not, or the receiver has another address now */
  readonly reachedYouAt?: string;
  /** The run of the sender. The transport adds it. @default copies are not detected */
  readonly run?: ServerRun;
  /** The cluster that evicted it, while it is in none: it joins no other. @default none */
  readonly formerClusterId?: string;
  /** Its cluster is unused, and it gives that up if it finds another one. @default it keeps it */
  readonly mayGiveUp?: boolean;
  /** It takes the name of the cluster at its PEERS, so another name is no mistake.
   * @default it keeps `clusterName` */
  readonly takesClusterName?: boolean;
  /** Set from its first start after a restore until it is a member. @default not restored */
  readonly restored?: RestoredReport;
}

/** The cluster that a restored server holds, and has not started. */
export interface RestoredReport {
  readonly clusterId: string;
  /** The index at which its log begins. */
  readonly index: number;
  /** The names of the restored servers that it has heard of, sorted, with its own. Empty until it
   * has reached all servers that it waits for. */
  readonly group: readonly string[];
}
