/**
 * The record that the first servers sign to create a cluster, and their signatures. These types are
 * here because membership, wire and storage use them.
 *
 * Invariant: equal records have equal bytes (cluster/bootstrap/rules/bootstrap-record.ts), and the
 * hash of these bytes is the cluster's id.
 */

/** A server that creates a cluster. */
export interface BootstrapMember {
  readonly peerId: string;
  /** Hex. An incarnation signs at most one record. */
  readonly incarnation: string;
  /** SERVER_ID. */
  readonly name: string;
}

/** The record that the bootstrap members sign. Their number is the n of EXPECT. */
export interface BootstrapRecord {
  readonly format: number;
  readonly clusterName: string;
  /** Sorted by peer id. The position of a bootstrap member, from 1, is its member id. */
  readonly bootstrapMembers: readonly BootstrapMember[];
  /** Random, hex, so that each attempt has a different record. */
  readonly nonce: string;
}

/** One bootstrap member's signature over the record's bytes. */
export interface BootstrapSignature {
  readonly peerId: string;
  /** Hex. */
  readonly signature: string;
}

/** A record with the signatures collected so far. With all of them it is the certificate. */
export interface SignedBootstrap {
  readonly record: BootstrapRecord;
  /** In the order of the bootstrap members, at most one of each. */
  readonly signatures: readonly BootstrapSignature[];
}
