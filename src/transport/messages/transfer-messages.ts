/**
 * The messages of the channel `snapshot`. A leader tells a follower that it needs a snapshot, and
 * the follower asks one of the servers that the leader names. That sender sends first the log
 * entries with the stream records that the follower lacks, in the order of the log, then the
 * snapshot's file. Each frame contains its position, so a lost or late one is noticed. Each answer
 * reports how much is on the follower's disk.
 */

import type { Entry, Index, MemberId, Term } from '../../raft/types.js';
import type { SnapshotHeader } from '../../storage/codecs/snapshot-codec.js';

/** A message about a snapshot transfer. `transfer` is the sender's number for one attempt, and is
 * never used again. */
export type TransferMessage =
  /** The leader tells a follower that it needs a snapshot: the leader's log begins after this
   * entry, which the follower lacks. */
  | {
      readonly type: 'needed';
      readonly index: Index;
      readonly term: Term;
      /** The members that the follower may ask for a snapshot, the best first. */
      readonly senders: readonly MemberId[];
    }
  /** The follower's answer to `needed`, which tells the leader how far the transfer has got. */
  | {
      readonly type: 'receiving';
      /** The follower will need the log entries after this index; 0: no server is sending it a
       * snapshot now. */
      readonly index: Index;
      /** How much of the snapshot the follower has received, in bytes and in percent. */
      readonly bytes: number;
      readonly percent: number;
    }
  /** The leader tells the voters to keep their log entries after this index, because a follower
   * will need them; 0: no follower does. */
  | { readonly type: 'keep'; readonly index: Index }
  /** The follower asks for a snapshot that reaches at least to this entry. */
  | { readonly type: 'wanted'; readonly index: Index }
  /** The sender has given up, so the follower must ask another server. */
  | { readonly type: 'failed' }
  /** The sender offers this snapshot. The follower answers with what it already has. */
  | {
      readonly type: 'offer';
      readonly transfer: number;
      readonly header: SnapshotHeader;
      /** Identifies the snapshot's file: offers with the same id have the same bytes. */
      readonly id: number;
      /** The approximate length of the snapshot's file, bytes. The exact length is unknown, because
       * the file is encoded while it is sent. */
      readonly estimatedBytes: number;
    }
  /** All log entries that the sender has with an index above `after`, up to `upTo`. */
  | {
      readonly type: 'entries';
      readonly transfer: number;
      readonly after: Index;
      readonly upTo: Index;
      readonly entries: readonly Entry[];
    }
  /** The bytes of the snapshot's file from `offset` on. An empty piece ends the transfer. */
  | {
      readonly type: 'piece';
      readonly transfer: number;
      readonly offset: number;
      readonly bytes: Uint8Array;
    }
  /** The follower's acknowledgement: it has the entries up to `entriesAfter` on disk, and the first
   * `fileOffset` bytes of the snapshot's file. */
  | {
      readonly type: 'taken';
      readonly transfer: number;
      readonly entriesAfter: Index;
      readonly fileOffset: number;
    }
  /** The follower accepts nothing more of this transfer. */
  | {
      readonly type: 'declined';
      readonly transfer: number;
      /** True if nothing has failed: the follower has the whole snapshot, or does not need it. */
      readonly isNeedless: boolean;
      /** Why the follower declines the transfer, in one line. */
      readonly reason: string;
    };

/** Selects the transfer messages that have one of the given types. */
export type MessageOf<Type extends TransferMessage['type']> = Extract<
  TransferMessage,
  { type: Type }
>;
