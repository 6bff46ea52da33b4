/**
 * The messages of the channel `gossip`: probes and their answers, and the comparison of tables.
 * Every message also carries updates and records. Any of them may be lost, because consensus never
 * waits for one.
 */

import type { MembershipUpdate, SignedRecord } from './member-record.js';

/** One server in a digest: the sequence of its record, and whether it is declared dead. */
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
  /** Its wall clock when it answered, milliseconds since 1970. */
  readonly wallMillis: number;
}

/** The message itself, without updates and records. */
export type GossipBody =
  /** Asks for an answer. `sequence` is that of the sender's own record. */
  | { readonly type: 'ping'; readonly nonce: number; readonly sequence: number }
  | Ack
  /** Asks the receiver to ping `target`. */
  | { readonly type: 'ask'; readonly nonce: number; readonly target: string }
  /** `target` did not answer the sender either. */
  | { readonly type: 'nack'; readonly nonce: number }
  /** Carries only updates and records. */
  | { readonly type: 'report' }
  /** A hash of the sender's table. A receiver with a different one answers with its digest. */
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
