/**
 * The messages of the channel `snapshot`. A leader sends a snapshot to a follower that
 * needs entries from before the leader's log: first the entries whose records the follower lacks,
 * in the order of the log, then the file. Each frame contains its position, so a lost or late one
 * is noticed. Each answer reports how much is on the follower's disk.
 */

import type { Entry, Index } from '../../raft/types.js';
import type { SnapshotHeader } from '../log/snapshot-codec.js';

/** A message. `transfer` is the leader's number for one attempt, never used again. */
export type TransferMessage =
  /** The leader offers this snapshot. The follower answers with what it already has. */
  | {
      readonly type: 'offer';
      readonly transfer: number;
      readonly header: SnapshotHeader;
      /** Offers with the same id have the same file. */
      readonly id: number;
      /** Length of the file, roughly: it is encoded while it is sent. */
      readonly estimatedBytes: number;
    }
  /** All that the leader has of the entries above `after`, up to `upTo`. */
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
      /** Its log already covers the snapshot: it needs entries, and no snapshot. */
      readonly isNeedless: boolean;
      /** One line. */
      readonly reason: string;
    };
