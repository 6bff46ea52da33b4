/**
 * The inputs and outputs of a bootstrap (bootstrap.ts): events in, effects out, as plain data, so
 * that a test can lose, duplicate and delay them.
 *
 * Effects are carried out in the order in which they are returned. The bootstrap waits only for
 * `written`, `renewed` and `joined`.
 */

import type { BootstrapMember, SignedBootstrap } from '../../../proto/peer/bootstrap-record.js';
import type { LogBase } from '../../../raft/types.js';

/** The options of a bootstrap, and what is on this server's disk. */
export interface BootstrapOptions {
  readonly clusterName: string;
  readonly version: string;
  readonly self: BootstrapMember;
  /** EXPECT; null: this server signs no new record, but keeps one that it has signed. */
  readonly expect: number | null;
  /** The cluster that it is already in; null while in none. */
  readonly clusterId: string | null;
  /** The record that it has signed; one of an older incarnation is void. */
  readonly signed: SignedBootstrap | null;
  /** Random, hex: for the record that this incarnation may propose. */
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
  /** The cluster it is in; null while in none. */
  readonly clusterId: string | null;
}

/** What a server that wants to create a cluster reports about itself. */
export interface Sighting {
  readonly expect: number;
  /** It has seen a server of a cluster. Servers that receive this create no other one. */
  readonly sawCluster: boolean;
  /** It has signed a record. */
  readonly isSigned: boolean;
  /** The servers without a cluster that it sees. */
  readonly sees: readonly Omit<BootstrapMember, 'name'>[];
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
  /** A link to this server is up, or it repeated the handshake. */
  | { readonly type: 'seen'; readonly server: SeenServer }
  | { readonly type: 'lost'; readonly peerId: string }
  | { readonly type: 'sighted'; readonly peerId: string; readonly sighting: Sighting }
  | { readonly type: 'offered'; readonly peerId: string; readonly bootstrap: SignedBootstrap }
  | ({ readonly type: 'rejected'; readonly peerId: string } & Rejection)
  /** The last `write` is on disk. */
  | { readonly type: 'written' }
  /** The data directory now has this incarnation, on disk. */
  | { readonly type: 'renewed'; readonly incarnation: string; readonly nonce: string }
  /** This server joined a cluster, and that is on disk. */
  | { readonly type: 'joined'; readonly clusterId: string }
  /** EXPECT follows the number of SRV records, and has this value from now on. */
  | { readonly type: 'counted'; readonly expect: number | null }
  | { readonly type: 'tick' };

/** The effects that a bootstrap requests. `to` contains peer ids. */
export type BootstrapOutput =
  | { readonly type: 'report'; readonly to: readonly string[]; readonly sighting: Sighting }
  /** Write this, then answer with `written`. */
  | { readonly type: 'write'; readonly bootstrap: SignedBootstrap }
  | { readonly type: 'offer'; readonly to: string; readonly bootstrap: SignedBootstrap }
  | ({ readonly type: 'reject'; readonly to: string } & Rejection)
  /** Write a new incarnation, then answer with `renewed`. */
  | { readonly type: 'renew'; readonly reason: string }
  /** The certificate is on disk: become a member of its cluster. */
  | {
      readonly type: 'found';
      readonly clusterId: string;
      readonly memberId: number;
      readonly base: LogBase;
    };
