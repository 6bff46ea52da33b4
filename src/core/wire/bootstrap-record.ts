/**
 * The record that the first servers sign to create a cluster, and their signatures. They are
 * defined here because cluster, transport and storage all use them.
 *
 * Invariant: equal records have equal bytes (cluster/bootstrap/rules/bootstrap-record.ts), and the
 * hash of these bytes is the cluster's id.
 */

import * as v from 'valibot';
import { counter, hex, list } from '../base/encoding/schemas.ts';
import { hexId, name, peerId } from './rare-messages.ts';

/** The most servers in a bootstrap record. The setting EXPECT allows up to 99. */
const bootstrapMembersMax = 128;

/** The schema for a server that creates or joins a cluster. */
export const server = v.object({
  peerId,
  /** The random id of the server's data directory, in hexadecimal. An incarnation signs at most one
   * bootstrap record. */
  incarnation: hexId,
  /** The server's name, from the setting SERVER_ID. */
  name,
});

/** One of the servers that create a cluster together. */
export type BootstrapMember = Readonly<v.InferOutput<typeof server>>;

const record = v.object({
  format: counter,
  clusterName: name,
  /** The servers that create the cluster, sorted by peer id. A server's position in this list, from
   * 1, is its member id. */
  bootstrapMembers: list<BootstrapMember>(server, bootstrapMembersMax),
  /** A random number in hexadecimal, so that each attempt to create a cluster has a different
   * record. */
  nonce: hexId,
});

/** The record that the first servers of a cluster sign to create it. The setting EXPECT says how
 * many they are. */
export type BootstrapRecord = Readonly<v.InferOutput<typeof record>>;

// An Ed25519 signature has 128 hexadecimal digits, and an RSA signature up to 1024.
const signature = v.object({ peerId, signature: hex(2, 2048) });

/** One bootstrap member's signature over the record's bytes, in hexadecimal. */
export type BootstrapSignature = Readonly<v.InferOutput<typeof signature>>;

/**
 * The schema for a bootstrap record with its signatures, in a message or a file. It checks only the
 * shape: cluster/bootstrap checks whether the record may be signed, and whether a signature is
 * valid.
 */
export const signedBootstrap = v.object({
  record: v.pipe(record, v.readonly()),
  /** The signatures in the order of the bootstrap members, at most one for each member. */
  signatures: list<BootstrapSignature>(signature, bootstrapMembersMax),
});

/** A bootstrap record with the signatures collected so far. With the signatures of all its members,
 * it is the bootstrap certificate, which proves that the cluster exists. */
export type SignedBootstrap = Readonly<v.InferOutput<typeof signedBootstrap>>;
