/**
 * The inputs and outputs of a bootstrap (bootstrap.ts): events in, effects out, as plain data, so
 * that a test can lose, duplicate and delay them.
 *
 * Effects are carried out in the order in which they are returned. The bootstrap waits only for
 * `written`, `renewed` and `joined`.
 */

import type { PeerAddresses } from '../../../base/encoding/address-list.ts';
import type { LogBase } from '../../../raft/types.ts';
import type { BootstrapMember, SignedBootstrap } from '../../../wire/bootstrap-record.ts';

/** The options of a bootstrap, and what is on this server's disk. */
export interface BootstrapOptions {
  readonly clusterName: string;
  readonly version: string;
  readonly self: BootstrapMember;
  /** The setting EXPECT: how many servers create the cluster. Null: this server signs no new
   * record, but keeps a record that it has signed. */
  readonly expect: number | null;
  /** The id of the cluster that this server is already in; null: it is in none. */
  readonly clusterId: string | null;
  /** The bootstrap record that this server has signed; null: none. A record that names an older
   * incarnation of this server is void. */
  readonly signed: SignedBootstrap | null;
  /** A random hex text for the bootstrap record that this server may propose. It makes the id of
   * the cluster unique. */
  readonly nonce: string;
  /** How long the same bootstrap members must have seen one another before one proposes a record,
   * milliseconds. */
  readonly marginMillis: number;
  /** Interval at which messages are repeated in case they were lost, milliseconds. */
  readonly repeatMillis: number;
}

/** Another server, as its handshake describes it. */
export interface SeenServer extends BootstrapMember {
  readonly version: string;
  /** The id of the cluster that the other server is in; null: it is in none. */
  readonly clusterId: string | null;
  /** Whether that cluster is unused, so that its server may give it up. @default false */
  readonly mayGiveUp?: boolean;
}

/** What a server that wants to create a cluster reports about itself. */
export interface Sighting {
  readonly expect: number;
  /** Whether the sender has seen a member of a cluster. If so, receivers create no other
   * cluster. */
  readonly sawCluster: boolean;
  /** Whether the sender has signed a bootstrap record. */
  readonly isSigned: boolean;
  /** The servers without a cluster that the sender sees. */
  readonly sees: readonly Omit<BootstrapMember, 'name'>[];
  /** Set if the sender has no EXPECT: the other servers at its PEERS (named-peers.ts). */
  readonly named?: { readonly peers: readonly PeerAddresses[] };
}

/** The record that this server has signed, and what it has collected for that record. */
export interface HeldRecord extends SignedBootstrap {
  /** The id of the cluster that the record creates. */
  readonly id: string;
  signatures: SignedBootstrap['signatures'];
  /** Why bootstrap members have not signed, as they report it, by peer id. */
  readonly reasons: Map<string, string>;
}

/** A server's refusal to sign a bootstrap record. */
interface Rejection {
  readonly recordId: string;
  /** True if the server will never sign the record; false if it may sign later. */
  readonly never: boolean;
  readonly reason: string;
}

/** The events that a bootstrap handles. */
export type BootstrapInput =
  /** A link to another server is up, or that server repeated its handshake. */
  | { readonly type: 'seen'; readonly server: SeenServer }
  | { readonly type: 'lost'; readonly peerId: string }
  | { readonly type: 'sighted'; readonly peerId: string; readonly sighting: Sighting }
  | { readonly type: 'offered'; readonly peerId: string; readonly bootstrap: SignedBootstrap }
  | ({ readonly type: 'rejected'; readonly peerId: string } & Rejection)
  /** The record of the last `write` output is on disk. */
  | { readonly type: 'written' }
  /** The `renew` output is done: the data directory has this new incarnation on disk. */
  | { readonly type: 'renewed'; readonly incarnation: string; readonly nonce: string }
  /** This server has joined a cluster, and its membership is on disk. */
  | { readonly type: 'joined'; readonly clusterId: string }
  /** The expected number of bootstrap members has changed. It follows the number of DNS SRV records
   * if EXPECT is `srv`. Without EXPECT, the members are all that `named` leads to. */
  | {
      readonly type: 'counted';
      readonly expect: number | null;
      readonly named?: readonly PeerAddresses[];
    }
  | { readonly type: 'tick' };

/** The effects that a bootstrap requests. `to` contains peer ids. */
export type BootstrapOutput =
  | { readonly type: 'report'; readonly to: readonly string[]; readonly sighting: Sighting }
  /** Write this signed record to disk, then answer with the input `written`. */
  | { readonly type: 'write'; readonly bootstrap: SignedBootstrap }
  | { readonly type: 'offer'; readonly to: string; readonly bootstrap: SignedBootstrap }
  | ({ readonly type: 'reject'; readonly to: string } & Rejection)
  /** Write a new incarnation id to the data directory, then answer with the input `renewed`. */
  | { readonly type: 'renew'; readonly reason: string }
  /** The record is on disk with all signatures: become a member of the cluster that it founds. */
  | {
      readonly type: 'found';
      readonly clusterId: string;
      readonly memberId: number;
      readonly base: LogBase;
    };
