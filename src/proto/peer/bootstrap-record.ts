/**
 * The record that the first servers sign to create a cluster, and their signatures. These types are
 * here because cluster, transport and storage all use them.
 *
 * Invariant: equal records have equal bytes (cluster/bootstrap/rules/bootstrap-record.ts), and the
 * hash of these bytes is the cluster's id.
 */

/** One of the servers that create a cluster together. */
export interface BootstrapMember {
  readonly peerId: string;
  /** The random id of the server's data directory, in hexadecimal. An incarnation signs at most one
   * bootstrap record. */
  readonly incarnation: string;
  /** The server's name, from the setting SERVER_ID. */
  readonly name: string;
}

/** The record that the first servers of a cluster sign to create it. The setting EXPECT says how
 * many they are. */
export interface BootstrapRecord {
  readonly format: number;
  readonly clusterName: string;
  /** The servers that create the cluster, sorted by peer id. A server's position in this list, from
   * 1, is its member id. */
  readonly bootstrapMembers: readonly BootstrapMember[];
  /** A random number in hexadecimal, so that each attempt to create a cluster has a different
   * record. */
  readonly nonce: string;
}

/** One bootstrap member's signature over the record's bytes. */
export interface BootstrapSignature {
  readonly peerId: string;
  /** The signature in hexadecimal. */
  readonly signature: string;
}

/** A bootstrap record with the signatures collected so far. With the signatures of all its members,
 * it is the bootstrap certificate, which proves that the cluster exists. */
export interface SignedBootstrap {
  readonly record: BootstrapRecord;
  /** The signatures in the order of the bootstrap members, at most one for each member. */
  readonly signatures: readonly BootstrapSignature[];
}
