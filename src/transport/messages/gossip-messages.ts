/**
 * The messages of the channel `gossip`: probes and their answers, and the comparison of two
 * servers' tables of member records (anti-entropy). Every message also carries updates and records.
 * Any message may be lost, because consensus never waits for gossip.
 */

import type { MembershipUpdate, SignedRecord } from './member-record.js';

/** One server in a digest of the gossip table: the sequence number of its record, and whether it is
 * declared dead. */
export interface DigestRow {
  readonly peerId: string;
  readonly sequence: number;
  readonly dead: boolean;
}

/** The answer to a ping. */
export interface Ack {
  readonly type: 'ack';
  readonly nonce: number;
  /** The sequence of the answering server's own record. */
  readonly sequence: number;
  /** The answering server's wall clock when it answered, milliseconds since 1970. */
  readonly wallMillis: number;
}

/** The main part of a gossip message, without the updates and records that are piggybacked on
 * it. */
export type GossipBody =
  /** Asks for an answer. `sequence` is that of the sender's own record. */
  | { readonly type: 'ping'; readonly nonce: number; readonly sequence: number }
  | Ack
  /** Asks the receiver to ping `target` on the sender's behalf (SWIM's ping-req). */
  | { readonly type: 'ask'; readonly nonce: number; readonly target: string }
  /** The negative answer to `ask`: the target did not answer the sender either. */
  | { readonly type: 'nack'; readonly nonce: number }
  /** Carries only updates and records. */
  | { readonly type: 'report' }
  /** A hash of the sender's table of member records. A receiver with a different hash answers with
   * a digest of its own table. */
  | { readonly type: 'summary'; readonly hash: number }
  | { readonly type: 'digest'; readonly rows: readonly DigestRow[] }
  /** Asks for the records of these servers. */
  | { readonly type: 'want'; readonly peerIds: readonly string[] };

/** A message with the updates and records that it carries. */
export interface GossipFrame {
  readonly body: GossipBody;
  readonly updates: readonly MembershipUpdate[];
  readonly records: readonly SignedRecord[];
}
