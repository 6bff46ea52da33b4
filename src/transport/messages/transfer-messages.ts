/**
 * The messages of the channel `snapshot`. A leader tells a follower that it needs a snapshot, and
 * the follower asks one of the servers that the leader names. That sender sends first the entries
 * whose records the follower lacks, in the order of the log, then the file. Each frame contains its
 * position, so a lost or late one is noticed. Each answer reports how much is on the follower's
 * disk.
 */

import type { Entry, Index, MemberId, Term } from '../../raft/types.js';
import type { SnapshotHeader } from '../../storage/codecs/snapshot-codec.js';

/** A message. `transfer` is the sender's number for one attempt, never used again. */
export type TransferMessage =
  /** From the leader: its log begins after this entry, which the follower lacks. */
  | {
      readonly type: 'needed';
      readonly index: Index;
      readonly term: Term;
      /** Whom to ask, the best first. */
      readonly senders: readonly MemberId[];
    }
  /** The answer to `needed`. */
  | {
      readonly type: 'receiving';
      /** The follower will need the entries after this one; 0: it has no sender now. */
      readonly index: Index;
      /** How much it has received. */
      readonly bytes: number;
      readonly percent: number;
    }
  /** From the leader to the voters: a follower will need the entries after this one; 0: none. */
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
      /** Offers with the same id have the same file. */
      readonly id: number;
      /** Length of the file, roughly: it is encoded while it is sent. */
      readonly estimatedBytes: number;
    }
  /** All that the sender has of the entries above `after`, up to `upTo`. */
  | {
      readonly type: 'entries';
      readonly transfer: number;
      readonly after: Index;
      readonly upTo: Index;
      readonly entries: readonly Entry[];
    }
  /** The bytes of the file from `offset` on. An empty piece is the end of the transfer. */
  | {
      readonly type: 'piece';
      readonly transfer: number;
      readonly offset: number;
      readonly bytes: Uint8Array;
    }
  /** The follower has the entries up to `entriesAfter` on disk, and `fileOffset` bytes. */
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
      /** Nothing has failed: it has all of the snapshot, or does not need it. */
      readonly isNeedless: boolean;
      /** One line. */
      readonly reason: string;
    };

/** The messages of these types. */
export type MessageOf<Type extends TransferMessage['type']> = Extract<
  TransferMessage,
  { type: Type }
>;
